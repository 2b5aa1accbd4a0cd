package heap

import (
	"encoding/binary"
	"fmt"

	"github.com/weirstream/weir/internal/entry"
)

// Keys returns the keys of a key group of the store that hold any state, expired
// or not, and their hashes. It ends the current batch.
func (s *Store[K]) Keys(group int) (keys []K, hashes []uint32) {
	s.Release()
	add := func(hash uint32, encoded []byte) {
		k, err := s.encoding.Decode(encoded)
		if err != nil {
			panic(fmt.Errorf("state of operator %q: %w", s.core.operator, err)) // it was made from a K
		}
		keys, hashes = append(keys, k), append(hashes, hash)
	}
	t := &s.core.tables[group-s.core.groups.First]
	view := s.core.arena.View()
	for pos := range t.mask + 1 {
		p := s.core.at(t, pos)
		if bits := *entry.Bits(p); bits&entry.Used != 0 && bits&entry.Present != 0 {
			add(*entry.Hash(p), s.core.encodedKey(p, view))
		}
	}
	if s.core.below.tier != nil && s.core.below.groups[group-s.core.groups.First].partial {
		s.core.keysBelow(group, add)
	}
	return keys, hashes
}

// keysBelow adds the keys of rows that have no entry.
func (c *core) keysBelow(group int, add func(hash uint32, encoded []byte)) {
	t := &c.tables[group-c.groups.First]
	c.failed(c.below.tier.Scan(appendPrefix(nil, group, 0)[:groupBytes], func(key, _ []byte) error {
		hash := binary.BigEndian.Uint32(key[groupBytes:])
		if err := c.bindKey(key[prefixBytes:]); err != nil {
			return err
		}
		if c.find(t, hash, 0) == nil {
			add(hash, key[prefixBytes:])
		}
		return nil
	}))
	c.keys = encoded{}
}

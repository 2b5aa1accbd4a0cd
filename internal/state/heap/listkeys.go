package heap

import (
	"fmt"

	"github.com/weirstream/weir/internal/state/entry"
)

// Keys ends the current batch and returns the keys of a key group that hold any state, expired or
// not, with their hashes. The store must own the key group.
func (s *Store[K]) Keys(group int) (keys []K, hashes []uint32) {
	s.Release()
	add := func(hash uint32, encoded []byte) {
		k, err := s.encoding.Decode(encoded)
		if err != nil {
			s.core.arena.Fail(fmt.Errorf("state of operator %q: %w", s.core.operator, err)) // the key was encoded from a K
		}
		keys, hashes = append(keys, k), append(hashes, hash)
	}
	t := &s.core.tables[group-s.core.groups.First]
	view := s.core.arena.View()
	for pos := range t.size {
		p := s.core.at(t, pos)
		if bits := *entry.Bits(p); bits&entry.Used != 0 && bits&entry.Present != 0 {
			add(*entry.Hash(p), s.core.encodedKey(p, view))
		}
	}
	// The tier may have keys that are not cached.
	if s.core.cache != nil && s.core.cache.mayHaveRows(group-s.core.groups.First) {
		s.core.cache.tierKeys(group, add)
	}
	return keys, hashes
}

// EachEntry calls visit with each entry of a key group that is in memory and has a field. visit must not change the store.
func (c *core) EachEntry(group int, f *entry.Field, visit func(encodedKey []byte, p entry.Ptr) error) error {
	t, view := &c.tables[group-c.groups.First], c.arena.View()
	for pos := range t.size {
		if p := c.at(t, pos); *entry.Bits(p)&entry.Used != 0 && f.Has(p) {
			if err := visit(c.encodedKey(p, view), p); err != nil {
				return err
			}
		}
	}
	return nil
}

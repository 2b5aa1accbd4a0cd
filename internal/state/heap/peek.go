package heap

import (
	"errors"
	"slices"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/spill"
)

// MaxPeekBytes bounds the collection that Peek copies, and thereby the pause of the stage.
const MaxPeekBytes = 1 << 20

// ErrTooLarge is the error of Peek for a collection above MaxPeekBytes.
var ErrTooLarge = errors.New("the collection is larger than 1 MiB, which is the limit of a live read; read it from a snapshot with weir inspect")

// Peek returns a copy of the unexpired value of a key in the field with an index, in the snapshot
// encoding. A collection may have several pieces, and an absent value has none. Peek changes nothing:
// it neither creates, caches nor marks an entry. No batch may be in progress.
//
// Peek calls admit with the size of a single value before it copies the value, and with the size of
// each piece of a collection. An error of admit ends the call.
func (s *Store[K]) Peek(key K, hash uint32, field int, admit func(bytes int) error) ([][]byte, error) {
	s.one[0] = key
	s.encode(s.one[:])
	return s.core.peek(hash, field, admit)
}

func (c *core) peek(hash uint32, declared int, admit func(int) error) (found [][]byte, err error) {
	defer func() { c.keys = encodedKeys{} }()
	f, g := c.declared[declared], keygroup.Group(hash, c.max)
	field := slices.Index(c.fields, f)
	var value, heads []byte
	if p := c.find(c.table(hash), hash, 0); p != nil {
		value, heads, err = c.peekEntry(p, f, admit)
	} else if c.logs != nil {
		value = c.findLogged(hash)
		err = admit(len(value))
	} else if c.cache != nil && c.cache.mayHaveRows(g-c.groups.First) {
		value, heads, err = c.cache.peekRow(append(appendPrefix(nil, g, hash), c.batchKey(0)...), field, admit)
	}
	expiry := c.cur.Expiry()
	if f.TTL && !f.EventTime {
		expiry.Now = c.now()
	}
	size := 0
	add := func(piece []byte) (err error) {
		pruned := piece[:0] // A single value is kept whole or not at all, so it needs no second copy.
		if f.Collection != nil {
			size += len(piece)
			if size > MaxPeekBytes {
				return ErrTooLarge
			}
			pruned, err = nil, admit(len(piece))
			if err != nil {
				return err
			}
		}
		if f.Prune != nil {
			if piece, err = expiry.Prune(f, pruned, piece); len(piece) == 0 {
				return err
			}
		}
		found = append(found, piece)
		return err
	}
	// If the collection has spilled, its head leads to the elements on disk, and value is only its tail.
	for err == nil && len(heads) > 0 {
		var h spill.StoredHead
		if h, heads, err = spill.CutHead(heads); err == nil && h.Field == field {
			err = c.cache.peekSpilled(g, h, value, add)
			return found, err
		}
	}
	if err == nil && value != nil {
		err = add(value)
	}
	return found, err
}

// peekEntry returns the value of a field, or nil, and the heads of the entry's spilled collections.
func (c *core) peekEntry(p entry.Ptr, f *entry.Field, admit func(int) error) (value, heads []byte, err error) {
	v := c.arena.View()
	if f.Exceeds(p, v, MaxPeekBytes) {
		return nil, nil, ErrTooLarge
	}
	if f.Has(p) && f.Collection == nil {
		size := int(f.Size)
		if f.Span != nil {
			size += f.Span(p, false).Len
		}
		err = admit(size)
	}
	if err == nil && f.Has(p) {
		// An empty value must not be nil, which means that it is absent.
		value, err = f.Append([]byte{}, p, v)
	}
	if err == nil && f.Spilled(p) > 0 {
		heads, err = c.cache.peekHeads(p)
	}
	return value, heads, err
}

package heap

import (
	"bytes"
	"cmp"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/state/spill"
)

// This file reads the state on disk for Store.Peek, without loading it into the cache.

// peekHeads returns the encoded heads of an entry's spilled collections.
func (c *Cache) peekHeads(p entry.Ptr) ([]byte, error) {
	return c.spill.Heads.Append(nil, p, c.store.arena.View())
}

// peekRow is peekEntry for a key that is not cached.
func (c *Cache) peekRow(key []byte, field int, admit func(int) error) (value, heads []byte, err error) {
	var refused error // It is kept apart from the errors of the tier.
	err = c.tier.Fetch([][]byte{key}, func(_ int, row []byte) error {
		r := RowReader{fields: c.store.fields, layout: c.layout, heads: headsIndex(c.layout)}
		_, stored, err := r.parse(row)
		if err == nil && c.store.fields[field].Collection == nil {
			refused = admit(len(r.values[field]))
		}
		if err == nil && refused == nil {
			value, heads = bytes.Clone(r.values[field]), bytes.Clone(stored)
		}
		return err
	})
	return value, heads, cmp.Or(err, refused)
}

// peekSpilled passes copies of the pieces of a spilled collection to add.
func (c *Cache) peekSpilled(group int, h spill.StoredHead, tail []byte, add func([]byte) error) error {
	table := c.tier.Elements()
	var w snapshot.PieceWriter
	w.Reset(func(piece []byte) error { return add(bytes.Clone(piece)) })
	err := h.Export(&w, h.ScanOf(table, group), group, &c.layout[h.Field], tail)
	return cmp.Or(err, w.Flush(), table.Idle())
}

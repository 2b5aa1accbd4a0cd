package spill

import (
	"cmp"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// This file moves collections back to memory, for a host that then discards the whole table.

// EachRow calls fn with the rows of all collections of a key group, until fn returns false.
func (s *Store) EachRow(group int, fn func(key, value []byte) bool) error {
	return s.Table.Scan(GroupKey(group), GroupKey(group+1), fn)
}

// Recall loads the spilled elements of a writable entry, except those that have expired at now, and removes its heads.
// It does not delete the rows.
func (s *Store) Recall(p entry.Ptr, now int64) error {
	for _, c := range s.collections {
		if h := c.head(p); h.id != 0 {
			if err := c.recall(p, StoredHead{c.index, c.field.Collection.Shape, h}, now); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *collection) recall(p entry.Ptr, h StoredHead, now int64) (err error) {
	s, f := c.store, c.field
	c.setHead(p, head{})
	var tail []byte
	if f.Has(p) {
		if tail, err = f.Append(nil, p, s.Arena.View()); err != nil {
			return err
		}
		f.Clear(p, s.Arena)
	}
	var w snapshot.PieceWriter
	load := f.Load
	w.Reset(func(piece []byte) error {
		err := load(piece, f.TTL, p, s.Arena, now)
		load = f.Collection.Extend
		return err
	})
	group := s.groupOf(p)
	err = h.Export(&w, h.ScanOf(s.Table, group), group, &c.state, tail)
	return cmp.Or(err, w.Flush())
}

// Reset makes the store use an empty table. No entry may have a head, and the caller must discard its sweeps.
func (s *Store) Reset(empty Table) {
	s.Table = empty
	s.lastID = 0
	s.added = 0
	clear(s.floors)
	for _, c := range s.collections {
		c.found = lookup{}
	}
}

package spill

import (
	"bytes"
	"encoding/binary"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// The TTL sweep cycles through the rows of all collections with a TTL. It needs the entry of a collection
// only to remove elements, and finds that entry through an owner row. The position of an owner row is the
// id of its collection, its Seq is one more than the index of the field, and its piece is from
// Host.AppendOwner.
const (
	// ownersID is the id under which a key group has its owner rows.
	ownersID = 0
	// seekCost is the number of elements that cost as much to sweep as one seek.
	seekCost = 32
)

// sweep is the progress of the TTL sweep.
type sweep struct {
	// group is relative to the first key group. id is that of the current or the last collection.
	group int
	id    uint64
	// in is nil between two collections. next is the position at which the sweep continues.
	in          *collection
	owner, next []byte
	// added counts the elements with a TTL that were spilled since the last call.
	added  int
	pruned []byte
}

func ownerPosition(id uint64) []byte { return binary.BigEndian.AppendUint64(nil, id) }

func (c *collection) ownerRow(p entry.Ptr, id uint64) entry.Row {
	return entry.Row{Position: ownerPosition(id), Seq: uint64(c.index + 1), Piece: c.store.Host.AppendOwner(nil, p)}
}

func (c *collection) addOwner(p entry.Ptr, id uint64) {
	if c.field.TTL {
		c.store.put(c.store.groupOf(p), ownersID, c.ownerRow(p, id))
	}
}

func (c *collection) removeOwner(p entry.Ptr, id uint64) {
	if c.field.TTL {
		c.store.remove(c.store.groupOf(p), ownersID, c.ownerRow(p, id))
	}
}

// Sweep checks about n elements, plus twice as many as were added since its last call, and removes those
// that have expired at now. It stops at the end of a round. No batch may be bound.
func (s *Store) Sweep(n int, now int64) {
	const most = 1 << 16 // A restore adds many elements at once.
	w := &s.sweep
	extra := min(w.added, most)
	for n, w.added = n+2*extra, w.added-extra; n > 0; n -= seekCost {
		if w.in != nil {
			n -= s.sweepRows(n, now)
		} else if !s.nextOwner() {
			w.group, w.id = (w.group+1)%s.Groups.Len(), 0
			if w.group == 0 {
				return
			}
		}
	}
}

// nextOwner moves to the next collection of the key group, and reports whether there is one.
func (s *Store) nextOwner() (found bool) {
	w := &s.sweep
	s.scan(s.Groups.First+w.group, ownersID, ownerPosition(w.id+1), nil, func(r entry.Row) bool {
		found = true
		w.id = binary.BigEndian.Uint64(r.Position)
		w.owner = bytes.Clone(r.Piece)
		w.next = nil
		for _, c := range s.collections {
			if uint64(c.index+1) == r.Seq && c.field.Sweep > 0 {
				w.in = c
			}
		}
		return false
	})
	return found
}

// sweepRows checks about n elements of the current collection and returns their number.
func (s *Store) sweepRows(n int, now int64) (checked int) {
	w := &s.sweep
	c, from, expired := w.in, w.next, false
	prune := func(r entry.Row) (changed bool) {
		var err error
		w.pruned, err = c.field.Prune(w.pruned[:0], r.Piece, now)
		s.Host.Check(err)
		return len(w.pruned) != len(r.Piece)
	}
	w.in, w.next = nil, nil
	s.scan(s.Groups.First+w.group, w.id, from, nil, func(r entry.Row) bool {
		if checked >= n {
			w.in, w.next = c, bytes.Clone(r.Position)
			return false
		}
		count, _ := snapshot.OpenPiece(r.Piece)
		checked, expired = checked+count, expired || prune(r)
		return true
	})
	if expired {
		s.Host.WithOwner(w.owner, func(p entry.Ptr) {
			for rows := c.Rows(p, from, w.next); rows.Next(); {
				if prune(rows.Row()) {
					c.Replace(p, rows.Row(), w.pruned)
				}
			}
		})
	}
	return checked
}

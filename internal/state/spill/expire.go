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

// Sweep is the progress of a TTL sweep. The zero value begins with the first collection.
type Sweep struct {
	// Lenient and EventTime select the collections whose field has the same values.
	Lenient, EventTime bool
	// all selects every collection with a TTL instead.
	all bool
	// group is relative to the first key group. id is that of the current or the last collection.
	group int
	id    uint64
	// in is nil between two collections. next is the position at which the sweep continues.
	in          *collection
	owner, next []byte
	// paid is the part of Store.added for which the sweep has checked elements.
	paid int
	// read and removed count the bytes of the current call.
	read, removed int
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

// Unswept returns the number of elements that were added since the last call of Sweep with w.
func (s *Store) Unswept(w *Sweep) int { return s.added - w.paid }

// SweepFromRandomRow moves w to a random element. In a list it moves to the first element, which expires first.
func (s *Store) SweepFromRandomRow(w *Sweep) {
	key, err := s.Table.Sample(GroupKey(s.Groups.First), GroupKey(s.Groups.Last+1))
	s.Host.Check(err)
	if len(key) < prefixBytes {
		return
	}
	id, position := binary.BigEndian.Uint64(key[groupBytes:]), bytes.Clone(key[prefixBytes:])
	w.group = int(binary.BigEndian.Uint16(key[1:])) - s.Groups.First
	w.id, w.in = max(id, 1)-1, nil
	if s.nextOwner(w) && w.id == id && w.in != nil && !w.in.field.Collection.Shape.HasTail() {
		w.next = position
	}
}

// Sweep checks about n elements, plus twice as many as were added since its last call, and removes those
// that have expired. It stops at the end of a round, and returns the bytes that it has read and removed. No batch
// may be bound.
func (s *Store) Sweep(w *Sweep, n int, at entry.Expiry) (read, removed int) {
	const most = 1 << 16 // A restore adds many elements at once.
	extra := min(s.Unswept(w), most)
	w.paid += extra
	w.read, w.removed = 0, 0
	for n += 2 * extra; n > 0; n -= seekCost {
		if w.in != nil {
			n -= s.sweepRows(w, n, at)
		} else if !s.nextOwner(w) {
			w.group, w.id = (w.group+1)%s.Groups.Len(), 0
			if w.group == 0 {
				break
			}
		}
	}
	return w.read, w.removed
}

// Expire removes all elements of a key group that have expired. No batch may be bound.
func (s *Store) Expire(group int, at entry.Expiry) {
	// A turn reads its rows twice, so they should still be in the block cache.
	const turn = 1 << 12
	w := Sweep{all: true, group: group - s.Groups.First}
	for s.nextOwner(&w) {
		for w.in != nil {
			s.sweepRows(&w, turn, at)
		}
	}
}

// nextOwner moves to the next collection of the key group, and reports whether there is one.
func (s *Store) nextOwner(w *Sweep) (found bool) {
	s.scan(s.Groups.First+w.group, ownersID, ownerPosition(w.id+1), nil, func(r entry.Row) bool {
		found = true
		w.id = binary.BigEndian.Uint64(r.Position)
		w.owner = bytes.Clone(r.Piece)
		w.next = nil
		for _, c := range s.collections {
			isSwept := c.field.Sweep > 0 && c.field.Lenient == w.Lenient && c.field.EventTime == w.EventTime
			if uint64(c.index+1) == r.Seq && (isSwept || w.all && c.field.TTL) {
				w.in = c
			}
		}
		return false
	})
	return found
}

// sweepRows checks about n elements of the current collection and returns their number.
func (s *Store) sweepRows(w *Sweep, n int, at entry.Expiry) (checked int) {
	c, from, expired := w.in, w.next, false
	prune := func(r entry.Row) (changed bool) {
		var err error
		s.pruned, err = at.Prune(c.field, s.pruned[:0], r.Piece)
		s.Host.Check(err)
		return len(s.pruned) != len(r.Piece)
	}
	w.in, w.next = nil, nil
	s.scan(s.Groups.First+w.group, w.id, from, nil, func(r entry.Row) bool {
		if checked >= n {
			w.in, w.next = c, bytes.Clone(r.Position)
			return false
		}
		count, _ := snapshot.OpenPiece(r.Piece)
		checked, expired = checked+count, expired || prune(r)
		w.read += len(r.Piece)
		return true
	})
	if expired {
		s.Host.WithOwner(w.owner, func(p entry.Ptr) {
			for rows := c.Rows(p, from, w.next); rows.Next(); {
				if prune(rows.Row()) {
					w.removed += len(rows.Row().Piece) - len(s.pruned)
					c.Replace(p, rows.Row(), s.pruned)
				}
			}
		})
	}
	return checked
}

package hashmap

import (
	"slices"
	"sort"

	"github.com/weirstream/weir/internal/state/memory"
)

// The first iteration over a large map sorts its entries, and the map then keeps that order up to date. So
// a later iteration costs only as much as it visits. No snapshot reads the order.
const (
	// minOrdered is the number of entries from which a map keeps its order.
	minOrdered = 128
	// orderChunk is the highest number of positions in a chunk.
	orderChunk = 512
)

// keyOrder lists the positions of a map's entries in key order.
type keyOrder struct {
	// No chunk is empty, except that the only chunk may be.
	chunks [][]uint32
	// changes counts the insertions and removals, and used is that count at the last iteration.
	changes, used int
}

// place is the index of a chunk and an index in that chunk, which may be its length.
type place struct{ chunk, at int }

// orderOf returns the order of a map, or nil.
func (t *Maps) orderOf(s *Slot) *keyOrder {
	if len(t.orders) == 0 {
		return nil
	}
	return t.orders[s.index]
}

// KeepsOrder reports whether a map keeps its key order, so that an iteration need not sort it.
func (t *Maps) KeepsOrder(s *Slot) bool { return t.orderOf(s) != nil }

// keepOrder stores the order of a map, given all its entries.
func (t *Maps) keepOrder(s *Slot, sorted []ranked) {
	o := &keyOrder{}
	for part := range slices.Chunk(sorted, orderChunk/2) {
		chunk := make([]uint32, len(part))
		for i, r := range part {
			chunk[i] = r.at
		}
		o.chunks = append(o.chunks, chunk)
	}
	if t.orders == nil {
		t.orders = map[memory.Handle]*keyOrder{}
	}
	t.orders[s.index] = o
}

// seek returns the place of the first entry that compares with key as at least least, which is 0 or 1.
func (t *Maps) seek(s *Slot, o *keyOrder, key []byte, least int) place {
	a := t.cur.Arena
	reached := func(i uint32) bool {
		return t.order.Compare(t.encodedKey(t.At(s, a, int(i)), a, &t.words[1]), key) >= least
	}
	c := sort.Search(len(o.chunks)-1, func(c int) bool { return reached(o.chunks[c][len(o.chunks[c])-1]) })
	return place{c, sort.Search(len(o.chunks[c]), func(i int) bool { return reached(o.chunks[c][i]) })}
}

// keyAt returns the encoded key of the i-th entry, which is valid until the next call.
func (t *Maps) keyAt(s *Slot, i int) []byte {
	return t.encodedKey(t.At(s, t.cur.Arena, i), t.cur.Arena, &t.words[0])
}

// changedOrder returns the order that a change of a map must update, or nil. It drops an order whose
// updates have cost as much as sorting again. In a large map, each step of a search misses the CPU cache.
func (t *Maps) changedOrder(s *Slot) *keyOrder {
	o := t.orderOf(s)
	if o == nil {
		return nil
	}
	o.changes++
	if o.changes-o.used > minOrdered/2+int(s.Count)/64 && !t.IsWalking() {
		delete(t.orders, s.index)
		return nil
	}
	return o
}

// orderInsert adds the new i-th entry to the order.
func (t *Maps) orderInsert(s *Slot, i int) {
	o := t.changedOrder(s)
	if o == nil {
		return
	}
	p := t.seek(s, o, t.keyAt(s, i), 0)
	chunk := slices.Insert(o.chunks[p.chunk], p.at, uint32(i))
	o.chunks[p.chunk] = chunk
	if len(chunk) == orderChunk {
		o.chunks = slices.Replace(o.chunks, p.chunk, p.chunk+1, slices.Clone(chunk[:orderChunk/2]), slices.Clone(chunk[orderChunk/2:]))
	}
	t.HideFromWalks(s, i)
}

// orderRemove updates the order before the i-th entry is removed and the last entry takes its position.
func (t *Maps) orderRemove(s *Slot, i int) {
	o := t.changedOrder(s)
	if o == nil {
		return
	}
	p, last := t.seek(s, o, t.keyAt(s, i), 0), t.seek(s, o, t.keyAt(s, int(s.Count)-1), 0)
	o.chunks[last.chunk][last.at] = uint32(i)
	o.chunks[p.chunk] = slices.Delete(o.chunks[p.chunk], p.at, p.at+1)
	if len(o.chunks[p.chunk]) == 0 && len(o.chunks) > 1 {
		o.chunks = slices.Delete(o.chunks, p.chunk, p.chunk+1)
	}
}

// orderCursor is the progress of an iteration that follows a keyOrder.
type orderCursor struct {
	// of is nil for other walks.
	of *keyOrder
	// next is valid while the order has had this number of changes. Otherwise the walk continues after
	// the key last.
	next    place
	changes int
	last    []byte
	// added holds the positions of the entries that were added during the walk.
	added map[int]bool
}

// follow starts an iteration along the order of its map. A non-nil from is the lowest key to visit.
func (t *Maps) follow(w *Walk, from []byte) {
	o := t.orderOf(w.s)
	o.used, w.cursor = o.changes, orderCursor{of: o, changes: o.changes, last: w.cursor.last, added: w.cursor.added}
	if from != nil {
		w.cursor.next = t.seek(w.s, o, from, 0)
	}
}

// HideFromWalks makes the walks that follow the order of a map skip its i-th entry.
func (t *Maps) HideFromWalks(s *Slot, i int) {
	for _, w := range t.walks {
		if c := &w.cursor; w.s == s && c.of != nil {
			if c.added == nil {
				c.added = map[int]bool{}
			}
			c.added[i] = true
		}
	}
}

// Step returns the position of an iteration's next entry, and false when there is none.
func (t *Maps) Step(w *Walk) (i int, ok bool) {
	c := &w.cursor
	if c.of == nil {
		return w.step()
	}
	if c.changes != c.of.changes {
		c.next, c.changes = t.seek(w.s, c.of, c.last, 1), c.of.changes
	}
	for ; c.next.chunk < len(c.of.chunks); c.next = (place{chunk: c.next.chunk + 1}) {
		for _, i := range c.of.chunks[c.next.chunk][c.next.at:] {
			c.next.at++
			c.last = append(c.last[:0], t.keyAt(w.s, int(i))...)
			if !c.added[int(i)] {
				return int(i), true
			}
		}
	}
	return 0, false
}

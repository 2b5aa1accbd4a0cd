package hashmap

import (
	"cmp"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
)

// Walk is an iteration, in key order, over the entries that a map had at its start.
type Walk struct {
	// s is the map, or nil while no iteration is in progress.
	s *Slot
	// order lists the entries by their initial positions. The entries before next have been
	// visited.
	order []ranked
	next  int
	// Once an entry has been removed, now maps initial positions to current positions, and was is
	// the inverse. The value gone means that there is no such position.
	now, was []uint32
	// cursor replaces the fields above if the map keeps its order.
	cursor orderCursor
}

// ranked is a position and a number by which its key is ordered.
type ranked struct {
	rank uint64
	at   uint32
}

const (
	gone = 1<<32 - 1
	// maxWalk is the largest walk kept for the next iteration, in entries.
	maxWalk = 1 << 16
)

// StartWalk returns a walk that does not visit anything yet.
func (t *Maps) StartWalk(s *Slot) *Walk {
	for _, w := range t.walks {
		if w.s == nil {
			w.s = s
			return w
		}
	}
	w := &Walk{s: s}
	t.walks = append(t.walks, w)
	return w
}

// IsWalking reports whether an iteration is in progress.
func (t *Maps) IsWalking() bool {
	return slices.ContainsFunc(t.walks, func(w *Walk) bool { return w.s != nil })
}

// End ends the iteration. The walk must not be used afterwards.
func (w *Walk) End() {
	added := len(w.cursor.added)
	w.s, w.next, w.cursor.of = nil, 0, nil
	clear(w.cursor.added)
	w.order = w.order[:0]
	w.now = w.now[:0]
	w.was = w.was[:0]
	if cap(w.order) > maxWalk || added > minOrdered {
		*w = Walk{}
	}
}

// step returns the position of the next entry, and false when there is none.
func (w *Walk) step() (i int, ok bool) {
	for ; w.next < len(w.order); w.next++ {
		at := w.order[w.next].at
		if len(w.now) > 0 {
			at = w.now[at]
		}
		if at != gone {
			w.next++
			return int(at), true
		}
	}
	return 0, false
}

// inserted records that a new entry is at position i.
func (w *Walk) inserted(i int) {
	if i < len(w.was) {
		w.was[i] = gone
	}
}

// removed records that the entry at i was removed and the entry at last moved there.
func (w *Walk) removed(i, last int) {
	if added := w.cursor.added; len(added) > 0 {
		added[i] = added[last]
		delete(added, last)
	}
	if len(w.now) == 0 {
		w.startTracking()
	}
	if o := w.original(i); o != gone {
		w.now[o] = gone
	}
	if i == last {
		return
	}
	o := w.original(last)
	if o != gone {
		w.now[o] = uint32(i)
	}
	if i < len(w.was) {
		w.was[i] = o
	}
}

// original returns the initial position of the entry that is now at i.
func (w *Walk) original(i int) uint32 {
	if i >= len(w.was) {
		return gone
	}
	return w.was[i]
}

// startTracking initializes now and was for the initial positions.
func (w *Walk) startTracking() {
	n := int(w.known())
	for i := range n {
		w.now, w.was = append(w.now, uint32(i)), append(w.was, uint32(i))
	}
}

// known returns one more than the highest initial position in order.
func (w *Walk) known() uint32 {
	most := uint32(0)
	for _, r := range w.order {
		most = max(most, r.at+1)
	}
	return most
}

// Plan decides which entries an iteration visits. A non-nil from is the lowest key to include.
func (t *Maps) Plan(w *Walk, from []byte) {
	if t.orderOf(w.s) == nil {
		if w.s.Count < minOrdered {
			t.visitInOrder(w, from)
			return
		}
		w.order = slices.Grow(w.order, int(w.s.Count))
		t.visitInOrder(w, nil)
		t.keepOrder(w.s, w.order)
		w.order = w.order[:0]
	}
	t.follow(w, from)
}

// visitInOrder fills a walk with the entries of a map in key order. A non-nil from is the lowest
// key to include.
func (t *Maps) visitInOrder(w *Walk, from []byte) {
	s, a := w.s, t.cur.Arena
	order := &t.order
	least := uint64(0)
	if from != nil {
		least = order.Rank(from)
	}
	exact, b := order.Exact(), base(s, a)
	sorted, last := exact, uint64(0)
	for i := range int(s.Count) {
		e := t.in(s, b, a, i)
		rank := t.rank(e, a)
		if rank < least || from != nil && rank == least && !exact && order.Compare(t.encodedKey(e, a, &t.words[0]), from) < 0 {
			continue
		}
		sorted = sorted && last <= rank
		last = rank
		w.order = append(w.order, ranked{rank, uint32(i)})
	}
	switch {
	case sorted:
	case exact:
		slices.SortFunc(w.order, func(x, y ranked) int { return cmp.Compare(x.rank, y.rank) })
	default:
		slices.SortFunc(w.order, func(x, y ranked) int { return t.compareRanked(s, x, y) })
	}
}

// compareRanked orders two entries of a map.
func (t *Maps) compareRanked(s *Slot, x, y ranked) int {
	if x.rank != y.rank {
		return cmp.Compare(x.rank, y.rank)
	}
	a := t.cur.Arena
	return t.order.Compare(t.encodedKey(t.At(s, a, int(x.at)), a, &t.words[0]), t.encodedKey(t.At(s, a, int(y.at)), a, &t.words[1]))
}

// rank returns the rank of an entry's key.
func (t *Maps) rank(e unsafe.Pointer, a *memory.Arena) uint64 {
	if t.signed {
		return keygroup.SignedRank(*(*int64)(unsafe.Add(e, t.KeyOffset)))
	}
	return t.order.Rank(t.encodedKey(e, a, &t.words[0]))
}

// ForgetWalks ends the iterations over a map that is cleared.
func (t *Maps) ForgetWalks(s *Slot) {
	for _, w := range t.walks {
		if w.s == s {
			w.next, w.cursor.of = len(w.order), nil
		}
	}
}

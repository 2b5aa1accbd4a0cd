package hashmap

import (
	"unsafe"

	"github.com/weirstream/weir/internal/state/memory"
)

// Own makes the i-th entry, e, writable and returns it.
func (t *Maps) Own(s *Slot, a *memory.Arena, i int, e unsafe.Pointer) unsafe.Pointer {
	if s.Paged() {
		return t.ownPage(s, a, i, e)
	}
	if a.Writable(s.entries) {
		return e
	}
	t.resize(s, a, min(t.capacity(s, a), withRoom(int(s.Count))))
	return t.entry(s, base(s, a), i)
}

// withRoom returns a capacity a little above n entries. It is for the copies that cost little, or are made anyway.
func withRoom(n int) int { return n + n/4 + 1 }

func (t *Maps) ownAt(s *Slot, a *memory.Arena, i int) { t.Own(s, a, i, t.At(s, a, i)) }

// capacity returns the number of entries that fit into the block or the pages.
func (t *Maps) capacity(s *Slot, a *memory.Arena) int {
	if s.Paged() {
		return int(*pageCount(base(s, a))) * t.perPage
	}
	return (a.Cap(s.entries) - t.tagBytes) / t.Stride(s)
}

// resize moves the entries to a block for n of them.
func (t *Maps) resize(s *Slot, a *memory.Arena, n int) {
	size := t.tagBytes + n*t.Stride(s)
	h := a.Alloc(size)
	if s.Count > 0 {
		used := t.tagBytes + int(s.Count)*t.Stride(s)
		copy(a.Bytes(h, used), a.Bytes(s.entries, used))
	}
	if s.entries != 0 {
		a.Free(s.entries)
	}
	s.entries = h
}

// Insert appends an entry for a key that has none and returns it; its value
// slot is empty and its time undefined. length is that of the value, and matters only in a compact map.
func (t *Maps) Insert(s *Slot, a *memory.Arena, k Key, length int) unsafe.Pointer {
	i := int(s.Count)
	t.grow(s, a, length)
	if s.index != 0 {
		indexOf(s, a).insert(i, k.hash)
	} else if !t.compact() {
		*(*byte)(unsafe.Add(base(s, a), i)) = byte(k.hash >> 56)
	}
	s.Count++
	t.Unswept++
	if s.Paged() && t.Logs(s, a) {
		t.logWrite(s, a, i)
	}
	for _, w := range t.walks {
		if w.s == s {
			w.inserted(i)
		}
	}
	e := t.At(s, a, i)
	switch at := unsafe.Add(e, t.KeyOffset); {
	case t.word:
		*(*uint64)(at) = k.word
	case t.KeyBytes > 0:
		copy(unsafe.Slice((*byte)(at), t.KeyBytes), k.bytes)
	default:
		memory.ByteStringAt(at).Init(a, k.bytes, memory.ByteStringSize)
	}
	if len(t.orders) > 0 {
		t.orderInsert(s, i)
	}
	// Storing the key may have allocated in the arena, but that does not move the block.
	return e
}

// grow makes room for one more entry, in the block and in the index.
func (t *Maps) grow(s *Slot, a *memory.Arena, length int) {
	n := int(s.Count)
	switch {
	case s.entries != 0 && n < t.capacity(s, a):
	case s.Paged() || n >= small && 2*n*t.Stride(s) > t.maxBlock():
		if !s.Paged() {
			t.toPages(s, a)
		}
		if n == t.capacity(s, a) {
			t.addPage(s, a)
		}
	case t.compact():
		t.refitBlock(s, a, length)
	case n < small:
		t.resize(s, a, withRoom(n))
	default:
		t.resize(s, a, 2*n)
	}
	if n >= small {
		t.growIndex(s, a, length)
	}
}

// growIndex keeps the index at most half full with one more entry, or two thirds if the map is compact.
func (t *Maps) growIndex(s *Slot, a *memory.Arena, length int) {
	n, cells := int(s.Count), 0
	if s.index != 0 {
		cells = len(indexOf(s, a).cells)
	}
	switch {
	case !t.compact() && 2*(n+1) > cells:
		t.reindex(s, a, 4*n)
	case 3*(n+1) > 2*cells:
		t.reindex(s, a, 2*n)
		if s.Paged() {
			t.refitPages(s, a, length)
		}
	}
}

// reindex makes a new index of at least the given number of cells.
func (t *Maps) reindex(s *Slot, a *memory.Arena, cells int) {
	order := t.orderOf(s)
	delete(t.orders, s.index)
	a.Free(s.index)
	s.index = a.Alloc(cellSize * cells)
	if order != nil {
		t.orders[s.index] = order
	}
	x, b := indexOf(s, a), base(s, a)
	clear(x.cells)
	for i := range int(s.Count) {
		x.insert(i, t.keyOf(t.in(s, b, a, i), a).hash)
	}
}

// Remove removes the i-th entry; the last takes its place.
func (t *Maps) Remove(s *Slot, a *memory.Arena, i int) {
	t.ownAt(s, a, i)
	t.ownAt(s, a, int(s.Count)-1) // a later insert will overwrite this position
	if s.Paged() && t.Logs(s, a) {
		t.removed = t.AppendKey(t.removed[:0], t.At(s, a, i), a.View())
		t.LogRemoval(s, a, t.removed)
	}
	if s.index != 0 {
		t.orderRemove(s, i)
		hashAt := func(i int) uint64 { return t.keyOf(t.At(s, a, i), a).hash }
		x := indexOf(s, a)
		x.remove(x.cellOf(i, hashAt(i)), hashAt)
	}
	if t.release != nil {
		t.release(t.At(s, a, i), a)
	}
	s.Count--
	for _, w := range t.walks {
		if w.s == s {
			w.removed(i, int(s.Count))
		}
	}
	t.move(s, a, int(s.Count), i)
	t.shrink(s, a)
}

// move moves the entry at from to the hole at to.
func (t *Maps) move(s *Slot, a *memory.Arena, from, to int) {
	if from == to {
		return
	}
	b := base(s, a)
	src, dst := t.in(s, b, a, from), t.in(s, b, a, to)
	if s.index != 0 {
		hash := t.keyOf(src, a).hash
		x := indexOf(s, a)
		x.setPosition(x.cellOf(from, hash), to)
	} else if !t.compact() {
		*(*byte)(unsafe.Add(b, to)) = *(*byte)(unsafe.Add(b, from))
	}
	copy(unsafe.Slice((*byte)(dst), t.Stride(s)), unsafe.Slice((*byte)(src), t.Stride(s)))
}

// shrink frees memory when most of the capacity is unused.
func (t *Maps) shrink(s *Slot, a *memory.Arena) {
	n := int(s.Count)
	if s.Paged() {
		t.dropPages(s, a)
		return
	}
	if n < small || 8*n > t.capacity(s, a) {
		return
	}
	t.resize(s, a, 2*n)
	t.reindex(s, a, 4*n)
}

// Drop frees all memory that a map owns.
func (t *Maps) Drop(s *Slot, a *memory.Arena) {
	if t.release != nil && s.Count > 0 {
		b := base(s, a)
		for i := range int(s.Count) {
			t.release(t.in(s, b, a, i), a)
		}
	}
	switch {
	case s.Paged():
		t.freePages(s, a)
	case s.entries != 0:
		a.Free(s.entries)
	}
	if s.index != 0 {
		delete(t.orders, s.index)
		a.Free(s.index)
	}
	*s = Slot{}
}

package pane

import (
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/sequence"
)

// insert makes room for a slice at index i, in an entry that may lack the
// field, and returns it with its start set and its accumulator undefined.
func (s *Store) insert(p entry.Ptr, a *memory.Arena, i int, start int64) unsafe.Pointer {
	h := s.headOf(p)
	if !s.field.Has(p) {
		*h = head{}
		*entry.Bits(p) |= s.field.Bit
	}
	base, n := s.slices(p, a)
	switch {
	case base == nil || n-i > s.maxShift:
		return s.insertInTree(h, a, base, i, start)
	case h.block == 0 && n == s.inline:
		base = s.move(h, a, base, n, max(4, 2*n))
		*cacheOf(h) = 0
	case h.block != 0 && n == s.room(h, a):
		base = s.extend(h, a, base, n)
	case h.block != 0 && !a.Writable(h.block):
		base = s.move(h, a, base, n, s.room(h, a))
	}
	r := s.slice(base, i)
	copyBytes(unsafe.Add(r, s.size), r, uintptr(n-i)*s.size)
	h.count++
	*startOf(r) = start
	return r
}

// room returns how many slices fit in the block after the dropped slices.
func (s *Store) room(h *head, a *memory.Arena) int {
	return int(uintptr(a.Cap(h.block))/s.size) - int(*dropped(h))
}

// extend makes room after the n slices of a full block. It moves them to the front of the block if
// enough slices were dropped there to justify the copy, and otherwise to a larger block.
func (s *Store) extend(h *head, a *memory.Arena, base unsafe.Pointer, n int) unsafe.Pointer {
	if int(*dropped(h)) < n/4+1 || !a.Writable(h.block) {
		return s.move(h, a, base, n, n+n/2+1)
	}
	front := a.At(h.block)
	copyBytes(front, base, uintptr(n)*s.size)
	*dropped(h) = 0
	return front
}

// move copies n slices from base to a new block with a capacity of room slices.
func (s *Store) move(h *head, a *memory.Arena, base unsafe.Pointer, n, room int) unsafe.Pointer {
	block := a.Alloc(int(uintptr(room) * s.size))
	to := a.At(block)
	copyBytes(to, base, uintptr(n)*s.size)
	a.Free(h.block)
	h.block, *dropped(h) = block, 0
	return to
}

// copyOnWrite replaces a block that a pending snapshot reads with a copy, and returns the copy of
// slice r.
func (s *Store) copyOnWrite(h *head, a *memory.Arena, base, r unsafe.Pointer) unsafe.Pointer {
	off := uintptr(r) - uintptr(base)
	return unsafe.Add(s.move(h, a, base, int(h.count), s.room(h, a)), off)
}

// dropFirst removes the entry's first k slices. k must be less than their number, and their bytes
// must already be freed. Slices that remain in a block are not shifted, because a batch job drops
// the slices of its whole input one by one.
func (s *Store) dropFirst(p entry.Ptr, a *memory.Arena, k int) {
	h := s.headOf(p)
	if isTree(h) {
		s.tree(h, a).Remove(0, k)
		h.count -= uint32(k)
		if h.count > sequence.Few {
			return
		}
		s.tree(h, a).ToArray(int(h.count))
		*dropped(h), k = 0, 0
	}
	base, n := s.slices(p, a)
	rest := s.slice(base, k)
	left := n - k
	if h.block != 0 && left <= fewSlices/2 {
		s.partials.free(cacheOf(h), a)
	}
	switch old := h.block; {
	case old != 0 && left <= s.inline/2:
		copyBytes(unsafe.Add(unsafe.Pointer(h), headSize), rest, uintptr(left)*s.size)
		a.Free(old)
		h.block = 0
	case old != 0:
		*dropped(h) += uint32(k)
	default:
		copyBytes(base, rest, uintptr(left)*s.size)
	}
	h.count = uint32(left)
}

func copyBytes(to, from unsafe.Pointer, n uintptr) {
	copy(unsafe.Slice((*byte)(to), n), unsafe.Slice((*byte)(from), n))
}

// initAcc sets the accumulator of a new slice to the empty accumulator.
func (s *Store) initAcc(r unsafe.Pointer) erased.Ref {
	s.added = true
	if s.flat {
		s.open = bytesRefOf(r)
		*s.open = bytesRef{}
		*bytesOf(s.acc) = s.spare[:0]
		s.init(s.acc)
		return s.acc
	}
	acc := s.accOf(r)
	s.zero(acc.Raw(s.accType))
	s.init(acc)
	return acc
}

// accOf returns the accumulator of a slice. It must not be flat.
func (s *Store) accOf(r unsafe.Pointer) erased.Ref {
	return erased.FromRaw(s.accType, unsafe.Add(r, startSize))
}

// zero clears an accumulator that is not flat. Most have a few words, for which a loop is faster than a call.
func (s *Store) zero(acc unsafe.Pointer) {
	for at := uintptr(0); at < s.size-startSize; at += 8 {
		*(*uint64)(unsafe.Add(acc, at)) = 0
	}
}

// bytesOf returns a flat accumulator as the []byte that it is.
func bytesOf(acc erased.Ref) *[]byte { return erased.As[[]byte](acc) }

// openFlat returns the accumulator of a flat slice, to be changed in place.
func (s *Store) openFlat(r unsafe.Pointer, a *memory.Arena) erased.Ref {
	t := bytesRefOf(r)
	if t.block != 0 && !a.Writable(t.block) {
		old := *t
		t.set(a, a.Bytes(old.block, int(old.len)), a.Cap(old.block))
		a.Free(old.block)
	}
	s.open = t
	*bytesOf(s.acc) = t.bytes(a)
	if t.block == 0 {
		*bytesOf(s.acc) = s.spare[:0]
	}
	return s.acc
}

// flatAccumulator names the bytes of a bytesRef in an error.
const flatAccumulator = "the accumulator of one key and window"

// keep stores the bytes of the open slice, which may have outgrown their block.
func (s *Store) keep(a *memory.Arena) {
	t, b := s.open, *bytesOf(s.acc)
	*bytesOf(s.acc) = nil
	if t.block != 0 && cap(b) > 0 && unsafe.SliceData(b) == unsafe.SliceData(a.Bytes(t.block, 1)) {
		t.len = a.Length32(flatAccumulator, len(b))
		return
	}
	old := t.block
	if old != 0 || len(b) > 0 {
		t.set(a, b, len(b)+len(b)/2)
		a.Free(old)
	}
	if cap(b) > cap(s.spare) {
		s.spare = make([]byte, 0, cap(b)) // b may point into the block or belong to the aggregator
	}
}

// bytes returns the bytes of a flat slice.
func (t *bytesRef) bytes(a *memory.Arena) []byte {
	if t.block == 0 {
		return nil
	}
	return a.Bytes(t.block, int(t.len))
}

// set copies b to a new block of at least size bytes.
func (t *bytesRef) set(a *memory.Arena, b []byte, size int) {
	length := a.Length32(flatAccumulator, len(b))
	*t = bytesRef{a.Alloc(max(size, 1)), length}
	copy(a.Bytes(t.block, len(b)), b)
}

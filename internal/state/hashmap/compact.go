package hashmap

import (
	"unsafe"

	"github.com/weirstream/weir/internal/state/memory"
)

// A value of 30 bytes takes 72 in a slot of the usual width, because it needs a block as well. Each compact map
// therefore has its own width. It chooses the width again whenever it grows its block or, once it is in pages, its
// index; both visit all entries anyway. The entries keep their positions, so the index, the log, the order and the
// walks stay valid. A snapshot keeps the old width with its copy of the Slot.
//
// Most maps of a table have one or two entries, so a compact map has no hash bytes either.

const (
	// widthStep is the granularity of widths. Keys are thus not always aligned to 8.
	widthStep = 4
	// compactPerPage leaves room for the header of a page within a size class.
	compactPerPage = 127
	// blockCost is what a value outside its slot costs beyond its length: a header, padding, and a cache miss that
	// counts as 16 bytes.
	blockCost = 32
)

func (t *Maps) compact() bool { return t.widthMask != 0 }

// maxBlock returns the size up to which entries are stored in one block. The arena rounds a block above half of
// maxBlockBytes up to all of it.
func (t *Maps) maxBlock() int {
	if t.compact() {
		return maxBlockBytes / 2
	}
	return maxBlockBytes
}

// Width returns the size of the slots of a map's values.
func (t *Maps) Width(s *Slot) uintptr { return uintptr(t.Stride(s)) - t.ValueOffset }

func (t *Maps) valueOf(e unsafe.Pointer) *memory.ByteString {
	return memory.ByteStringAt(unsafe.Add(e, t.ValueOffset))
}

// scan is Find for a compact map without an index.
func (t *Maps) scan(s *Slot, a *memory.Arena, k Key) (int, unsafe.Pointer) {
	b := base(s, a)
	for i := range int(s.Count) {
		if e := t.entry(s, b, i); t.same(e, a, k) {
			return i, e
		}
	}
	return -1, nil
}

// fitted returns s with the cheapest width for its values and one more of the given length.
func (t *Maps) fitted(s *Slot, a *memory.Arena, length int) Slot {
	// saved[i] is the cost of the blocks that the width (i+1)*widthStep is the first to avoid.
	var saved [memory.MaxWidth / widthStep]int
	top := 0
	count := func(length int) {
		if i := length / widthStep; i < len(saved) {
			saved[i] += length + blockCost
			top = max(top, i)
		}
	}
	count(length)
	for i := range int(s.Count) {
		count(t.valueOf(t.At(s, a, i)).Len())
	}
	width, gain, best := memory.MinWidth, 0, 0
	for i := memory.MinWidth / widthStep; i <= top; i++ {
		gain += saved[i] - widthStep*(int(s.Count)+1)
		if gain > best {
			width, best = (i+1)*widthStep, gain
		}
	}
	fitted := *s
	fitted.sweep = s.sweep&^t.widthMask | uint32(width-memory.MinWidth)
	return fitted
}

// refitBlock moves the entries to a larger block, before a value of the given length is added.
func (t *Maps) refitBlock(s *Slot, a *memory.Arena, length int) {
	n, to := int(s.Count), t.fitted(s, a, length)
	if to == *s {
		t.resize(s, a, withRoom(n))
		return
	}
	to.entries = a.Alloc(withRoom(n) * t.Stride(&to))
	if n > 0 {
		t.convert(a, &to, t.At(&to, a, 0), s, t.At(s, a, 0), n)
	}
	a.Free(s.entries)
	*s = to
}

// refitPages replaces the pages one by one if another width is cheaper.
func (t *Maps) refitPages(s *Slot, a *memory.Arena, length int) {
	to := t.fitted(s, a, length)
	if to == *s {
		return
	}
	t.ownDirectory(s, a, 0)
	directory := base(s, a)
	for k := range int(*pageCount(directory)) {
		old, fresh := *page(directory, k), a.Alloc(t.pageSize(&to))
		t.convert(a, &to, a.At(fresh), s, a.At(old), min(t.perPage, int(s.Count)-k*t.perPage))
		a.Free(old)
		*page(directory, k) = fresh
	}
	s.sweep = to.sweep
}

// convert moves n adjacent entries from src, which has the width of from, to dst, which has that of to.
func (t *Maps) convert(a *memory.Arena, to *Slot, dst unsafe.Pointer, from *Slot, src unsafe.Pointer, n int) {
	for i := range n {
		fresh, old := unsafe.Add(dst, i*t.Stride(to)), unsafe.Add(src, i*t.Stride(from))
		copy(unsafe.Slice((*byte)(fresh), t.ValueOffset), unsafe.Slice((*byte)(old), t.ValueOffset))
		t.valueOf(old).MoveTo(a, t.valueOf(fresh), t.Width(to))
	}
}

package hashmap

import (
	"math/bits"
	"unsafe"

	"github.com/weirstream/weir/internal/state/memory"
)

// The entries of a large map are stored in pages instead of one block, so that a write during a
// pending snapshot copies only one page, and growth copies no entries. The block of entries is then
// a directory: a directoryHead, followed by the handle of each page. A snapshot reads only the log
// and the handles of the pages that its count reaches.

const (
	// pageBytes is the maximum size of a page, unless minPerPage entries need more. With its header it is a size class
	// of the arena.
	pageBytes  = 8<<10 - 8
	minPerPage = 8
	// maxBlockBytes is the size up to which entries are stored in one block.
	maxBlockBytes = 64 << 10
	// pagedBit marks a slot whose entries are stored in pages.
	pagedBit   = 1 << 31
	handleSize = unsafe.Sizeof(memory.Handle(0))
	headSize   = unsafe.Sizeof(directoryHead{})
)

// directoryHead is the start of a directory.
type directoryHead struct {
	pages uint32
	log   changeLog
}

func headOf(directory unsafe.Pointer) *directoryHead { return (*directoryHead)(directory) }

// Paged reports whether the entries are stored in pages.
func (s *Slot) Paged() bool { return s.sweep&pagedBit != 0 }

// locate returns the page of the i-th entry, and the entry's position in it.
func (t *Maps) locate(i int) (k, at int) {
	quotient, _ := bits.Mul64(uint64(i), t.pageReciprocal)
	return int(quotient), i - int(quotient)*t.perPage
}

func (t *Maps) pageSize(s *Slot) int { return t.Stride(s) * t.perPage }

// pageCount returns the address of a directory's page count.
func pageCount(directory unsafe.Pointer) *uint32 { return &headOf(directory).pages }

// page returns the address of the k-th page handle in a directory.
func page(directory unsafe.Pointer, k int) *memory.Handle {
	return (*memory.Handle)(unsafe.Add(directory, headSize+uintptr(k)*handleSize))
}

// inPages returns the i-th entry of the map with a directory.
func (t *Maps) inPages(s *Slot, directory unsafe.Pointer, a *memory.Arena, i int) unsafe.Pointer {
	k, at := t.locate(i)
	return unsafe.Add(a.At(*page(directory, k)), at*t.Stride(s))
}

// ownPage makes the page of the i-th entry, e, writable, logs the write and returns the entry.
func (t *Maps) ownPage(s *Slot, a *memory.Arena, i int, e unsafe.Pointer) unsafe.Pointer {
	if t.Logs(s, a) {
		t.logWrite(s, a, i)
	}
	k, _ := t.locate(i)
	h := *page(a.At(s.entries), k)
	if a.Writable(h) {
		return e
	}
	t.ownDirectory(s, a, 0)
	own := a.Alloc(t.pageSize(s))
	copy(a.Bytes(own, t.pageSize(s)), a.Bytes(h, t.pageSize(s)))
	a.Free(h)
	*page(base(s, a), k) = own
	return t.inPages(s, base(s, a), a, i)
}

// ownDirectory makes the directory writable, with room for more pages.
func (t *Maps) ownDirectory(s *Slot, a *memory.Arena, more int) {
	used := int(headSize) + int(handleSize)*int(*pageCount(base(s, a)))
	size := used + int(handleSize)*more
	if a.Writable(s.entries) && size <= a.Cap(s.entries) {
		return
	}
	if more > 0 {
		size += size / 2
	}
	own := a.Alloc(size)
	copy(a.Bytes(own, used), a.Bytes(s.entries, used))
	a.Free(s.entries)
	s.entries = own
}

// toPages moves the entries of a block to pages.
func (t *Maps) toPages(s *Slot, a *memory.Arena) {
	old := s.entries
	s.entries = a.Alloc(int(headSize + 8*handleSize))
	s.sweep |= pagedBit
	*headOf(base(s, a)) = directoryHead{log: changeLog{from: t.interval() + 1}}
	t.cur.LargeMaps = true
	b := start(a.Bytes(old, 1))
	for i := 0; i < int(s.Count); i += t.perPage {
		t.addPage(s, a)
		n := min(t.perPage, int(s.Count)-i) * t.Stride(s)
		copy(unsafe.Slice((*byte)(t.At(s, a, i)), n), unsafe.Slice((*byte)(t.entry(s, b, i)), n))
	}
	a.Free(old)
}

// toBlock moves the entries of pages to a block for n of them.
func (t *Maps) toBlock(s *Slot, a *memory.Arena, n int) {
	block := a.Alloc(t.tagBytes + n*t.Stride(s))
	b := start(a.Bytes(block, 1))
	for i := 0; i < int(s.Count); i += t.perPage {
		n := min(t.perPage, int(s.Count)-i) * t.Stride(s)
		copy(unsafe.Slice((*byte)(t.entry(s, b, i)), n), unsafe.Slice((*byte)(t.At(s, a, i)), n))
	}
	t.freePages(s, a)
	s.entries = block
	s.sweep &^= pagedBit
}

// addPage appends an empty page.
func (t *Maps) addPage(s *Slot, a *memory.Arena) {
	k := int(*pageCount(base(s, a)))
	t.ownDirectory(s, a, 1)
	h := a.Alloc(t.pageSize(s))
	d := base(s, a)
	*page(d, k) = h
	*pageCount(d) = uint32(k + 1)
}

// dropPages frees the unused pages at the end, except for one spare page. It moves a map that has
// become small back into one block.
func (t *Maps) dropPages(s *Slot, a *memory.Arena) {
	n := int(s.Count)
	used, _ := t.locate(n + t.perPage - 1)
	for int(*pageCount(base(s, a))) > used+1 {
		t.ownDirectory(s, a, 0)
		d := base(s, a)
		*pageCount(d)--
		a.Free(*page(d, int(*pageCount(d))))
	}
	if 4*n*t.Stride(s) <= t.maxBlock() {
		t.toBlock(s, a, max(2*n, small))
		t.reindex(s, a, 4*max(n, small))
	} else if 16*n < len(indexOf(s, a).cells) {
		t.reindex(s, a, 4*n)
	}
}

// freePages frees all pages, the log and the directory.
func (t *Maps) freePages(s *Slot, a *memory.Arena) {
	d := base(s, a)
	for k := range int(*pageCount(d)) {
		a.Free(*page(d, k))
	}
	a.Free(headOf(d).log.block)
	a.Free(headOf(d).log.marks)
	a.Free(s.entries)
	s.entries = 0
}

// Runs calls fn with each contiguous run of a map's entries in a snapshot.
func (t *Maps) Runs(s *Slot, v memory.View, fn func(entries []byte)) {
	n, stride := int(s.Count), t.Stride(s)
	if !s.Paged() {
		fn(v.Range(s.entries, t.tagBytes, t.tagBytes+n*stride)) // An insert changes the hash bytes in place.
		return
	}
	d := start(v.Bytes(s.entries, int(headSize)))
	for i := 0; i < n; i += t.perPage {
		fn(v.Bytes(*page(d, i/t.perPage), min(t.perPage, n-i)*stride))
	}
}

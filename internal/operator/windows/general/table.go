package general

import (
	"unsafe"

	"github.com/weirstream/weir/internal/encoding/fixed"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/sequence"
	"github.com/weirstream/weir/window"
)

const (
	headSize = unsafe.Sizeof(head{})
	spanSize = unsafe.Sizeof(window.Span{})
	// maxInline is the size in bytes up to which a key's only row is stored in the entry.
	maxInline = 96
)

// Table holds the rows of the current key. A row is a window.Span followed by an accumulator in its
// Go memory layout, or by a bytesRef if the accumulator is a []byte, called flat. A present field
// has at least one row.
//
// Pointers into a row are valid until the next call that changes the table.
type Table struct {
	cur   *entry.Cursor
	field *entry.Field
	// layout is nil for flat accumulators.
	layout  *fixed.Layout
	rowSize uintptr
	inline  bool
	// chained is true for the runs of a Buffer, whose accumulators are chains.
	chained bool
	// spare is the buffer for a flat accumulator that has no block yet.
	spare []byte
	// check validates the span of a stored row. It may be nil.
	check func(window.Span) error
}

// head is the beginning of the field. The inline row follows it.
type head struct {
	// block is 0 if the only row is inline. Otherwise first is the index of the first row in it.
	block        memory.Handle
	first, count uint32
	// open is true if a record of the last row needs no new timer and fires nothing. Snapshots do
	// not store it.
	open bool
	// tree is true if block is the root of a tree of the rows. first is then the root of the key's
	// agenda, or 0.
	tree bool
}

// bytesRef locates the bytes of a flat accumulator in the arena. block is 0 if there are none.
type bytesRef struct {
	block memory.Handle
	len   uint32
}

func (t *Table) head(p unsafe.Pointer) *head { return (*head)(t.field.At(p)) }

func (t *Table) tree(h *head, a *memory.Arena) sequence.Tree {
	return sequence.Tree{Root: &h.block, Arena: a, Size: t.rowSize}
}

// makeTree moves the rows to a tree, unless they are in a tree.
func (t *Table) makeTree(h *head, a *memory.Arena) {
	if !h.tree {
		t.tree(h, a).FromArray(t.rowIn(h, a, 0), int(h.count))
		h.first, h.tree = 0, true
	}
}

// rowIn returns a row of a table that is not a tree.
func (t *Table) rowIn(h *head, a *memory.Arena, i int) unsafe.Pointer {
	if h.block == 0 {
		return unsafe.Add(unsafe.Pointer(h), headSize)
	}
	return unsafe.Add(a.At(h.block), uintptr(int(h.first)+i)*t.rowSize)
}

func (t *Table) row(i int) unsafe.Pointer {
	h, a := t.head(t.cur.P), t.cur.Arena
	if h.tree {
		return t.tree(h, a).At(i)
	}
	return t.rowIn(h, a, i)
}

// onlyRow returns the row that is stored in the entry, or nil. It may be changed in place.
func (t *Table) onlyRow() *window.Span {
	if h := t.head(t.cur.P); t.field.Has(t.cur.P) && h.block == 0 {
		return (*window.Span)(unsafe.Add(unsafe.Pointer(h), headSize))
	}
	return nil
}

// writableRow is row for a change. It copies a block that a pending snapshot reads.
func (t *Table) writableRow(i int) unsafe.Pointer {
	h, a := t.head(t.cur.P), t.cur.Arena
	if h.tree {
		return t.tree(h, a).Write(i)
	}
	if h.block != 0 && !a.Writable(h.block) {
		t.move(h, a, int(h.count))
	}
	return t.rowIn(h, a, i)
}

// len returns the number of rows.
func (t *Table) len() int {
	if !t.field.Has(t.cur.P) {
		return 0
	}
	return int(t.head(t.cur.P).count)
}

func (t *Table) span(i int) window.Span       { return *(*window.Span)(t.row(i)) }
func (t *Table) setSpan(i int, w window.Span) { *(*window.Span)(t.writableRow(i)) = w }

// search returns the index of the first row whose end is greater than ts, or the number of rows.
func (t *Table) search(ts int64) int {
	low, high := 0, t.len()
	if high == 0 {
		return 0
	}
	h, a := t.head(t.cur.P), t.cur.Arena
	if h.tree {
		return t.tree(h, a).Search(func(row unsafe.Pointer) bool { return (*window.Span)(row).End > ts })
	}
	first := t.rowIn(h, a, 0)
	// Records arrive roughly in order, so the last row is tried first.
	for mid := high - 1; low < high; mid = int(uint(low+high) / 2) {
		if (*window.Span)(unsafe.Add(first, uintptr(mid)*t.rowSize)).End > ts {
			high = mid
		} else {
			low = mid + 1
		}
	}
	return low
}

// Read returns the accumulator of a row, which must not be flat, for reading only.
func (t *Table) Read(i int) unsafe.Pointer { return unsafe.Add(t.row(i), spanSize) }

// Write returns the accumulator of a row, which must not be flat, to be changed in place.
func (t *Table) Write(i int) unsafe.Pointer { return unsafe.Add(t.writableRow(i), spanSize) }

// Flat reports whether the accumulators are byte slices.
func (t *Table) Flat() bool { return t.layout == nil }

// ReadBytes returns the flat accumulator of a row, for reading only.
func (t *Table) ReadBytes(i int) []byte {
	b := (*bytesRef)(t.Read(i)).bytes(t.cur.Arena)
	return b[:len(b):len(b)]
}

// OpenBytes returns the flat accumulator of a row. The caller may change it and append to it, and
// must pass the result to KeepBytes.
func (t *Table) OpenBytes(i int) []byte {
	r, a := (*bytesRef)(t.Write(i)), t.cur.Arena
	if r.block == 0 {
		return t.spare[:0]
	}
	if !a.Writable(r.block) {
		r.replace(a, r.bytes(a), a.Cap(r.block))
	}
	return r.bytes(a)
}

// KeepBytes stores b as the flat accumulator of the row that OpenBytes has opened.
func (t *Table) KeepBytes(i int, b []byte) {
	r, a := (*bytesRef)(t.Write(i)), t.cur.Arena
	switch {
	case r.block != 0 && cap(b) > 0 && unsafe.Pointer(unsafe.SliceData(b)) == a.At(r.block):
		r.len = uint32(len(b))
	case r.block != 0:
		r.replace(a, b, len(b)+len(b)/2)
	case len(b) > 0:
		r.replace(a, b, len(b)+len(b)/2)
		if len(b) > cap(t.spare) {
			t.spare = make([]byte, 0, 2*len(b)) // b may belong to the aggregator.
		}
	}
}

func (r *bytesRef) bytes(a *memory.Arena) []byte {
	if r.block == 0 {
		return nil
	}
	return a.Bytes(r.block, int(r.len))
}

// replace copies b, which may point into the old block, to a new block of at least size bytes.
func (r *bytesRef) replace(a *memory.Arena, b []byte, size int) {
	old := r.block
	*r = bytesRef{a.Alloc(max(size, 1)), uint32(len(b))}
	copy(r.bytes(a), b)
	a.Free(old)
}

// reset sets the accumulator of a row to its zero value.
func (t *Table) reset(i int) {
	t.freeBytes(t.head(t.cur.P), t.cur.Arena, i, i+1)
	clear(t.rows(t.writableRow(i), 1)[spanSize:])
}

// insert adds a row with a zero accumulator at index i.
func (t *Table) insert(i int, w window.Span) { t.insertIn(t.cur.P, t.cur.Arena, i, w) }

func (t *Table) insertIn(p unsafe.Pointer, a *memory.Arena, i int, w window.Span) unsafe.Pointer {
	h := t.head(p)
	if !t.field.Has(p) {
		*h = head{}
		*entry.Bits(p) |= t.field.Bit
	}
	r := t.makeRoom(h, a, i)
	clear(t.rows(r, 1))
	*(*window.Span)(r) = w
	h.count++
	return r
}

// makeRoom returns the memory for a new row at index i.
func (t *Table) makeRoom(h *head, a *memory.Arena, i int) unsafe.Pointer {
	n := int(h.count)
	if h.tree || n-i > sequence.MaxShift {
		t.makeTree(h, a)
		return t.tree(h, a).Insert(i)
	}
	if n > 0 || !t.inline {
		if h.block == 0 || !a.Writable(h.block) || (int(h.first)+n+1)*int(t.rowSize) > a.Cap(h.block) {
			t.move(h, a, n+n/2+1)
		}
	}
	r := t.rowIn(h, a, i)
	rows := t.rows(r, n-i+1)
	copy(rows[t.rowSize:], rows)
	return r
}

// move copies the rows to a new block with room for the given number of rows.
func (t *Table) move(h *head, a *memory.Arena, room int) {
	block := a.Alloc(room * int(t.rowSize))
	if n := int(h.count); n > 0 {
		copy(t.rows(a.At(block), n), t.rows(t.rowIn(h, a, 0), n))
	}
	a.Free(h.block)
	h.block, h.first = block, 0
}

// remove removes the rows from i to j-1. It shifts the shorter side, because a batch job removes
// the rows of its whole input one by one.
func (t *Table) remove(i, j int) {
	if i == j {
		return
	}
	p, a := t.cur.P, t.cur.Arena
	h := t.head(p)
	n := int(h.count)
	if j-i == n {
		t.clear(p, a)
		return
	}
	t.freeBytes(h, a, i, j)
	switch {
	case h.tree || min(i, n-j) > sequence.MaxShift:
		t.makeTree(h, a)
		t.tree(h, a).Remove(i, j)
		if left := n - (j - i); left <= sequence.Few {
			agendaIn(h, a).Free()
			t.tree(h, a).ToArray(left)
			h.tree = false
		}
	case i == 0:
		h.first += uint32(j)
	case i < n-j:
		copy(t.rows(t.writableRow(j-i), i), t.rows(t.row(0), i))
		h.first += uint32(j - i)
	case j < n:
		copy(t.rows(t.writableRow(i), n-j), t.rows(t.row(j), n-j))
	}
	if h.count -= uint32(j - i); h.count == 1 && t.inline {
		copy(t.rows(unsafe.Add(unsafe.Pointer(h), headSize), 1), t.rows(t.row(0), 1))
		a.Free(h.block)
		h.block, h.first = 0, 0
	}
}

// clear implements entry.Field.Clear.
func (t *Table) clear(p unsafe.Pointer, a *memory.Arena) {
	h := t.head(p)
	t.freeBytes(h, a, 0, int(h.count))
	if h.tree {
		agendaIn(h, a).Free()
		t.tree(h, a).Free()
	}
	a.Free(h.block)
	*entry.Bits(p) &^= t.field.Bit
}

// freeBytes frees the flat accumulators of the rows from i to j-1.
func (t *Table) freeBytes(h *head, a *memory.Arena, i, j int) {
	for ; t.Flat() && i < j; i++ {
		var row unsafe.Pointer
		if h.tree {
			row = t.tree(h, a).At(i)
		} else {
			row = t.rowIn(h, a, i)
		}
		if acc := unsafe.Add(row, spanSize); t.chained {
			(*chain)(acc).free(a)
		} else {
			a.Free((*bytesRef)(acc).block)
		}
	}
}

// rows returns the memory of n rows.
func (t *Table) rows(first unsafe.Pointer, n int) []byte {
	return unsafe.Slice((*byte)(first), uintptr(n)*t.rowSize)
}

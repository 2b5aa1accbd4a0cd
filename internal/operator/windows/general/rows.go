package general

import (
	"cmp"
	"sort"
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

// Rows holds the rows of the current key. A row is a window.Span followed by an accumulator in its
// Go memory layout, or by a bytesRef if the accumulator is a []byte, called flat. A present field
// has at least one row.
//
// Pointers into a row are valid until the next call that changes the rows.
type Rows struct {
	cur   *entry.Cursor
	field *entry.Field
	// layout is nil for flat accumulators.
	layout  *fixed.Layout
	rowSize uintptr
	inline  bool
	// chained is true for the runs of a Buffer, whose accumulators are chains.
	chained bool
	// custom is true for the rows of custom windows, which can overlap in any way.
	custom bool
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

func (rs *Rows) head(p entry.Ptr) *head { return (*head)(rs.field.At(p)) }

func (rs *Rows) tree(h *head, a *memory.Arena) sequence.Tree {
	return sequence.Tree{Root: &h.block, Arena: a, Size: rs.rowSize}
}

// makeTree moves the rows to a tree, unless they are in a tree.
func (rs *Rows) makeTree(h *head, a *memory.Arena) {
	if !h.tree {
		rs.tree(h, a).FromArray(rs.rowIn(h, a, 0), int(h.count))
		h.first, h.tree = 0, true
	}
}

// rowIn returns one of the rows, which must not form a tree.
func (rs *Rows) rowIn(h *head, a *memory.Arena, i int) unsafe.Pointer {
	if h.block == 0 {
		return unsafe.Add(unsafe.Pointer(h), headSize)
	}
	return unsafe.Add(a.At(h.block), uintptr(int(h.first)+i)*rs.rowSize)
}

func (rs *Rows) row(i int) unsafe.Pointer {
	h, a := rs.head(rs.cur.P), rs.cur.Arena
	if h.tree {
		return rs.tree(h, a).At(i)
	}
	return rs.rowIn(h, a, i)
}

// onlyRow returns the row that is stored in the entry, or nil. It may be changed in place.
func (rs *Rows) onlyRow() *window.Span {
	if h := rs.head(rs.cur.P); rs.field.Has(rs.cur.P) && h.block == 0 {
		return (*window.Span)(unsafe.Add(unsafe.Pointer(h), headSize))
	}
	return nil
}

// writableRow is row for a change. It copies a block that a pending snapshot reads.
func (rs *Rows) writableRow(i int) unsafe.Pointer {
	h, a := rs.head(rs.cur.P), rs.cur.Arena
	if h.tree {
		return rs.tree(h, a).Write(i)
	}
	if h.block != 0 && !a.Writable(h.block) {
		rs.move(h, a, int(h.count))
	}
	return rs.rowIn(h, a, i)
}

// len returns the number of rows.
func (rs *Rows) len() int {
	if !rs.field.Has(rs.cur.P) {
		return 0
	}
	return int(rs.head(rs.cur.P).count)
}

func (rs *Rows) span(i int) window.Span       { return *(*window.Span)(rs.row(i)) }
func (rs *Rows) setSpan(i int, w window.Span) { *(*window.Span)(rs.writableRow(i)) = w }

// search returns the index of the first row whose end is greater than ts, or the number of rows.
func (rs *Rows) search(ts int64) int {
	low, high := 0, rs.len()
	if high == 0 {
		return 0
	}
	h, a := rs.head(rs.cur.P), rs.cur.Arena
	if h.tree {
		return rs.tree(h, a).Search(func(row unsafe.Pointer) bool { return (*window.Span)(row).End > ts })
	}
	first := rs.rowIn(h, a, 0)
	// Records arrive roughly in order, so the last row is tried first.
	for mid := high - 1; low < high; mid = int(uint(low+high) / 2) {
		if (*window.Span)(unsafe.Add(first, uintptr(mid)*rs.rowSize)).End > ts {
			high = mid
		} else {
			low = mid + 1
		}
	}
	return low
}

// compareRows is the order of the rows of a key.
func compareRows(a, b window.Span) int {
	if a.End != b.End {
		return cmp.Compare(a.End, b.End)
	}
	return cmp.Compare(a.Start, b.Start)
}

// find returns the index of the row with a span, or the index at which that row belongs.
func (rs *Rows) find(w window.Span) (row int, found bool) {
	first, n := rs.search(w.End-1), rs.len()
	if first == n {
		return n, false
	}
	if order := compareRows(rs.span(first), w); order >= 0 {
		return first, order == 0
	}
	row = first + sort.Search(n-first, func(i int) bool { return compareRows(rs.span(first+i), w) >= 0 })
	return row, row < n && rs.span(row) == w
}

// Read returns the accumulator of a row, which must not be flat, for reading only.
func (rs *Rows) Read(i int) unsafe.Pointer { return unsafe.Add(rs.row(i), spanSize) }

// Write returns the accumulator of a row, which must not be flat, to be changed in place.
func (rs *Rows) Write(i int) unsafe.Pointer { return unsafe.Add(rs.writableRow(i), spanSize) }

// Flat reports whether the accumulators are byte slices.
func (rs *Rows) Flat() bool { return rs.layout == nil }

// ReadBytes returns the flat accumulator of a row, for reading only.
func (rs *Rows) ReadBytes(i int) []byte {
	b := (*bytesRef)(rs.Read(i)).bytes(rs.cur.Arena)
	return b[:len(b):len(b)]
}

// OpenBytes returns the flat accumulator of a row. The caller may change it and append to it, and
// must pass the result to KeepBytes.
func (rs *Rows) OpenBytes(i int) []byte {
	r, a := (*bytesRef)(rs.Write(i)), rs.cur.Arena
	if r.block == 0 {
		return rs.spare[:0]
	}
	if !a.Writable(r.block) {
		r.replace(a, r.bytes(a), a.Cap(r.block))
	}
	return r.bytes(a)
}

// flatAccumulator names the bytes of a bytesRef in an error.
const flatAccumulator = "the accumulator of one key and window"

// KeepBytes stores b as the flat accumulator of the row that OpenBytes has opened.
func (rs *Rows) KeepBytes(i int, b []byte) {
	r, a := (*bytesRef)(rs.Write(i)), rs.cur.Arena
	switch {
	case r.block != 0 && cap(b) > 0 && unsafe.Pointer(unsafe.SliceData(b)) == a.At(r.block):
		r.len = a.Length32(flatAccumulator, len(b))
	case r.block != 0:
		r.replace(a, b, len(b)+len(b)/2)
	case len(b) > 0:
		r.replace(a, b, len(b)+len(b)/2)
		if len(b) > cap(rs.spare) {
			rs.spare = make([]byte, 0, 2*len(b)) // b may belong to the aggregator.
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
	length := a.Length32(flatAccumulator, len(b))
	*r = bytesRef{a.Alloc(max(size, 1)), length}
	copy(r.bytes(a), b)
	a.Free(old)
}

// reset sets the accumulator of a row to its zero value.
func (rs *Rows) reset(i int) {
	rs.freeBytes(rs.head(rs.cur.P), rs.cur.Arena, i, i+1)
	clear(rs.rows(rs.writableRow(i), 1)[spanSize:])
}

// insert adds a row with a zero accumulator at index i.
func (rs *Rows) insert(i int, w window.Span) { rs.insertIn(rs.cur.P, rs.cur.Arena, i, w) }

func (rs *Rows) insertIn(p entry.Ptr, a *memory.Arena, i int, w window.Span) unsafe.Pointer {
	h := rs.head(p)
	if !rs.field.Has(p) {
		*h = head{}
		*entry.Bits(p) |= rs.field.Bit
	}
	r := rs.makeRoom(h, a, i)
	clear(rs.rows(r, 1))
	*(*window.Span)(r) = w
	h.count++
	return r
}

// makeRoom returns the memory for a new row at index i.
func (rs *Rows) makeRoom(h *head, a *memory.Arena, i int) unsafe.Pointer {
	n := int(h.count)
	if h.tree || n-i > sequence.MaxShift {
		rs.makeTree(h, a)
		return rs.tree(h, a).Insert(i)
	}
	if n > 0 || !rs.inline {
		if h.block == 0 || !a.Writable(h.block) || (int(h.first)+n+1)*int(rs.rowSize) > a.Cap(h.block) {
			rs.move(h, a, n+n/2+1)
		}
	}
	r := rs.rowIn(h, a, i)
	rows := rs.rows(r, n-i+1)
	copy(rows[rs.rowSize:], rows)
	return r
}

// move copies the rows to a new block with room for the given number of rows.
func (rs *Rows) move(h *head, a *memory.Arena, room int) {
	block := a.Alloc(room * int(rs.rowSize))
	if n := int(h.count); n > 0 {
		copy(rs.rows(a.At(block), n), rs.rows(rs.rowIn(h, a, 0), n))
	}
	a.Free(h.block)
	h.block, h.first = block, 0
}

// remove removes the rows from i to j-1. It shifts the shorter side, because a batch job removes
// the rows of its whole input one by one.
func (rs *Rows) remove(i, j int) {
	if i == j {
		return
	}
	p, a := rs.cur.P, rs.cur.Arena
	h := rs.head(p)
	n := int(h.count)
	if j-i == n {
		rs.clear(p, a)
		return
	}
	rs.freeBytes(h, a, i, j)
	switch {
	case h.tree || min(i, n-j) > sequence.MaxShift:
		rs.makeTree(h, a)
		rs.tree(h, a).Remove(i, j)
		if left := n - (j - i); left <= sequence.Few {
			agendaIn(h, a).Free()
			rs.tree(h, a).ToArray(left)
			h.tree = false
		}
	case i == 0:
		h.first += uint32(j)
	case i < n-j:
		copy(rs.rows(rs.writableRow(j-i), i), rs.rows(rs.row(0), i))
		h.first += uint32(j - i)
	case j < n:
		copy(rs.rows(rs.writableRow(i), n-j), rs.rows(rs.row(j), n-j))
	}
	h.count -= uint32(j - i)
	if h.count == 1 && rs.inline {
		copy(rs.rows(unsafe.Add(unsafe.Pointer(h), headSize), 1), rs.rows(rs.row(0), 1))
		a.Free(h.block)
		h.block, h.first = 0, 0
	}
}

// clear implements entry.Field.Clear.
func (rs *Rows) clear(p entry.Ptr, a *memory.Arena) {
	h := rs.head(p)
	rs.freeBytes(h, a, 0, int(h.count))
	if h.tree {
		agendaIn(h, a).Free()
		rs.tree(h, a).Free()
	}
	a.Free(h.block)
	*entry.Bits(p) &^= rs.field.Bit
}

// freeBytes frees the flat accumulators of the rows from i to j-1.
func (rs *Rows) freeBytes(h *head, a *memory.Arena, i, j int) {
	for ; rs.Flat() && i < j; i++ {
		var row unsafe.Pointer
		if h.tree {
			row = rs.tree(h, a).At(i)
		} else {
			row = rs.rowIn(h, a, i)
		}
		acc := unsafe.Add(row, spanSize)
		if rs.chained {
			(*chain)(acc).free(a)
		} else {
			a.Free((*bytesRef)(acc).block)
		}
	}
}

// rows returns the memory of n rows.
func (rs *Rows) rows(first unsafe.Pointer, n int) []byte {
	return unsafe.Slice((*byte)(first), uintptr(n)*rs.rowSize)
}

package entry

import (
	"encoding/binary"

	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// Shape tells how the elements of a collection are divided into rows on disk, and how the rows are
// ordered. The values are stored.
type Shape uint8

const (
	// Sequence is a list. A row has several elements, and its position is its Seq.
	Sequence Shape = iota
	// Runs is a map whose keys are two int64s: a label, and an index that counts the elements with that
	// label. A row has several elements with one label. Its position is the label, then its Seq.
	Runs
	// Timeline is like Runs, with one element in each row. More bytes may follow in the keys.
	Timeline
	// Sorted is a map with one entry in each row. The position is keygroup.Order.AppendSortable of its key.
	Sorted
)

// HasTail reports whether a spilled collection can have elements in memory too, which follow those on disk.
// With the other shapes, a collection is either all in memory or all on disk.
func (s Shape) HasTail() bool { return s <= Runs }

// AppendLabel appends the position before all rows with a label.
func AppendLabel(dst []byte, label int64) []byte {
	return binary.BigEndian.AppendUint64(dst, keygroup.SignedRank(label))
}

// Collection lets the backend handle a list or a map in pieces; see snapshot.PieceWriter. Like all functions
// of a Field and its presence bit, these functions concern only the elements in memory.
type Collection struct {
	Shape Shape
	Order keygroup.Order
	// Write is Field.Append without the count.
	Write func(w *snapshot.PieceWriter, p Ptr, v memory.View)
	// Extend is Field.Load for each piece after the first. The field need not be present.
	Extend func(piece []byte, ttl bool, p Ptr, a *memory.Arena, now int64) error
	// Bytes estimates the size of the present value. It may stop counting above limit, and may run where
	// Field.Append may.
	Bytes func(p Ptr, v memory.View, limit int) int
	// Busy reports whether an iteration is reading the elements, which must then stay in memory. It may
	// be nil.
	Busy func() bool
}

// Exceeds reports whether the field is a collection with more than limit bytes in memory.
func (f *Field) Exceeds(p Ptr, v memory.View, limit int) bool {
	return f.Collection != nil && f.Has(p) && f.Collection.Bytes(p, v, limit) > limit
}

// Spilled returns the number of elements on disk.
func (f *Field) Spilled(p Ptr) int {
	if f.Spill == nil {
		return 0
	}
	return f.Spill.Len(p)
}

// Grown must be called regularly while a collection grows. It may move the elements to disk, so no
// pointer to an element is valid afterwards.
func (f *Field) Grown(p Ptr) {
	if f.Spill != nil {
		f.Spill.Grown(p)
	}
}

// State describes the field as snapshots do.
func (f *Field) State() snapshot.State {
	return snapshot.State{
		Name: f.Name, Kind: string(f.Kind), Format: f.Format, Key: f.Key, Detail: f.Detail,
		TTL: f.TTL, EventTime: f.EventTime, ItemSize: f.ItemSize,
	}
}

// Row is some elements of a collection on disk.
type Row struct {
	Position []byte
	// Seq numbers the rows of a collection in the order of their creation, from 1.
	Seq   uint64
	Piece []byte
}

// Spill gives access to the elements on disk of one field. p must be a writable entry. If the disk fails,
// the methods call memory.Arena.Fail. In a range of positions, from is included, to is excluded, and nil
// is no bound.
type Spill interface {
	// Len and Grown implement Field.Spilled and Field.Grown.
	Len(p Ptr) int
	Grown(p Ptr)
	// Flush moves the elements in memory to disk.
	Flush(p Ptr)
	// Add creates rows for the elements of a piece. A Sorted collection must not have their keys.
	Add(p Ptr, piece []byte)
	// Replace gives an existing row another piece, or deletes the row if the piece is empty.
	Replace(p Ptr, old Row, piece []byte)
	// Clear deletes all rows.
	Clear(p Ptr)
	// Get returns the row at a position, which is valid until the next Get or Rows.Next.
	Get(p Ptr, position []byte) (r Row, ok bool)
	// Rows starts an iteration over a range, whose bounds must not change meanwhile.
	Rows(p Ptr, from, to []byte) Rows
	// Cut splits the first element off the elements of a piece.
	Cut(elements []byte) (e snapshot.Element, rest []byte)
	// Single returns the piece of one element, which is valid until the next Single.
	Single(e snapshot.Element) []byte
}

// Rows iterates, in order, over the rows that existed at its start and have not been deleted since. The caller
// may use all state between the calls, and need not reach the end.
type Rows interface {
	Next() bool
	// Row returns the row as of the last Next. It is valid until the following Next.
	Row() Row
}

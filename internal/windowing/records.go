package windowing

import (
	"errors"
	"unsafe"

	"github.com/weirstream/weir/state"
)

// Range locates the records of one input in one row. They are the entries of a map state whose keys
// have this Window and an Index from From to To-1.
type Range struct{ Window, From, To int64 }

// Ranges is the accumulator of an operator with two inputs. One input needs only a Range.
type Ranges struct{ First, Second Range }

// recordKey is the key of a record in its map state.
type recordKey struct{ Window, Index int64 }

var errMissingRecord = errors.New("a record of the window is missing from the state")

// Records stores the records of one input.
type Records[T any] struct {
	records state.Map[recordKey, T]
	ranges  ranges
}

// NewRecords declares the state of the input with an index, 0 or 1.
func NewRecords[T any](r *state.Registry, name string, t *Table, input int, opts []state.Option) *Records[T] {
	return &Records[T]{state.MapIn[recordKey, T](r, name, opts...), ranges{t, uintptr(input) * unsafe.Sizeof(Range{})}}
}

// Add appends a record to a row.
func (s *Records[T]) Add(row int, v T) error {
	r := s.ranges.write(row)
	r.To++
	return s.records.Put(recordKey{r.Window, r.To - 1}, v)
}

// Count returns the number of records in the rows from i to j-1.
func (s *Records[T]) Count(i, j int) int { return s.ranges.count(i, j) }

// Get returns the records of the rows from i to j-1 in a new slice, or nil if there are none.
func (s *Records[T]) Get(i, j int) ([]T, error) {
	n := s.ranges.count(i, j)
	if n == 0 {
		return nil, nil
	}
	return s.Append(make([]T, 0, n), i, j)
}

// Append appends the records of the rows from i to j-1 to dst.
func (s *Records[T]) Append(dst []T, i, j int) ([]T, error) {
	for ; i < j; i++ {
		for r := s.ranges.read(i); r.From < r.To; r.From++ {
			v, ok, err := s.records.Get(recordKey{r.Window, r.From})
			if !ok {
				return dst, orMissing(err)
			}
			dst = append(dst, v)
		}
	}
	return dst, nil
}

// Buffer returns the operations that do not depend on the type of the records.
func (s *Records[T]) Buffer() Buffer {
	return Buffer{s.ranges, &s.records, func(from, to recordKey) error {
		v, ok, err := s.records.Get(from)
		if !ok {
			return orMissing(err)
		}
		return s.records.Put(to, v)
	}}
}

func orMissing(err error) error {
	if err == nil {
		return errMissingRecord
	}
	return err
}

// ranges locates the Range of one input in the accumulators of a table.
type ranges struct {
	table  *Table
	offset uintptr
}

func (s ranges) read(row int) Range   { return *(*Range)(unsafe.Add(s.table.Read(row), s.offset)) }
func (s ranges) write(row int) *Range { return (*Range)(unsafe.Add(s.table.Write(row), s.offset)) }

func (s ranges) count(i, j int) (n int) {
	for ; i < j; i++ {
		r := s.read(i)
		n += int(r.To - r.From)
	}
	return n
}

// Buffer is a Records without its type.
type Buffer struct {
	ranges
	records interface {
		Len() (int, error)
		Remove(recordKey) error
		Clear() error
	}
	copy func(from, to recordKey) error
}

// merge moves the records of the shorter of two rows, so that a record is moved a logarithmic
// number of times. The records of the earlier row stay first.
func (b Buffer) merge(row int) error {
	first, second := b.read(row), b.read(row+1)
	n, m := first.To-first.From, second.To-second.From
	from, merged, at := second, Range{first.Window, first.From, first.To + m}, first.To
	if n < m {
		from, merged, at = first, Range{second.Window, second.From - n, second.To}, second.From-n
	}
	for ; from.From < from.To; from.From, at = from.From+1, at+1 {
		old := recordKey{from.Window, from.From}
		if err := b.copy(old, recordKey{merged.Window, at}); err != nil {
			return err
		}
		if err := b.records.Remove(old); err != nil {
			return err
		}
	}
	*b.write(row) = merged
	return nil
}

func (b Buffer) release(i, j int) error {
	all, err := b.records.Len()
	if err != nil {
		return err
	}
	if all == b.count(i, j) {
		return b.records.Clear()
	}
	for ; i < j; i++ {
		for r := b.read(i); r.From < r.To; r.To-- {
			if err := b.records.Remove(recordKey{r.Window, r.To - 1}); err != nil {
				return err
			}
		}
	}
	return nil
}

// Buffers implements all methods of Contents except Emit, for the inputs of an operator.
type Buffers []Buffer

// Init implements Contents.
func (bs Buffers) Init(row int, id int64) {
	for _, b := range bs {
		*b.write(row) = Range{Window: id}
	}
}

// Merge implements Contents.
func (bs Buffers) Merge(row int) error {
	for _, b := range bs {
		if err := b.merge(row); err != nil {
			return err
		}
	}
	return nil
}

// Release implements Contents.
func (bs Buffers) Release(i, j int) error {
	for _, b := range bs {
		if err := b.release(i, j); err != nil {
			return err
		}
	}
	return nil
}

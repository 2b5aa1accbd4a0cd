package windowing

import (
	"cmp"
	"fmt"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/state"
)

// Records stores the records of one input.
type Records[T any] struct {
	// Buffer is a named field, because embedding would compile each of its methods for every T.
	Buffer *Buffer
	values entry.Values[T]
}

// NewRecords declares the state of the input with an index, 0 or 1. windows is the engine's table.
func NewRecords[T any](r *state.Registry, name string, windows *Table, input int, opts []state.Option) *Records[T] {
	b := newBuffer(name, windows, input)
	return &Records[T]{Buffer: b, values: state.EncodedMapIn[T](r, b.runs.field, opts...)}
}

// Add appends a copy of *v to a row.
func (s *Records[T]) Add(row int, v *T) error {
	encoded, err := s.values.Encode(v)
	if err != nil {
		return err
	}
	return s.Buffer.add(row, encoded)
}

// Get returns the records of the rows from i to j-1 in a new slice, or nil if there are none.
func (s *Records[T]) Get(i, j int) (records []T, err error) {
	n := s.Buffer.Count(i, j)
	if n == 0 {
		return nil, nil
	}
	records = make([]T, 0, n)
	miscounted := s.Buffer.each(i, j, func(encoded []byte) bool {
		records = records[:len(records)+1]
		err = s.values.Decode(encoded, &records[len(records)-1])
		return err == nil
	})
	if err = cmp.Or(err, miscounted); err != nil {
		return nil, err
	}
	return records, nil
}

// Each calls fn with each record of the rows from i to j-1, until fn returns false. The pointer is valid
// during the call, and a copy of the value belongs to fn. fn may call Each again, but must not add records.
// User code may be on the stack, so a record that cannot be decoded is a failure of the store.
func (s *Records[T]) Each(i, j int, fn func(*T) bool) {
	v := new(T)
	s.Buffer.eachDecoded(i, j, func(encoded []byte) error {
		*v = *new(T)
		return s.values.Decode(encoded, v)
	}, func() bool { return fn(v) })
}

// eachDecoded is the part of Records.Each that does not depend on the type.
func (b *Buffer) eachDecoded(i, j int, decode func([]byte) error, fn func() bool) {
	var failed error
	decoding := false
	defer func() {
		if decoding {
			failed = fmt.Errorf("%w a record: panic: %v", entry.ErrDecode, recover())
		}
		if failed != nil {
			b.runs.cur.Arena.Fail(failed)
		}
	}()
	miscounted := b.each(i, j, func(encoded []byte) bool {
		decoding = true
		failed = decode(encoded)
		decoding = false
		return failed == nil && fn()
	})
	failed = cmp.Or(failed, miscounted)
}

package windowing

import (
	"fmt"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/state"
)

// Records stores the records of one input.
type Records[T any] struct {
	// Buffer is a named field, because embedding would compile each of its methods for every T.
	Buffer *Buffer
	values entry.Values[T]
	// adding is the record being encoded. A local variable would escape to the heap.
	adding T
}

// NewRecords declares the state of the input with an index, 0 or 1. windows is the engine's table.
func NewRecords[T any](r *state.Registry, name string, windows *Table, input int, opts []state.Option) *Records[T] {
	b := newBuffer(name, windows, input)
	return &Records[T]{Buffer: b, values: state.EncodedMapIn[T](r, b.runs.field, opts...)}
}

// Add appends a record to a row.
func (s *Records[T]) Add(row int, v T) error {
	s.adding = v
	encoded, err := s.values.Encode(&s.adding)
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
	records, next, size := make([]T, n), 0, s.Buffer.runs.field.ItemSize
	for ; i < j; i++ {
		for rest := s.Buffer.bytes(i); len(rest) > 0; next++ {
			var encoded []byte
			if encoded, rest, err = snapshot.Item(rest, size); err == nil && next < n {
				err = s.values.Decode(encoded, &records[next])
			}
			if err != nil {
				return nil, err
			}
		}
	}
	if next != n {
		return nil, fmt.Errorf("the state holds %d records of the window instead of %d", next, n)
	}
	return records, nil
}

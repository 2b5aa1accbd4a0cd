package general

import (
	"cmp"
	"fmt"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/entry"
)

// Records stores the records of one input.
type Records struct {
	*Buffer
	values entry.Encoding
}

// NewRecords declares the state of the input with an index, 0 or 1. windows holds the engine's rows, and
// declare is cell.NewEncodedMap.
func NewRecords(name string, windows *Rows, input int, declare func(*entry.Field) entry.Encoding) *Records {
	b := newBuffer(name, windows, input)
	return &Records{Buffer: b, values: declare(b.runs.field)}
}

// Type returns the type of the records.
func (s *Records) Type() *erased.Type { return s.values.Type() }

// Add appends a copy of *v to a row.
func (s *Records) Add(row int, v erased.Ref) error {
	encoded, err := s.values.Encode(v)
	if err != nil {
		return err
	}
	return s.Buffer.add(row, encoded)
}

// Get returns the records of the rows from i to j-1 in a new slice, or nil if there are none.
func (s *Records) Get(i, j int) (records erased.Slice, err error) {
	n := s.Buffer.Count(i, j)
	if n == 0 {
		return records, nil
	}
	t := s.Type()
	records = t.Make(n)
	miscounted := s.Buffer.each(i, j, func(encoded []byte) bool {
		if records.Len == n { // The miscount is reported below.
			return true
		}
		records.Len++
		err = s.values.Decode(encoded, t.At(records, records.Len-1))
		return err == nil
	})
	if err = cmp.Or(err, miscounted); err != nil {
		return erased.Slice{}, err
	}
	return records, nil
}

// Each calls fn with each record of the rows from i to j-1, until fn returns false. The pointer is valid
// during the call, and a copy of the value belongs to fn. fn may call Each again, but must not add records.
// User code may be on the stack, so a record that cannot be decoded is a failure of the store.
func (s *Records) Each(i, j int, fn func(erased.Ref) bool) {
	v := s.Type().New()
	s.Buffer.eachDecoded(i, j, func(encoded []byte) error {
		s.Type().Clear(v)
		return s.values.Decode(encoded, v)
	}, func() bool { return fn(v) })
}

// eachDecoded calls decode and then fn for each record. It makes a failure of decode one of the store.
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

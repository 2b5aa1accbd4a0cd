package agg

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/encoding/readback"
	"github.com/weirstream/weir/internal/state/accformat"
	"github.com/weirstream/weir/internal/state/accschema"
	"github.com/weirstream/weir/internal/state/entry"
)

// Collect returns the values that of returns for the records, including duplicates. In table.GroupBy they are in
// the order of the rows' primary keys. In a window they are in the order of its slices, and within a slice in the
// order of arrival. There is no result without records.
//
// The accumulator holds all values, and a result decodes them all, so Collect is meant for groups of at most
// thousands of records. The values are stored as state stores them, and a restore converts those of an older V as
// codec.Resolve describes.
func Collect[T, V any](of func(T) V) Aggregator[T, []byte, []V] {
	c, err := defaultCodec[V]()
	return &collector[T, V]{of: of, codec: c, err: checkValues("collect", of == nil, err)}
}

// checkValues returns the error of an aggregator that stores the values of a function.
func checkValues(name string, isNil bool, unsupported error) error {
	if isNil {
		unsupported = errors.New("the function that returns the values is nil")
	}
	if unsupported != nil {
		return fmt.Errorf("%s: %w", name, unsupported)
	}
	return nil
}

// collector has a list of values as its accumulator; see accformat.Values.
type collector[T, V any] struct {
	of    func(T) V
	codec storedCodec[V]
	err   error
}

func (c *collector[T, V]) Err() error     { return c.err }
func (*collector[T, V]) Kind() string     { return "collect" }
func (*collector[T, V]) Init(acc *[]byte) { *acc = (*acc)[:0] }

func (c *collector[T, V]) Add(acc *[]byte, in T) error {
	list, err := c.append(*acc, c.of(in))
	if err == nil {
		*acc = list
	}
	return err
}

func (c *collector[T, V]) append(list []byte, v V) ([]byte, error) {
	longer, err := c.codec.Append(list, v)
	if err != nil {
		return list, fmt.Errorf("collect: %w", err)
	}
	return accformat.EndValue(longer, len(list)), nil
}

func (*collector[T, V]) Merge(acc, other *[]byte) error {
	*acc = append(*acc, *other...)
	return nil
}

func (c *collector[T, V]) Result(acc *[]byte) ([]V, bool) {
	values, err := decodeValues(c.codec, *acc)
	if err != nil {
		panic(unreadable(c.Kind(), err))
	}
	return values, values != nil
}

func decodeValues[V any](c codec.Codec[V], list []byte) ([]V, error) {
	encoded, err := accformat.Values(list)
	if len(encoded) == 0 {
		return nil, err
	}
	values := make([]V, len(encoded))
	for i, src := range encoded {
		if values[i], err = readback.Decode(c, src); err != nil {
			return nil, err
		}
	}
	return values, nil
}

func (c *collector[T, V]) AccumulatorSchema() (s accschema.Schema) {
	if c.err == nil {
		s = storedSchema(c.codec.c)
	}
	return s
}

func (c *collector[T, V]) ConvertAccumulator(stored accschema.Schema) (conv entry.Conversion, err error) {
	if stored.Records == (codec.Format{}) { // Collect has always stored its schema.
		return conv, accschema.ErrOtherAggregator
	}
	old, notes, err := resolveRecords(c.codec, stored)
	if err != nil {
		return conv, fmt.Errorf("its values: %w; %s", err, change.Rebuild)
	}
	conv.Notes = notes
	if stored.Records != c.codec.Format() {
		conv.Append = func(dst, src []byte) ([]byte, error) {
			values, err := decodeValues(old, src)
			for i := 0; i < len(values) && err == nil; i++ {
				dst, err = c.append(dst, values[i])
			}
			return dst, err
		}
	}
	return conv, nil
}

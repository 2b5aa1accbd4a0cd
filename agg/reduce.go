package agg

import (
	"fmt"

	"github.com/weirstream/weir/codec"
)

// Folded is the accumulator of Reduce and ReduceOf.
type Folded[T any] struct {
	Value T
	// Seen is true if Value is set.
	Seen bool
}

// Reduce combines records pairwise with f, which must be associative. When the slices of a window
// are merged, the earlier slice is the first argument. T can be any type that state can store. f may
// modify and return its first argument. To reduce one field of the records, use [ReduceOf].
func Reduce[T any](f func(a, b T) T) Aggregator[T, Folded[T], T] { return reduce[T]{f} }

type reduce[T any] struct{ f func(a, b T) T }

func (reduce[T]) Init(acc *Folded[T]) { *acc = Folded[T]{} }

func (r reduce[T]) Add(acc *Folded[T], in T) error {
	if acc.Seen {
		in = r.f(acc.Value, in)
	}
	acc.Value, acc.Seen = in, true
	return nil
}

func (r reduce[T]) Merge(acc, other *Folded[T]) error {
	if !other.Seen {
		return nil
	}
	return r.Add(acc, other.Value)
}

func (reduce[T]) Result(acc *Folded[T]) (T, bool) { return acc.Value, acc.Seen }
func (reduce[T]) Kind() string                    { return "reduce" }

// ReduceEncoded is Reduce with a codec of your choice: the accumulator is the
// value encoded by c, decoded and encoded again for each record. If c cannot decode
// the accumulator, Result panics, which fails the task. A restore converts the
// value of an older T as codec.Resolve describes.
func ReduceEncoded[T any](f func(a, b T) T, c codec.Codec[T]) Aggregator[T, []byte, T] {
	return encoded[T]{f, newRecordCodec(c)}
}

type encoded[T any] struct {
	f     func(a, b T) T
	codec recordCodec[T]
}

// An encoded accumulator is empty, or one of these bytes and then the value.
const (
	plainValue = 1
	// revisedValue is written in place of plainValue if the codec is revised.
	revisedValue = 2
)

func (encoded[T]) Init(acc *[]byte) { *acc = (*acc)[:0] }

func (r encoded[T]) Add(acc *[]byte, in T) error {
	if len(*acc) > 0 {
		old, err := r.value(*acc)
		if err != nil {
			return err
		}
		in = r.f(old, in)
	}
	b, err := r.codec.Append(append((*acc)[:0], r.tag()), in)
	if err != nil {
		return fmt.Errorf("reduce: %w", err)
	}
	*acc = b
	return nil
}

func (r encoded[T]) tag() byte {
	if r.codec.revised() {
		return revisedValue
	}
	return plainValue
}

func (r encoded[T]) value(acc []byte) (T, error) {
	v, err := r.codec.decode(acc[1:], acc[0] == revisedValue)
	if err != nil {
		return v, fmt.Errorf("reduce: accumulator: %w", err)
	}
	return v, nil
}

func (r encoded[T]) Merge(acc, other *[]byte) error {
	if len(*other) == 0 {
		return nil
	}
	v, err := r.value(*other)
	if err != nil {
		return err
	}
	return r.Add(acc, v)
}

func (r encoded[T]) Result(acc *[]byte) (T, bool) {
	if len(*acc) == 0 {
		var zero T
		return zero, false
	}
	v, err := r.value(*acc)
	if err != nil {
		panic(unreadable(r.Kind(), err))
	}
	return v, true
}

func (r encoded[T]) Kind() string { return "reduce(" + r.codec.id() + ")" }

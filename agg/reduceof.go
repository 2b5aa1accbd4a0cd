package agg

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/weirstream/weir/internal/gotype/alias"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/acccodec"
	"github.com/weirstream/weir/internal/state/anycodec"
)

// ReduceOf is [Reduce] for the values that of returns for the records, such as a sum of decimals or a minimum of strings:
//
//	agg.ReduceOf(Order.Price, decimal.Decimal.Add)
//
// f must be associative. It may modify and return its first argument, which belongs to the accumulator, but must not
// modify its second. There is no result without records, and the result for one record is that record's value. A nil
// value reaches f like any other; leave it out with [Filter]. A nil function is an error when the job is built.
//
// V can be any type that state can store, including its zero value. A type with unexported fields and a pair of
// marshalers, such as *big.Rat, keeps what these marshalers keep. For integers and floats, prefer [Sum], [Min] and
// [Max], which can begin before the shuffle.
//
// ReduceOf has the accumulator and the Kind of a Reduce of V. A restore converts a changed V as it does other state. It
// cannot notice a change of the functions, which then apply to later records.
func ReduceOf[T, V any](of func(T) V, f func(a, b V) V) Aggregator[T, Folded[V], V] {
	r := &reduceOf[T, V]{reduce: reduce[V]{f}, of: of}
	if !alias.Immutable(reflect.TypeFor[V]()) {
		r.copier, _ = acccodec.New(anycodec.TypeOf[Folded[V]](), nil) // The operator reports a type that cannot be stored.
	}
	return r
}

type reduceOf[T, V any] struct {
	reduce[V]
	of func(T) V
	// copier is nil if f cannot change a V through its argument.
	copier *acccodec.Coder
}

var errNoReduceFunction = errors.New("agg.ReduceOf: a function is nil")

func (r *reduceOf[T, V]) Err() error {
	if r.of == nil || r.f == nil {
		return errNoReduceFunction
	}
	return nil
}

func (r *reduceOf[T, V]) Add(acc *Folded[V], in T) error { return r.fold(acc, r.of(in)) }

func (r *reduceOf[T, V]) Merge(acc, other *Folded[V]) error {
	if !other.Seen {
		return nil
	}
	return r.fold(acc, other.Value)
}

// fold copies the first value, because f may modify it. The engine encodes the accumulator between two calls, but an
// aggregator that wraps this one may add several values in one call.
func (r *reduceOf[T, V]) fold(acc *Folded[V], v V) error {
	if acc.Seen || r.copier == nil {
		return r.reduce.Add(acc, v)
	}
	r.Init(acc)
	return copyEncoded(r.copier, erased.RefTo(acc), erased.RefTo(&Folded[V]{v, true}))
}

// copyEncoded sets the zero value at dst to a copy of the value at src. Only the marshalers of a type can copy its
// unexported fields.
func copyEncoded(c *acccodec.Coder, dst, src erased.Ref) error {
	encoded, err := c.Append(nil, src)
	if err != nil {
		return fmt.Errorf("reduce: %w", err)
	}
	return c.Load(dst, encoded)
}

package agg

import (
	"errors"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/accschema"
	"github.com/weirstream/weir/internal/state/retract"
)

// Filter passes to a only the records for which keep returns true, like FILTER (WHERE ...) in SQL. Use it in [Fields]
// or [Pair], where the other aggregates need the other records. If no aggregate needs them, stream.Filter is faster.
//
// A rejected record still opens its window, extends its session and counts toward a count window or a trigger. It is
// not counted as skipped. If keep rejects all records, the result is that of a for no records; see the package comment.
//
// keep may be called several times for a record, and must give the same answer each time. A panic in keep is treated
// like a panic in the function of a. A nil keep is an error when the job is built. If the accumulator of a is itself
// a pointer, Init must not leave it nil, because it is also stored after a rejected record.
//
// Filter has the accumulator, the Kind and the optional methods of a. A restore therefore accepts a condition that is
// added, changed or removed, without a warning: a stored accumulator keeps its records, and the new condition applies
// to later ones. table.GroupBy treats that like any other change of a function.
func Filter[In, Acc, Out any](a Aggregator[In, Acc, Out], keep func(In) bool) Aggregator[In, Acc, Out] {
	if a == nil {
		return nil // The operator or Into reports a nil aggregator.
	}
	return &filter[In, Acc, Out]{inner: a, keep: keep}
}

// filter has every optional method that an aggregator of this package has, and gives the answer of inner. It lacks only
// those of accschema.Describer, because package accschema finds inner itself.
type filter[In, Acc, Out any] struct {
	_     accschema.SameBytes
	inner Aggregator[In, Acc, Out]
	keep  func(In) bool
}

var errNoCondition = errors.New("agg.Filter: the condition is nil")

func (f *filter[In, Acc, Out]) Add(acc *Acc, in In) error {
	if !f.keep(in) {
		return nil
	}
	return f.inner.Add(acc, in)
}

func (f *filter[In, Acc, Out]) Result(acc *Acc) (result Out, ok bool) {
	// Pair passes on the value of an aggregator without a result. For Avg that is NaN, which JSON cannot encode.
	if value, ok := f.inner.Result(acc); ok {
		return value, true
	}
	return result, false
}

func (f *filter[In, Acc, Out]) Init(acc *Acc)               { f.inner.Init(acc) }
func (f *filter[In, Acc, Out]) Merge(acc, other *Acc) error { return f.inner.Merge(acc, other) }
func (f *filter[In, Acc, Out]) Kind() string                { return f.inner.Kind() }
func (f *filter[In, Acc, Out]) Skipped(acc *Acc) int64      { return Skipped(f.inner, acc) }
func (f *filter[In, Acc, Out]) Commutative() bool           { return commutative(f.inner) }
func (f *filter[In, Acc, Out]) ForRows() any                { return Filter(forRows(f.inner), f.keep) }

func (f *filter[In, Acc, Out]) Err() error {
	if f.keep == nil {
		return errors.Join(errNoCondition, Err(f.inner))
	}
	return Err(f.inner)
}

func (f *filter[In, Acc, Out]) Remainder(err error) func(erased.Ref) { return remainder(f.inner, err) }

//go:noinline
func (f *filter[In, Acc, Out]) Retractable() *retract.Aggregate {
	keep := func(row erased.Ref) bool { return f.keep(*erased.As[In](row)) }
	noRows := func(out erased.Ref) bool {
		var acc Acc
		f.inner.Init(&acc)
		result, ok := f.inner.Result(&acc)
		if ok {
			*erased.As[Out](out) = result
		}
		return ok
	}
	return retractableFilter(retract.Of(f.inner), keep, noRows)
}

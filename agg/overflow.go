package agg

import (
	"errors"
	"slices"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/accformat"
)

// A partial aggregate begins at zero, so its sum can overflow although the window's sum does not. The
// producer then sends the partial aggregate and continues with an empty accumulator. In a Pair or Fields,
// the parts before the failed sum already hold the record, so the next accumulator must have the record
// only in the other parts. The consumer's sums then pass only through values that they also take
// record by record.

// splittable is an aggregator whose partial aggregates can be split at an overflow. A user's wrapper does
// not inherit the method, because its Add may have effects that are unknown here.
type splittable interface {
	// Remainder returns nil unless err is an overflow from Add. Otherwise it returns a function for an
	// accumulator that holds only the failed record. That function empties the parts to which the failed
	// Add had added the record.
	Remainder(err error) func(acc erased.Ref)
}

// remainder returns nil unless the aggregator is splittable.
func remainder(aggregator any, err error) func(erased.Ref) {
	if a, ok := aggregator.(splittable); ok {
		return a.Remainder(err)
	}
	return nil
}

func (sum[T, N]) Remainder(err error) func(erased.Ref) { return sumRemainder(err) }

func (a *fieldsAggregator[In, R]) Remainder(err error) func(erased.Ref) {
	return a.set.remainder(err)
}

func (p *pair[In, AccA, OutA, AccB, OutB]) Remainder(err error) func(erased.Ref) {
	return p.nested().pairRemainder(err)
}

// partError is the error from the Add of one part of a Pair or Fields.
type partError struct {
	// name is empty in a pair.
	name  string
	index int
	err   error
}

func (e *partError) Unwrap() error { return e.err }

func (e *partError) Error() string {
	if e.name == "" {
		return e.err.Error()
	}
	return "field " + e.name + ": " + e.err.Error()
}

func sumRemainder(err error) func(erased.Ref) {
	if _, ok := errors.AsType[overflowError](err); !ok {
		return nil
	}
	return func(erased.Ref) {}
}

// failedPart returns the index of the part that has returned err, and that part's Remainder.
func (l nestedList) failedPart(err error) (index int, rest func(erased.Ref)) {
	if e, ok := errors.AsType[*partError](err); ok {
		return e.index, remainder(l[e.index].aggregator, e.err)
	}
	return 0, nil
}

// addFailed stores the members before a member whose Add has failed, and returns the error.
func (s *fieldSet) addFailed(acc *[]byte, accs []erased.Ref, member int, err error) error {
	if errors.Is(err, ErrOverflow) {
		*acc = s.store(*acc, accs)
	}
	return &partError{s.members[member].name, member, err}
}

func (s *fieldSet) remainder(err error) func(erased.Ref) {
	failed, inner := s.nested().failedPart(err)
	if inner == nil {
		return nil
	}
	return func(p erased.Ref) {
		acc, f := erased.As[[]byte](p), s.frame()
		defer s.release(f)
		_ = s.open(*acc, f.accs) // Add has just written the accumulator.
		for i, m := range s.members[:failed] {
			m.init(f.accs[i])
		}
		inner(f.accs[failed])
		*acc = s.store(*acc, f.accs)
	}
}

func (l nestedList) pairRemainder(err error) func(erased.Ref) {
	failed, inner := l.failedPart(err)
	if inner == nil {
		return nil
	}
	return func(p erased.Ref) {
		if l[1].layout != nil { // Neither part is a []byte, so the failed Add has changed neither.
			return
		}
		acc := erased.As[[]byte](p)
		first, second, _ := accformat.SplitPair(*acc) // Add has just written the accumulator.
		parts := [2][]byte{first, second}
		if failed == 1 {
			parts[0] = l[0].empty()
		}
		if l[failed].layout == nil { // The only splittable accumulator of fixed size is a sum, which needs no change.
			parts[failed] = slices.Clone(parts[failed])
			inner(erased.RefTo(&parts[failed]))
		}
		*acc = accformat.JoinPair(nil, parts[0], parts[1])
	}
}

package agg

import "math"

// retractable is an aggregator that can take records back, for table.GroupBy. Sums of floats are not
// retractable, because their rounding errors would accumulate.
type retractable[In, Acc any] interface {
	// Retraction returns nil if the result depends on the order of the records. Otherwise it returns a
	// function that removes a record that was added. If that function returns false, the result depends
	// on the remaining records, and the accumulator is invalid.
	Retraction() func(acc *Acc, in In) bool
}

func (count[T]) Retraction() func(*int64, T) bool {
	return func(acc *int64, _ T) bool {
		*acc--
		return true
	}
}

func (s sum[T, N]) Retraction() func(*int64, T) bool {
	return func(acc *int64, in T) bool {
		v := int64(s.of(in))
		return v != math.MinInt64 && addInt(acc, -v) == nil
	}
}

func (s wrapping[T, N]) Retraction() func(*int64, T) bool {
	return func(acc *int64, in T) bool {
		*acc -= int64(s.of(in))
		return true
	}
}

func (s extreme[T, N]) Retraction() func(*Extreme[N], T) bool {
	return func(acc *Extreme[N], in T) bool {
		v := s.of(in)
		if v != v {
			acc.NaN--
		}
		return v != acc.Value
	}
}

func (a *fieldsAggregator[In, R]) Retraction() func(*[]byte, In) bool {
	if len(a.retractions) < len(a.adds) {
		return nil
	}
	return func(acc *[]byte, in In) bool {
		s := a.set
		f := s.frame()
		defer s.release(f)
		if s.open(*acc, f.accs) != nil {
			return false
		}
		for i, retract := range a.retractions {
			if !retract(f.accs[i], in) {
				return false
			}
		}
		*acc = s.store(*acc, f.accs)
		return true
	}
}

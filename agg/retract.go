package agg

import (
	"math"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/retract"
)

// This file describes the aggregators from which table.GroupBy can take rows back; see retract.Of.

func (count[T]) Retractable() *retract.Aggregate { return retractableSum(retract.Sum, false, one) }

func one(erased.Ref) (uint64, bool) { return 1, true }

func (s sum[T, N]) Retractable() *retract.Aggregate {
	return retractableSum(retract.Sum, N(0)-1 < 0, addend(s.of))
}

func (s wrapping[T, N]) Retractable() *retract.Aggregate {
	return retractableSum(retract.WrappingSum, false, addend(s.of))
}

//go:noinline
func addend[T any, N Integer](of func(T) N) func(erased.Ref) (uint64, bool) {
	return func(row erased.Ref) (uint64, bool) { return uint64(of(*erased.As[T](row))), true }
}

func retractableSum(kind retract.Kind, signed bool, of func(erased.Ref) (uint64, bool)) *retract.Aggregate {
	return &retract.Aggregate{
		Terms: []retract.Term{{Kind: kind, Signed: signed, Of: of}},
		Result: func(values []retract.Value, out erased.Ref) bool {
			*erased.As[int64](out) = int64(values[0].Number)
			return true
		},
	}
}

// Retractable maps each number to a rank, which is greater for a better number.
//
//go:noinline
func (s extreme[T, N]) Retractable() *retract.Aggregate {
	half, below := N(1), N(0)
	half /= 2
	below--
	float, flip := half != 0, uint64(0)
	if !s.max {
		flip = math.MaxUint64
	}
	if below < 0 && !float {
		flip ^= signBit
	}
	rank := func(row erased.Ref) (uint64, bool) {
		v := s.of(*erased.As[T](row))
		if float {
			return floatRank(float64(v)) ^ flip, v == v
		}
		return uint64(v) ^ flip, true
	}
	return &retract.Aggregate{
		Terms: []retract.Term{{Kind: retract.Greatest, Of: rank}},
		Result: func(values []retract.Value, out erased.Ref) bool {
			switch x := values[0].Number ^ flip; {
			case values[0].Empty:
				return false
			case float:
				*erased.As[N](out) = N(floatOfRank(x))
			default:
				*erased.As[N](out) = N(x)
			}
			return true
		},
	}
}

const signBit = 1 << 63

func floatRank(f float64) uint64 {
	if math.Signbit(f) {
		return ^math.Float64bits(f)
	}
	return math.Float64bits(f) | signBit
}

func floatOfRank(rank uint64) float64 {
	if rank&signBit == 0 {
		return math.Float64frombits(^rank)
	}
	return math.Float64frombits(rank &^ signBit)
}

// retractableFilter restricts inner, which may be nil, to the rows that keep accepts. noRows is the Result for a group
// without such rows.
func retractableFilter(inner *retract.Aggregate, keep, noRows func(erased.Ref) bool) *retract.Aggregate {
	if inner == nil {
		return nil
	}
	// The first term counts the accepted rows. The terms of inner cannot show that there are none: Fields then has no
	// result, although a count among its members has the result 0.
	terms := append([]retract.Term{{Kind: retract.Sum, Of: one}}, inner.Terms...)
	for i, term := range terms {
		terms[i].Keep = func(row erased.Ref) bool { return keep(row) && term.Takes(row) }
	}
	return &retract.Aggregate{Terms: terms, Result: func(values []retract.Value, out erased.Ref) bool {
		if values[0].Number == 0 {
			return noRows(out)
		}
		return inner.Result(values[1:], out)
	}}
}

func (a *fieldsAggregator[In, R]) Retractable() *retract.Aggregate { return a.set.retractable() }

// retractable returns nil unless all members are retractable.
func (s *fieldSet) retractable() *retract.Aggregate {
	all := &retract.Aggregate{Result: func(values []retract.Value, out erased.Ref) (ok bool) {
		for _, m := range s.members {
			ok = m.retractable.Result(values, m.field.In(out)) || ok
			values = values[len(m.retractable.Terms):]
		}
		return ok
	}}
	for _, m := range s.members {
		if m.retractable == nil {
			return nil
		}
		all.Terms = append(all.Terms, m.retractable.Terms...)
	}
	return all
}

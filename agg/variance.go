package agg

import (
	"errors"
	"math"
)

// Variance computes the sample variance, which divides by n-1, like VAR_SAMP in SQL. NaN values are skipped and
// counted. There is no result unless two other values were added. An infinite value makes the result NaN. If the
// squares of the deviations overflow a float64, the result is +Inf or NaN.
//
// The numbers are converted to float64. The result stays accurate for large numbers that are close together, such as
// meter readings, but its last digits depend on the order of the records and of the merges, as those of [Avg] do.
//
// Variance, [StdDev], [VariancePop] and [StdDevPop] restore each other's accumulators.
func Variance[T any, N Number](of func(T) N) Aggregator[T, Moments, float64] {
	return &variance[T, N]{of, spread{sample: true}}
}

// StdDev computes the sample standard deviation, like STDDEV_SAMP in SQL. It is the square root of [Variance].
func StdDev[T any, N Number](of func(T) N) Aggregator[T, Moments, float64] {
	return &variance[T, N]{of, spread{sample: true, root: true}}
}

// VariancePop computes the population variance, like VAR_POP in SQL. It is like [Variance], but divides by n, so a
// single value has the result 0.
func VariancePop[T any, N Number](of func(T) N) Aggregator[T, Moments, float64] {
	return &variance[T, N]{of, spread{}}
}

// StdDevPop computes the population standard deviation, like STDDEV_POP in SQL. It is the square root of [VariancePop].
func StdDevPop[T any, N Number](of func(T) N) Aggregator[T, Moments, float64] {
	return &variance[T, N]{of, spread{root: true}}
}

// Moments is the accumulator of [Variance], [StdDev], [VariancePop] and [StdDevPop].
type Moments struct {
	// The mean of the values is Origin + Offset, where Origin is one of the values. A single float64 would round the
	// mean of large values too coarsely for their small deviations.
	Origin, Offset float64
	// Squares is the sum of the squared deviations from the mean.
	Squares float64
	// N counts the values, and NaN counts the skipped NaN values.
	N, NaN int64
}

func (m *Moments) add(v float64) {
	switch {
	case math.IsNaN(v):
		m.NaN++
	case math.IsInf(v, 0): // Its deviation from the mean is undefined. Every later merge keeps the NaN.
		m.merge(&Moments{Squares: math.NaN(), N: 1})
	default:
		m.merge(&Moments{Origin: v, N: 1})
	}
}

// merge is the pairwise update of Chan, Golub and LeVeque. It adds no negative term, so nothing cancels.
func (m *Moments) merge(o *Moments) {
	skipped := m.NaN + o.NaN
	switch {
	case m.N == 0: // An empty accumulator has no origin.
		*m = *o
	case o.N > 0:
		// The origins are subtracted first, which is exact if they are close.
		distance := (o.Origin - m.Origin) + (o.Offset - m.Offset)
		shift := distance * float64(o.N) / float64(m.N+o.N)
		m.Offset += shift
		m.Squares += o.Squares + distance*shift*float64(m.N)
		m.N += o.N
	}
	m.NaN = skipped
}

// spread selects one of the four results of Moments.
type spread struct{ sample, root bool }

func (s spread) of(m *Moments) (float64, bool) {
	divisor := m.N
	if s.sample {
		divisor--
	}
	if divisor < 1 {
		return 0, false
	}
	result := m.Squares / float64(divisor)
	if s.root {
		result = math.Sqrt(result)
	}
	return result, true
}

type variance[T any, N Number] struct {
	of     func(T) N
	spread spread
}

var errNoNumber = errors.New("variance or standard deviation: the function that returns the number is nil")

func (v *variance[T, N]) Err() error {
	if v.of == nil {
		return errNoNumber
	}
	return nil
}

func (*variance[T, N]) Init(acc *Moments) { *acc = Moments{} }

func (v *variance[T, N]) Add(acc *Moments, in T) error {
	acc.add(float64(v.of(in)))
	return nil
}

func (*variance[T, N]) Merge(acc, other *Moments) error {
	acc.merge(other)
	return nil
}

func (v *variance[T, N]) Result(acc *Moments) (float64, bool) { return v.spread.of(acc) }
func (*variance[T, N]) Skipped(acc *Moments) int64            { return acc.NaN }

// Kind omits the spread, so that a job may change it across a restore.
func (*variance[T, N]) Kind() string { return "variance" }

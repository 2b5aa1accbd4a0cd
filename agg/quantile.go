package agg

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/state/ddsketch"
)

// Quantile estimates the q-quantile, 0 <= q <= 1, of the numbers that of returns for the records:
// 0.5 is the median and 0.99 the 99th percentile. It interpolates between the two closest ranks.
// The result is exact for up to 32 numbers per slice and window. Above that, the value of each rank
// has a relative error of at most 0.01 (see Accuracy). NaN values are skipped and counted. There is
// no result if no other value was added.
//
// The accumulator is a sketch with logarithmic bins. By default it takes about one byte for every
// 2% between the smallest and the greatest magnitude, which is a few hundred bytes for a factor of
// 1,000, but 35 KB from 1 to infinity. It takes more once a bin counts more than 255 values. A magnitude
// below 1e-15 loses accuracy if a value of the same sign is more than 1e35 times as great.
//
// Prefer [QuantileOf], which takes numbers of any type.
func Quantile[T any](q float64, of func(T) float64, opts ...Option) Aggregator[T, []byte, float64] {
	return &quantile[T]{newQuantiles([]float64{q}, of, opts)}
}

// Quantiles is like Quantile, but estimates several quantiles from one sketch. The results are in
// the order of qs. Prefer [QuantilesOf], which takes numbers of any type.
func Quantiles[T any](qs []float64, of func(T) float64, opts ...Option) Aggregator[T, []byte, []float64] {
	a := newQuantiles(slices.Clone(qs), of, opts)
	return &a
}

func newQuantiles[T any](qs []float64, of func(T) float64, opts []Option) quantiles[T] {
	o := collect(0.01, opts)
	return quantiles[T]{of, qs, ddsketch.NewScale(o.accuracy), errors.Join(o.err, checkQuantiles(qs))}
}

// checkQuantiles returns an error for the first quantile that is not between 0 and 1.
func checkQuantiles(qs []float64) error {
	for _, q := range qs {
		if !(q >= 0 && q <= 1) { // This includes NaN.
			return fmt.Errorf("quantile %v: it must be between 0 and 1", q)
		}
	}
	return nil
}

type quantiles[T any] struct {
	of    func(T) float64
	qs    []float64
	scale ddsketch.Scale
	err   error
}

func (a *quantiles[T]) Err() error { return a.err }

func (*quantiles[T]) Init(acc *[]byte) { *acc = (*acc)[:0] }

func (a *quantiles[T]) Add(acc *[]byte, in T) error {
	b := *acc
	if !ddsketch.Valid(b) {
		return ddsketch.ErrInvalid
	}
	if v := a.of(in); v == v {
		*acc = a.scale.Add(b, v)
	} else {
		*acc = a.scale.Skip(b)
	}
	return nil
}

func (a *quantiles[T]) Merge(acc, other *[]byte) error {
	if !ddsketch.Valid(*acc) || !ddsketch.Valid(*other) {
		return ddsketch.ErrInvalid
	}
	*acc = a.scale.Merge(*acc, *other)
	return nil
}

func (a *quantiles[T]) Result(acc *[]byte) ([]float64, bool) {
	b := *acc
	n := ddsketch.Total(b)
	if n == 0 {
		return nil, false
	}
	out := make([]float64, len(a.qs))
	for i, q := range a.qs {
		out[i] = a.scale.Quantile(b, n, q)
	}
	return out, true
}

func (*quantiles[T]) Skipped(acc *[]byte) int64 { return ddsketch.Skipped(*acc) }

// Kind omits the quantiles, so that a job may change them across a restore.
func (a *quantiles[T]) Kind() string { return fmt.Sprintf("quantile(%v)", a.scale.Accuracy()) }

// quantile adapts quantiles to a single result.
type quantile[T any] struct{ quantiles[T] }

func (a *quantile[T]) Result(acc *[]byte) (float64, bool) {
	b := *acc
	n := ddsketch.Total(b)
	if n == 0 {
		return 0, false
	}
	return a.scale.Quantile(b, n, a.qs[0]), true
}

// QuantileOf is the recommended way to estimate a quantile; for several, use [QuantilesOf]. It is
// [Quantile] for numbers of any type, which it converts to float64. Each of the four
// quantile aggregators restores the accumulators of the others.
func QuantileOf[T any, N Number](q float64, of func(T) N, opts ...Option) Aggregator[T, []byte, float64] {
	a := newQuantilesOf([]float64{q}, of, opts)
	return &quantile[T]{a}
}

// QuantilesOf is Quantiles for numbers of any type, which it converts to float64.
func QuantilesOf[T any, N Number](qs []float64, of func(T) N, opts ...Option) Aggregator[T, []byte, []float64] {
	a := newQuantilesOf(slices.Clone(qs), of, opts)
	return &a
}

func newQuantilesOf[T any, N Number](qs []float64, of func(T) N, opts []Option) quantiles[T] {
	a := newQuantiles(qs, func(v T) float64 { return float64(of(v)) }, opts)
	if of == nil {
		a.err = errors.Join(a.err, errors.New("quantile: the function that returns the number is nil"))
	}
	return a
}

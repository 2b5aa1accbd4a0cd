package agg

import (
	"errors"
	"fmt"
	"math"
)

// Integer is any integer type.
type Integer interface {
	~int | ~int8 | ~int16 | ~int32 | ~int64 | ~uint | ~uint8 | ~uint16 | ~uint32 | ~uint64
}

// Float is any floating-point type.
type Float interface{ ~float32 | ~float64 }

// Number is any integer or floating-point type.
type Number interface{ Integer | Float }

// ErrOverflow indicates that a sum does not fit into an int64.
var ErrOverflow = errors.New("aggregate overflow")

// Count counts records.
func Count[T any]() Aggregator[T, int64, int64] { return count[T]{} }

type count[T any] struct{}

func (count[T]) Init(acc *int64) { *acc = 0 }

func (count[T]) Add(acc *int64, _ T) error {
	*acc++
	return nil
}

func (count[T]) Merge(acc, other *int64) error   { return addInt(acc, *other) }
func (count[T]) Result(acc *int64) (int64, bool) { return *acc, true }
func (count[T]) Kind() string                    { return "count" }

// Sum adds the integers that of returns for the records, in an int64 regardless of their type. If
// the sum overflows, the task fails with ErrOverflow. SumWrapping and SumFloat never fail.
func Sum[T any, N Integer](of func(T) N) Aggregator[T, int64, int64] { return sum[T, N]{of} }

type sum[T any, N Integer] struct{ of func(T) N }

func (sum[T, N]) Init(acc *int64) { *acc = 0 }

func (s sum[T, N]) Add(acc *int64, in T) error {
	n := s.of(in)
	v := int64(n)
	if v < 0 && n > 0 {
		return fmt.Errorf("%w: %d does not fit into an int64", ErrOverflow, n)
	}
	return addInt(acc, v)
}

func (sum[T, N]) Merge(acc, other *int64) error   { return addInt(acc, *other) }
func (sum[T, N]) Result(acc *int64) (int64, bool) { return *acc, true }
func (sum[T, N]) Kind() string                    { return "sum" }

func addInt(acc *int64, v int64) error {
	to := *acc + v
	if (to^*acc)&(to^v) < 0 { // The sum has the sign of neither term.
		return overflowError{*acc, v}
	}
	*acc = to
	return nil
}

// overflowError holds the terms of a sum. Unlike a call of fmt.Errorf, it lets addInt be inlined.
type overflowError struct{ a, b int64 }

func (e overflowError) Error() string {
	return fmt.Sprintf("%v: %d + %d does not fit into an int64", ErrOverflow, e.a, e.b)
}

func (overflowError) Unwrap() error { return ErrOverflow }

// SumWrapping adds up integers modulo 2^64, without an error on overflow.
func SumWrapping[T any, N Integer](of func(T) N) Aggregator[T, int64, int64] {
	return wrapping[T, N]{of}
}

type wrapping[T any, N Integer] struct{ of func(T) N }

func (wrapping[T, N]) Init(acc *int64) { *acc = 0 }

func (s wrapping[T, N]) Add(acc *int64, in T) error {
	*acc += int64(s.of(in))
	return nil
}

func (wrapping[T, N]) Merge(acc, other *int64) error {
	*acc += *other
	return nil
}

func (wrapping[T, N]) Result(acc *int64) (int64, bool) { return *acc, true }
func (wrapping[T, N]) Kind() string                    { return "sum-wrapping" }

// Mean is the accumulator of SumFloat and Avg.
type Mean struct {
	Sum float64
	// N counts the values in Sum, and NaN counts the skipped NaN values.
	N, NaN int64
}

func (m *Mean) add(v float64) {
	if math.IsNaN(v) {
		m.NaN++
		return
	}
	m.Sum += v
	m.N++
}

func (m *Mean) merge(o *Mean) {
	m.Sum += o.Sum
	m.N += o.N
	m.NaN += o.NaN
}

// SumFloat adds numbers in a float64. NaN values are skipped and counted. There is no result if no
// other value was added.
func SumFloat[T any, N Number](of func(T) N) Aggregator[T, Mean, float64] {
	return sumFloat[T, N]{mean[T, N]{of}}
}

// Avg computes the arithmetic mean. NaN values are skipped and counted. There is no result if no
// other value was added.
func Avg[T any, N Number](of func(T) N) Aggregator[T, Mean, float64] {
	return avg[T, N]{mean[T, N]{of}}
}

type mean[T any, N Number] struct{ of func(T) N }

func (mean[T, N]) Init(acc *Mean) { *acc = Mean{} }

func (s mean[T, N]) Add(acc *Mean, in T) error {
	acc.add(float64(s.of(in)))
	return nil
}

func (mean[T, N]) Merge(acc, other *Mean) error {
	acc.merge(other)
	return nil
}

func (mean[T, N]) Skipped(acc *Mean) int64 { return acc.NaN }

type sumFloat[T any, N Number] struct{ mean[T, N] }

func (sumFloat[T, N]) Result(acc *Mean) (float64, bool) { return acc.Sum, acc.N > 0 }
func (sumFloat[T, N]) Kind() string                     { return "sum-float" }

type avg[T any, N Number] struct{ mean[T, N] }

func (avg[T, N]) Result(acc *Mean) (float64, bool) { return acc.Sum / float64(acc.N), acc.N > 0 }
func (avg[T, N]) Kind() string                     { return "avg" }

// Extreme is the accumulator of Min and Max.
type Extreme[N Number] struct {
	Value N
	// Seen is true if Value is set. NaN counts the skipped NaN values.
	Seen bool
	NaN  int64
}

// Min finds the smallest number. NaN values are skipped and counted. There is no result if no other
// value was added.
func Min[T any, N Number](of func(T) N) Aggregator[T, Extreme[N], N] {
	return extreme[T, N]{of, false}
}

// Max finds the greatest number. It treats NaN values as Min does.
func Max[T any, N Number](of func(T) N) Aggregator[T, Extreme[N], N] {
	return extreme[T, N]{of, true}
}

type extreme[T any, N Number] struct {
	of  func(T) N
	max bool
}

func (extreme[T, N]) Init(acc *Extreme[N]) { *acc = Extreme[N]{} }

func (s extreme[T, N]) Add(acc *Extreme[N], in T) error {
	v := s.of(in)
	if v != v {
		acc.NaN++
		return nil
	}
	s.take(acc, v)
	return nil
}

func (s extreme[T, N]) take(acc *Extreme[N], v N) {
	if !acc.Seen || s.max && v > acc.Value || !s.max && v < acc.Value {
		acc.Value, acc.Seen = v, true
	}
}

func (s extreme[T, N]) Merge(acc, other *Extreme[N]) error {
	acc.NaN += other.NaN
	if other.Seen {
		s.take(acc, other.Value)
	}
	return nil
}

func (extreme[T, N]) Result(acc *Extreme[N]) (N, bool) { return acc.Value, acc.Seen }
func (extreme[T, N]) Skipped(acc *Extreme[N]) int64    { return acc.NaN }

func (s extreme[T, N]) Kind() string {
	if s.max {
		return "max"
	}
	return "min"
}

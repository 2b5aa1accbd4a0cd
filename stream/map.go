package stream

import (
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/operator/function"
)

// transform adds a stateless operator. given is false if the user's function is nil.
func transform(in declare.Input, kind string, given bool, opts []Option, op operator.Stateless) declare.Stream {
	c := begin("", kind, opts, in)
	c.Body = op
	if !given {
		c.Job.Failf(c.Site, "the function of the %s is nil", kind)
	}
	return c.Add()
}

// Map applies f to each record. The result keeps the record's event time. All subtasks share f, so
// it must be safe for concurrent use.
func Map[A, B any](s Stream[A], f func(A) B, opts ...Option) Stream[B] {
	return Stream[B](transform(s.input(), "map", f != nil, opts, function.Map(f)))
}

// TryMap is Map with a function that can fail. An error fails the attempt, unless FailuresTo diverts the
// record.
func TryMap[A, B any](s Stream[A], f func(A) (B, error), opts ...Option) Stream[B] {
	return Stream[B](transform(s.input(), "map", f != nil, opts, function.TryMap(f)))
}

// FlatMap turns each record into any number of records, which keep its event time. emit is valid
// only during the call of f.
func FlatMap[A, B any](s Stream[A], f func(v A, emit func(B)), opts ...Option) Stream[B] {
	return Stream[B](transform(s.input(), "flatmap", f != nil, opts, function.FlatMap(f)))
}

// TryFlatMap is FlatMap with a function that can fail. An error fails the attempt, unless FailuresTo
// diverts the record.
func TryFlatMap[A, B any](s Stream[A], f func(v A, emit func(B)) error, opts ...Option) Stream[B] {
	return Stream[B](transform(s.input(), "flatmap", f != nil, opts, function.TryFlatMap(f)))
}

// Filter passes on the records for which keep returns true.
func Filter[T any](s Stream[T], keep func(T) bool, opts ...Option) Stream[T] {
	return Stream[T](transform(s.input(), "filter", keep != nil, opts, function.Filter(keep)))
}

// TryFilter is Filter with a function that can fail. An error fails the attempt, unless FailuresTo
// diverts the record.
func TryFilter[T any](s Stream[T], keep func(T) (bool, error), opts ...Option) Stream[T] {
	try := func(v T, emit func(T)) (bool, error) {
		kept, err := keep(v)
		if kept && err == nil {
			emit(v)
		}
		return kept, err
	}
	return Stream[T](transform(s.input(), "filter", keep != nil, opts, function.Select(health.Filtered, try)))
}

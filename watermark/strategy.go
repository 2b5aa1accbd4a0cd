package watermark

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// Strategy assigns timestamps to records of type T and generates the watermarks of a source. The
// zero value keeps the source's timestamps and generates no watermarks. A Strategy is immutable:
// its methods return a modified copy. Invalid arguments are reported when the job is built.
type Strategy[T any] typed[T]

// typed has no exported field, so the engine can convert a Strategy although none of its content is public.
type typed[T any] splittime.Typed[T]

func strategyFor[T any](s *splittime.Strategy) Strategy[T] { return Strategy[T](splittime.For[T](s)) }

func (s Strategy[T]) untyped() *splittime.Strategy { return splittime.Of(splittime.Typed[T](s)) }

//go:noinline
func assignTimes[T any](assign func(T) time.Time) func(erased.Slice, []int64) {
	if assign == nil {
		return nil
	}
	return func(records erased.Slice, times []int64) {
		vals := erased.Values[T](records)
		times = times[:len(vals)]
		for i := range vals {
			times[i] = toMillis(assign(vals[i]))
		}
	}
}

// Monotonous returns a strategy for splits whose timestamps never decrease. The watermark is one
// millisecond behind the greatest timestamp. A smaller timestamp is tolerated, but its record may
// be late. See Bounded for assign.
func Monotonous[T any](assign func(T) time.Time) Strategy[T] {
	s := Bounded(0, assign)
	s.untyped().Name = "monotonous"
	return s
}

// Bounded returns a strategy for splits whose records are at most d out of order. The watermark is
// d plus one millisecond behind the greatest timestamp. d must be a whole number of milliseconds
// and not negative.
//
// assign returns the event time of a record, or the zero Time if the record has none. If assign is
// nil, records keep the timestamp that the source gave them.
func Bounded[T any](d time.Duration, assign func(T) time.Time) Strategy[T] {
	return strategyFor[T](newBounded(d, erased.Of[T](), assignTimes(assign), declaredName(assign)))
}

func newBounded(d time.Duration, records *erased.Type, assign func(erased.Slice, []int64), assignName string) *splittime.Strategy {
	bound, err := millis("out-of-orderness", d)
	return &splittime.Strategy{
		Name:           fmt.Sprintf("bounded(%v)", d),
		Assign:         assign,
		AssignName:     assignName,
		Generate:       func() splittime.Generator { return splittime.NewBounded(bound) },
		Records:        records,
		OutOfOrderness: d,
		Err:            err,
	}
}

// Custom returns a strategy that calls generator once per split to create the split's Generator.
// See Bounded for assign.
func Custom[T any](generator func() Generator[T], assign func(T) time.Time) Strategy[T] {
	s := &splittime.Strategy{
		Name:       "custom",
		Assign:     assignTimes(assign),
		AssignName: declaredName(assign),
		Generate:   generatorsOf(generator),
		Records:    erased.Of[T](),
	}
	if generator == nil {
		s.Err = errors.New("watermark.Custom: the generator function is nil")
	}
	return strategyFor[T](s)
}

// NoEventTime returns a strategy for an input that takes no part in event time, such as a stream of
// rules. The input never holds back the windows and timers of the other inputs, whether or not it
// has records. Its records keep the timestamps of the source. An operator with windows or
// event-time timers needs another input that has event time.
func NoEventTime[T any]() Strategy[T] { return strategyFor[T](splittime.NoEventTime()) }

// WithTimestamps replaces the timestamp assigner with a function that also receives the source's
// timestamp, or None if there is none. assign returns milliseconds since the epoch, or None for a
// record without event time.
//
//go:noinline
func (s Strategy[T]) WithTimestamps(assign func(v T, source int64) int64) Strategy[T] {
	c := *s.untyped()
	c.Assign, c.AssignName = nil, declaredName(assign)
	if assign != nil {
		c.Assign = func(records erased.Slice, times []int64) {
			vals := erased.Values[T](records)
			times = times[:len(vals)]
			for i := range vals {
				times[i] = assign(vals[i], times[i])
			}
		}
	}
	return strategyFor[T](&c)
}

// String describes the strategy and its options, as the graph command shows them.
func (s Strategy[T]) String() string { return s.untyped().String() }

func toMillis(t time.Time) int64 {
	if t.IsZero() {
		return None
	}
	return t.UnixMilli()
}

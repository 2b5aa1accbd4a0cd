package splittime

import (
	"cmp"
	"math"
	"time"

	"github.com/weirstream/weir/internal/gotype/erased"
)

// None and End are as in package watermark.
const (
	None int64 = math.MinInt64
	End  int64 = math.MaxInt64
)

// Strategy is a watermark.Strategy without the type of its records. It is not changed once it is in use.
type Strategy struct {
	// Name describes the constructor.
	Name string
	// Assign replaces the source timestamps of the records. It is nil if they keep them. AssignName is the declared
	// name of the user's function behind it.
	Assign     func(vals erased.Slice, times []int64)
	AssignName string
	// Generate creates the generator of a split. It is nil if the strategy makes no watermarks, and so is Records.
	Generate func() Generator
	Records  *erased.Type
	// OutOfOrderness is the argument of watermark.Bounded, or 0.
	OutOfOrderness time.Duration
	// Idle and WallLag are the arguments of Idle and FollowWallClock, or 0.
	Idle, WallLag int64
	// MaxAhead applies if LimitsAhead is true. Otherwise the default does.
	MaxAhead    int64
	LimitsAhead bool
	Alignment   Alignment
	// Excluded is true for NoEventTime.
	Excluded bool
	// Err is the first invalid argument or conflict of options.
	Err error
}

// Alignment holds the settings of watermark alignment, which limits how far a source may run ahead
// of other sources.
type Alignment struct {
	// Group is the name of the alignment group, or "" if alignment is off.
	Group string
	// Drift is how far a watermark may be ahead of the group's minimum, and Interval is the time
	// between two comparisons. Both are in milliseconds.
	Drift, Interval int64
	// UnalignedSplits accepts readers that cannot pause single splits.
	UnalignedSplits bool
}

// Typed is the underlying type of watermark.Strategy.
type Typed[T any] struct {
	// This field prevents a conversion to the strategy of another type of records.
	_ [0]*T
	// strategy is nil in the zero value.
	strategy *Strategy
}

// For returns s as a strategy for records of the type T.
func For[T any](s *Strategy) Typed[T] { return Typed[T]{strategy: s} }

// Of returns the strategy in t. It is never nil.
func Of[T any](t Typed[T]) *Strategy { return cmp.Or(t.strategy, &noStrategy) }

// noStrategy keeps the source's timestamps and makes no watermarks.
var noStrategy Strategy

// NoEventTime implements watermark.NoEventTime.
func NoEventTime() *Strategy { return &Strategy{Name: "no event time", Excluded: true} }

// TimestampsOnly returns the strategy without watermarks, idleness and alignment. Records keep their event times, and
// event time does not advance until the input ends. Batch mode reads sources this way.
func (s *Strategy) TimestampsOnly() *Strategy { return &Strategy{Assign: s.Assign, Err: s.Err} }

// Generates reports whether the strategy makes watermarks.
func (s *Strategy) Generates() bool { return s.Generate != nil }

// AssignAll replaces the source timestamps in times with the event times of vals.
func (s *Strategy) AssignAll(vals erased.Slice, times []int64) {
	if s.Assign != nil {
		s.Assign(vals, times)
	}
}

const (
	// defaultMaxAhead covers the differences between clocks that are set correctly. Records that are this far ahead can
	// shorten the out-of-orderness bound by as much.
	defaultMaxAhead = int64(time.Second / time.Millisecond)
	// unsetClock is the time before which the clock of a test harness, which begins in 1970, counts as never set.
	unsetClock = int64(365 * 24 * time.Hour / time.Millisecond)
)

// MaxAheadAt returns how far a record may be ahead at the given wall clock. Any real date is ahead of a clock that is not
// set, so the default does not apply then.
func MaxAheadAt(wall int64, option *int64) int64 {
	switch {
	case option != nil:
		return *option
	case wall < unsetClock:
		return math.MaxInt64
	}
	return defaultMaxAhead
}

func (s *Strategy) maxAheadAt(wall int64) int64 {
	if s.LimitsAhead {
		return s.MaxAhead
	}
	return MaxAheadAt(wall, nil)
}

// Limit returns the latest timestamp that may move the watermark at the given wall clock.
func (s *Strategy) Limit(wall int64) int64 { return after(wall, s.maxAheadAt(wall)) }

// after is t + d, at most the largest time; d is not negative.
func after(t, d int64) int64 {
	if t > math.MaxInt64-d {
		return math.MaxInt64
	}
	return t + d
}

package watermark

import (
	"time"

	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// Splits computes the watermark of one source subtask from the records of its splits. It is not
// safe for concurrent use.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
type Splits[T any] splitsFields

// splitsFields lets the engine convert a Splits to its tracker. It has no exported field.
type splitsFields = splittime.Tracker

func (s *Splits[T]) tracker() *splittime.Tracker { return (*splittime.Tracker)(s) }

// NewSplits returns the tracker of a source subtask that has no split yet.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func NewSplits[T any](s Strategy[T]) *Splits[T] { return (*Splits[T])(s.config.orZero().newTracker()) }

func (c *config) newTracker() *splittime.Tracker {
	return splittime.NewTracker(splittime.Strategy{
		Identity: c.identity(), Generate: c.generate, Records: c.records, Idle: c.idle, WallLag: c.wallLag,
		MaxAhead: c.maxAhead, LimitsAhead: c.limited,
	})
}

// Step is the result of OnBatch.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
type Step struct {
	// Taken is the number of records consumed. The caller emits them and then passes the remaining
	// records to OnBatch again.
	Taken int
	// Active is true if the output was idle. The caller must forward the active status before it
	// emits the records.
	Active bool
	// Forward is true if the caller must call Advance right after it has emitted the consumed
	// records, and forward the change before anything else.
	Forward bool
}

// Add registers a split, which holds back the output until its first record arrives.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (s *Splits[T]) Add(id string) { s.tracker().Add(id) }

// Unassigned records that no split is available for the subtask at present.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (s *Splits[T]) Unassigned() { s.tracker().Unassigned() }

// Waiting returns how long the subtask has held back the output without having a split, as counted by Tick.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (s *Splits[T]) Waiting() time.Duration { return s.tracker().Waiting() }

// Len returns the number of splits.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (s *Splits[T]) Len() int { return s.tracker().Len() }

// Release removes a split that is finished or was handed back.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (s *Splits[T]) Release(id string) { s.tracker().Release(id) }

// Pause stops the idle clock of a split that is deliberately not being read.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (s *Splits[T]) Pause(id string) { s.tracker().Pause(id) }

// Resume ends a Pause.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (s *Splits[T]) Resume(id string) { s.tracker().Resume(id) }

// OnBatch receives records of a split, with their event times, before they are emitted.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (s *Splits[T]) OnBatch(id string, vals []T, times []int64, wall int64) Step {
	return Step(s.tracker().OnBatch(id, erased.SliceOf(vals), times, wall))
}

// Ahead returns the number of records so far that were ahead by more than MaxAhead.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (s *Splits[T]) Ahead() int64 { return s.tracker().Ahead() }

// Advance computes the output from the splits' generators and idle clocks, and returns the change to forward.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (s *Splits[T]) Advance() Change { return Change(s.tracker().Advance()) }

// Watermark returns the output of the last Advance, or None before the first.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (s *Splits[T]) Watermark() int64 { return s.tracker().Watermark() }

// Idle reports whether the output is idle, that is, whether every split has been quiet for the idle timeout.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (s *Splits[T]) Idle() bool { return s.tracker().Idle() }

// Confirm sets the function that Tick calls to learn whether a split has nothing to read.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (s *Splits[T]) Confirm(caughtUp func(split string) (at time.Time, ok bool)) {
	s.tracker().Confirm(caughtUp)
}

// Tick advances the idle clocks to now, in milliseconds of a monotonic clock.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (s *Splits[T]) Tick(now int64, running bool) { s.tracker().Tick(now, running) }

// FollowWallClock raises the watermarks of quiet splits if a wall-clock lag is configured.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (s *Splits[T]) FollowWallClock(wall int64) { s.tracker().FollowWallClock(wall) }

// Slowest returns the active split with the lowest watermark, as of the last Advance.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (s *Splits[T]) Slowest() (id string, watermark int64, ok bool) { return s.tracker().Slowest() }

// Align calls change with the ids of the splits that have moved ahead of limit and of the splits that are no
// longer ahead.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (s *Splits[T]) Align(limit int64, change func(pause, resume []string) error) error {
	return s.tracker().Align(limit, change)
}

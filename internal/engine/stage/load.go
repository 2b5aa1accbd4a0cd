package stage

import (
	"sync/atomic"
	"time"
)

// Load records how a subtask has spent its time since it started, in nanoseconds.
type Load struct {
	// These times omit the current wait or step; see Times.
	Busy, Idle, BackPressured atomic.Int64
	// Waiting is true while the task sleeps until it has input or room for output.
	Waiting atomic.Bool
	// Operator is the position in the chain of the operator that the task is running.
	Operator atomic.Int32
	// BarrierMax is the longest time spent in handling one barrier.
	BarrierMax atomic.Int64
	// Gaps holds the intervals between the beginnings of consecutive steps with no wait between
	// them.
	Gaps Histogram

	// The time after since, in nanoseconds since the epoch, belongs to the counter current, which is
	// nil unless the task runs.
	since   atomic.Int64
	current atomic.Pointer[atomic.Int64]
}

// begin notes that the time after now belongs to counter, or to none if it is nil.
func (l *Load) begin(counter *atomic.Int64, now time.Time) {
	l.since.Store(now.UnixNano())
	l.current.Store(counter)
}

// Times returns the times including the current wait or step, which may never end. While the task
// changes its state, the result can be wrong by the length of that wait or step.
func (l *Load) Times(now time.Time) (busy, idle, backPressured time.Duration) {
	read := func(counter *atomic.Int64) time.Duration {
		n := counter.Load()
		if l.current.Load() == counter {
			n += max(now.UnixNano()-l.since.Load(), 0)
		}
		return time.Duration(n)
	}
	return read(&l.Busy), read(&l.Idle), read(&l.BackPressured)
}

// Working reports whether the task is busy at this moment.
func (l *Load) Working() bool { return l.current.Load() == &l.Busy }

// counter returns the counter for a wait after the outcome o. The calls of an Asynchronous operator
// are its task's work, so the wait for them counts as busy.
func (l *Load) counter(o outcome) *atomic.Int64 {
	switch o {
	case pending:
		return &l.Busy
	case full:
		return &l.BackPressured
	default:
		return &l.Idle
	}
}

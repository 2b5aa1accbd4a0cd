package stage

import (
	"sync/atomic"
	"time"
)

// Utilization records how a subtask has spent its time since it started, in nanoseconds.
type Utilization struct {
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
	// intake is that of the running task, or nil.
	intake atomic.Pointer[Intake]
	_      Padding
}

// begin notes that the time after now belongs to counter, or to none if it is nil.
func (u *Utilization) begin(counter *atomic.Int64, now time.Time) {
	u.since.Store(now.UnixNano())
	u.current.Store(counter)
}

// Times returns the times including the current wait or step, which may never end. While the task
// changes its state, the result can be wrong by the length of that wait or step.
func (u *Utilization) Times(now time.Time) (busy, idle, backPressured time.Duration) {
	read := func(counter *atomic.Int64) time.Duration {
		n := counter.Load()
		if u.current.Load() == counter {
			n += max(now.UnixNano()-u.since.Load(), 0)
		}
		return time.Duration(n)
	}
	return read(&u.Busy), read(&u.Idle), read(&u.BackPressured)
}

// Queued returns the number of records in the queues into the task. It is 0 if the host does not count them.
func (u *Utilization) Queued() int64 {
	if in := u.intake.Load(); in != nil {
		return in.queued.Load()
	}
	return 0
}

// Working reports whether the task is busy at this moment.
func (u *Utilization) Working() bool { return u.current.Load() == &u.Busy }

// counter returns the counter for a wait after the outcome o. The calls of an Asynchronous operator
// are its task's work, so the wait for them counts as busy.
func (u *Utilization) counter(o outcome) *atomic.Int64 {
	switch o {
	case pending:
		return &u.Busy
	case full:
		return &u.BackPressured
	default:
		return &u.Idle
	}
}

package endpoint

import (
	"time"

	"github.com/weirstream/weir/internal/eventtime/splittime"
)

// A scheduled run knows that an assigner's backlog is unread until its end has arrived. A subtask without records is
// then not quiet just because a source is slow to start or a call takes long. It is quiet if records flow past it, to
// other subtasks or into other branches. Otherwise a backlog with one key would keep all its windows open.

// backlogWait measures the time for which a subtask has waited for its backlog while no records flowed.
type backlogWait struct {
	// withheld is that time. The timeouts of the strategy do not count it.
	withheld time.Duration
	// now and batches are the arguments of the last call of add. flowedAt is the time at which batches last changed.
	now, flowedAt time.Duration
	batches       int64
}

// add takes the time on the subtask's pollClock, and the number of batches that have flowed so far. timeout is that of
// Idle or FollowWallClock.
func (w *backlogWait) add(now time.Duration, batches int64, timeout time.Duration) {
	w.withheld += now - w.now
	w.now = now
	if batches == w.batches {
		return
	}
	if w.batches > 0 { // The wait for the first batch is a slow start.
		// No single gap between two batches is enough for the timeout, because it may be one slow call.
		w.withheld -= min(now-w.flowedAt, (timeout+time.Millisecond)/2)
	}
	w.batches, w.flowedAt = batches, now
}

// awaitsBacklog reports whether the subtask is in a scheduled run, and has not received all its backlog.
func (o *assignerOp) awaitsBacklog() bool {
	return o.Context.ScheduledRun && !o.Context.BacklogReceived()
}

// withholdWait extends the backlogWait to a time on the pollClock, if the subtask has waited since the last call.
func (o *assignerOp) withholdWait(now time.Duration) {
	if !o.waiting {
		return
	}
	o.waiting = o.awaitsBacklog()
	timeout := time.Duration(o.whole.QuietTimeout()) * time.Millisecond
	o.wait.add(now, o.Context.TimeOrigin().Flow.Batches(), timeout)
}

// followClock applies FollowWallClock, and reports whether the subtask must be idle instead.
//
// A watermark at the clock cannot be taken back, and would make the rest of the backlog late. Until the end of the
// backlog, a quiet subtask therefore only stops holding back the others. After that end the clock still trails by the
// time of the wait, because the backlog does not include the records that were written meanwhile.
func (o *assignerOp) followClock() (idle bool) {
	if o.awaitsBacklog() {
		return o.strategy.WallLag > 0 && o.whole.IsQuiet(inputSplit)
	}
	wall := o.Context.Now() - o.wait.withheld.Milliseconds()
	o.splits.FollowWallClock(wall)
	o.whole.FollowWallClock(wall)
	return false
}

// resumeQuietTime continues the subtask's quiet time from the previous run. The end of the backlog confirms that the
// subtask has had no records since.
func (o *assignerOp) resumeQuietTime(stored []splittime.Split) {
	c := o.Context
	if !c.ScheduledRun || len(stored) != c.Parallelism {
		return
	}
	since := stored[c.Subtask].QuietSince
	if since == 0 { // The snapshot is that of a continuous job.
		return
	}
	o.whole.Restore(splittime.Split{ID: inputSplit, Watermark: o.resumed, QuietSince: since})
	o.whole.Confirm(func(string) (time.Time, bool) {
		// After a record, the quiet time has begun within this run, and needs no confirmation.
		return time.Now().Add(-o.wait.withheld), c.BacklogReceived() && o.awaitsFirst
	})
}

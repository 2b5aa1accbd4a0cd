package stage

import (
	"slices"
	"time"

	"github.com/weirstream/weir/internal/health"
)

// This file applies the decisions of the loadTracker about the backlog.
//
// In a scheduled run every task passes BacklogEnd on, after the watermarks, timers and asynchronous results that the
// backlog causes. The host stops the job when all tasks have done so.

// BacklogReceived reports whether the first operator of the stage has received the backlog of all its inputs. It is
// valid in a scheduled run.
func (c *Context) BacklogReceived() bool { return c.task.ends.backlog.phase() != outstanding }

// endSourceBacklog notes that the source has emitted its backlog.
func (t *Task) endSourceBacklog() {
	if backlog := &t.ends.backlog; backlog.owed() && !backlog.due() {
		backlog.advance(arrived)
		t.backlogArrived()
	}
}

// backlogArrived is called once, when the end of the backlog becomes due.
func (t *Task) backlogArrived() {
	t.backlogArrivedAt = t.Now()
	if t.assigner != nil && t.ScheduledRun {
		// The timeouts of an assigner count differently after its backlog, so passBacklogEnd must ask it once more.
		t.assigner.changed = true
	}
}

// passBacklogEnd takes a step towards passing on the end of the backlog, and reports whether it has taken one.
func (t *Task) passBacklogEnd(now time.Time) (did bool, err error) {
	if !t.ends.mayEndBacklog() || t.advancing || t.outputClosed() {
		return false, nil
	}
	if !t.ends.backlog.due() {
		// A task with inputs learns of the end from receiveEnd. A source must be asked, once it has emitted all that it
		// has read.
		if t.source == nil || t.source.Pending() || !t.source.BacklogRead() {
			return false, nil
		}
		t.endSourceBacklog()
		if t.endsBacklogLast() {
			// The last watermark of the backlog must precede its end, or the run would stop with windows open. It may
			// begin an advance, so the end waits for a later step.
			return true, t.sourceWatermark(now)
		}
	}
	// If End follows the results anyway, it implies the end of the backlog; see sendEnd.
	resultsComeFirst := t.ends.backlogIsAwaited() && t.awaitsResults()
	if resultsComeFirst || t.endsAfterResults() {
		return false, nil
	}
	if t.endsBacklogLast() && t.assignsWatermarks() && t.assigner.changed {
		return true, t.assignWatermark(now)
	}
	// The run owes the timers and retries that were due when the backlog arrived. Later ones do not count, or a periodic
	// timer could keep the run from ending.
	if t.endsBacklogLast() && t.hasWorkDueAt(t.backlogArrivedAt) {
		return false, nil
	}
	if err := t.each(Operator.Flush); err != nil {
		return false, err
	}
	t.control(t.backlogEnd())
	t.backlogForwarded()
	return true, nil
}

// hasWorkDueAt reports whether a processing-time timer or a retry is due at the wall clock.
func (t *Task) hasWorkDueAt(wall int64) bool { return t.hasTimerAt(wall) || t.hasRetriesDue(wall) }

// hasTimerAt reports whether a processing-time timer is due at the wall clock.
func (t *Task) hasTimerAt(wall int64) bool {
	return slices.ContainsFunc(t.Operators, func(op Operator) bool {
		at, ok := op.NextProcessingTime()
		return ok && at <= wall
	})
}

func (t *Task) backlogForwarded() {
	t.ends.backlog.advance(forwarded)
	for _, f := range t.catchUp.afterBacklog {
		f()
	}
	if t.ScheduledRun {
		t.warnOfQuietInput()
		t.OnCaughtUp()
	}
}

// warnOfQuietInput is called at the end of a scheduled run, which succeeds even if it has closed no window.
func (t *Task) warnOfQuietInput() {
	if origin := t.combiner.QuietHolder(); origin != "" {
		health.WarnOnce(t.Contexts[0].Context, "an input without records in this run holds back event time, so results "+
			"are left to a later run: "+origin+" is idle, but a join or stream.AssignEventTime on its path may still give "+
			"older results; set execution.overtake-quiet-inputs=true to publish now, which makes such results late")
	}
}

// sendEnd ends all outputs.
func (t *Task) sendEnd() {
	if t.ends.backlog.due() { // End implies it.
		t.backlogForwarded()
	}
	for _, kind := range t.ends.lastElements() {
		t.control(Element{Kind: kind})
	}
}

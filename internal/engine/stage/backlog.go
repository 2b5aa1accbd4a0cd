package stage

import (
	"slices"
	"time"

	"github.com/weirstream/weir/internal/engine/graph"
)

// The backlog of a start is what the sources hold at that start. Its end travels as the end of the initial load does, but
// as the element CaughtUp, and no snapshot stores it. At the first start the two ends are the same. After a restore,
// Loaded comes at once, so that only the operators that ask for it wait for the backlog.
//
// In a scheduled run every task passes CaughtUp on, after the watermarks, timers and asynchronous results that the
// backlog causes. The host stops the job when all tasks have done so.

// backlog is a task's progress through the backlog of this start.
type backlog struct {
	// delivered is true for each input that has caught up.
	delivered []bool
	// complete is true once the source or all inputs have caught up. passed is true once the chain has.
	complete, passed bool
	// completedAt is the wall clock in ms when complete was set.
	completedAt int64
}

// InputCaughtUp reports whether the first operator of the stage has received the backlog of all its inputs.
func (c *Context) InputCaughtUp() bool { return c.task.backlog.complete }

// owesCaughtUp reports whether the task has yet to pass on the end of the backlog.
func (t *Task) owesCaughtUp() bool {
	return !t.backlog.passed && t.Contexts[0].Backlog != graph.LoadIgnored
}

// backlogIsAwaited reports whether an operator or the end of the run waits for the backlog. Otherwise CaughtUp serves only
// a warning, for which no asynchronous call is awaited.
func (t *Task) backlogIsAwaited() bool {
	return t.Contexts[0].ScheduledRun || t.Contexts[0].Backlog == graph.LoadAwaited
}

// inputCaughtUp notes that an input has delivered its backlog.
func (t *Task) inputCaughtUp(input int) {
	t.backlog.delivered[input] = true
	if !slices.Contains(t.backlog.delivered, false) {
		t.completeBacklog()
	}
	if t.secondDelivered(t.backlog.delivered) {
		t.resumeFirstInput()
		t.initial.second = graph.LoadIgnored
	}
}

func (t *Task) completeBacklog() {
	if t.owesCaughtUp() && !t.backlog.complete {
		t.backlog.complete, t.backlog.completedAt = true, t.Now()
		if t.assigner != nil && t.Contexts[0].ScheduledRun {
			t.assigner.changed = true
		}
	}
}

// passCaughtUp takes a step towards passing on the end of the backlog, and reports whether it has taken one.
func (t *Task) passCaughtUp(now time.Time) (did bool, err error) {
	if !t.owesCaughtUp() || t.loading() || t.advancing || t.outputClosed() {
		return false, nil
	}
	scheduled := t.Contexts[0].ScheduledRun
	if t.source != nil && !t.backlog.complete && !t.source.Pending() && t.source.CaughtUp() {
		t.completeBacklog()
		if scheduled {
			return true, t.sourceWatermark(now)
		}
	}
	if !t.backlog.complete || t.backlogIsAwaited() && t.awaitsResults() || t.async != nil && t.async.ended {
		return false, nil
	}
	if scheduled && t.assignsWatermarks() && t.assigner.changed {
		return true, t.assignWatermark(now)
	}
	if scheduled && t.hasTimerAt(t.backlog.completedAt) {
		return false, nil
	}
	if err := t.each(Operator.Flush); err != nil {
		return false, err
	}
	for _, w := range t.Outputs {
		w.Control(Element{Kind: CaughtUp})
	}
	t.reportCaughtUp()
	return true, nil
}

// hasTimerAt reports whether a processing-time timer is due at the wall clock.
func (t *Task) hasTimerAt(wall int64) bool {
	return slices.ContainsFunc(t.Operators, func(op Operator) bool {
		at, ok := op.NextProcessingTime()
		return ok && at <= wall
	})
}

func (t *Task) reportCaughtUp() {
	t.backlog.passed = true
	if t.Contexts[0].ScheduledRun {
		t.OnCaughtUp()
	}
}

// sendEnd sends End, after Drained if End must not imply the end of the load or of the backlog.
func (t *Task) sendEnd() {
	if t.owesCaughtUp() && t.backlog.complete {
		t.reportCaughtUp()
	}
	for _, w := range t.Outputs {
		if t.owesCaughtUp() && t.initial.complete {
			w.Control(Element{Kind: Loaded}) // It may be a repetition, which has no effect.
		}
		if t.owesLoaded() || t.owesCaughtUp() {
			w.Control(Element{Kind: Drained})
		}
		w.Control(Element{Kind: End})
	}
}

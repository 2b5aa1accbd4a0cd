package endpoint

import (
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/watermark"
)

// recordWait is the wait of an assigner's subtask for its first record after a pause of its input. Later operators wait
// with it, so that no record is late when the input resumes. With fewer keys than subtasks, that record never comes.
type recordWait struct {
	// timeout is the result of waitAfterPause.
	timeout int64
	// pending is true from a pause of the input until the next record.
	pending bool
	// paused is true if the input was idle at the last tick.
	paused bool
	// waited is the length of the wait so far, and ticked is the time of the last tick. Both are in milliseconds.
	waited, ticked int64
}

// waitAfterPause returns the timeout of a recordWait in milliseconds, or 0 if it has none. That is the longest Idle
// timeout before the assigner n, unless its own strategy has a timeout.
//
// Windows and timers before the assigner rule out a timeout. Behind hourly windows, the first record comes up to an
// hour after the input has resumed, and a timeout of a minute would make it late.
func waitAfterPause(n *graph.Node, ownTimeout bool) (timeout int64) {
	if ownTimeout {
		return 0
	}
	for _, before := range n.Upstream() {
		if before.EventTime == graph.UsesEventTime || before.Windows != nil || before.SetsTimers {
			return 0
		}
		timeout = max(timeout, before.IdleTimeout)
	}
	return timeout
}

// tick advances the wait to now. As with Idle, time counts only while the task is free to read.
func (w *recordWait) tick(now int64, inputIdle, reading bool) {
	switch {
	case inputIdle:
		w.pending = true
		w.waited = 0
	case w.pending && !w.paused && reading:
		w.waited += now - w.ticked
	}
	w.paused = inputIdle
	w.ticked = now
}

func (w *recordWait) expired() bool { return w.pending && w.timeout > 0 && w.waited >= w.timeout }

// stopWaiting lets event time move on although the subtask has had no record since the pause. It does not make the
// subtask idle, because a later operator that counts the subtask must keep doing so.
//
// If the old and the new times are comparable, the subtask follows its input, and its next record is on time: with a
// bound of 5 minutes and an input at 12:00, it has the watermark 11:55. Otherwise it reports that it sleeps.
func (o *assignerOp) stopWaiting(input int64) {
	switch {
	case !o.Context.TimeOrigin().MeetsInputTime:
		o.Context.SetAsleep(true)
	case input != watermark.None && input != watermark.End:
		delay := max(o.lag.delay, o.strategy.OutOfOrderness().Milliseconds())
		o.splits.Restore(splittime.Split{ID: inputSplit, Watermark: max(input, watermark.None+delay) - delay})
	}
}

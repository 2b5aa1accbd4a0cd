package endpoint

import (
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/frontier"
	"github.com/weirstream/weir/internal/eventtime/splittime"
)

// This file has the event time of sources and assigners in a scheduled run.

// saveSplitTimes returns the event time for a snapshot. Only a scheduled run stores the quiet times.
func saveSplitTimes(c *stage.Context, splits *splittime.Tracker) splittime.Saved {
	if c.ScheduledRun {
		return splits.SaveQuiet(c.Now())
	}
	return splits.Save()
}

// checkTimeCaughtUp sets o.timeCaughtUp once the next watermark is the one that a continuous job would have after the
// backlog. It follows the report of the subtask's event time to the frontier.
func (o *sourceOp) checkTimeCaughtUp() {
	if !o.Context.ScheduledRun || o.timeCaughtUp || o.load.behind || len(o.restored.claimed) > 0 {
		return
	}
	o.EnterUserCode() // the reader's CaughtUp
	o.timeCaughtUp = !o.splits.AwaitsConfirmation()
	o.LeaveUserCode()
	f := o.Context.Frontier.(*frontier.Frontier) // A scheduled run has one process, and so no replicas of the frontier.
	if o.timeCaughtUp && (o.strategy.Generates() || f.Followed()) {
		o.timeCaughtUp = f.BacklogRead(o.Context.Subtask) && !o.shared.handsOver()
	}
}

// alignedTime returns the event time with which the subtask's splits take part in watermark alignment.
//
// In a scheduled run only the splits with a backlog count. If one topic ends at 10:00 and another at 12:00, the second
// would otherwise stay paused at 10:00, and the run would never end.
func (o *sourceOp) alignedTime() (wm int64, idle bool) {
	wm, idle = o.splits.Watermark(), o.splits.Idle()
	if !o.Context.ScheduledRun || o.align.member == nil {
		return wm, idle
	}
	if !o.load.behind {
		return wm, true
	}
	o.EnterUserCode() // the reader's CaughtUp
	slowest, ok := o.splits.SlowestWithBacklog()
	o.LeaveUserCode()
	if ok {
		wm = max(wm, slowest)
	}
	return wm, idle
}

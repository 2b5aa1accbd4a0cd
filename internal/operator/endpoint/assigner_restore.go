package endpoint

import (
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/inputtime"
	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/watermark"
)

func (o *assignerOp) Snapshot(*stage.Barrier) (stage.Part, error) {
	if !o.strategy.Generates() {
		return stage.Part{}, nil
	}
	o.EnterUserCode() // the watermark generator
	wm := o.advance()
	saved, apart := saveSplitTimes(o.Context, o.whole), saveSplitTimes(o.Context, o.splits.Tracker)
	o.LeaveUserCode()
	own := splittime.Split{ID: inputSplit, Watermark: wm, Idle: o.idle}
	for _, t := range saved.Splits {
		own.QuietSince = t.QuietSince
	}
	if !o.Context.TracksSplits() && len(apart.Splits) > 0 {
		own.Ahead = apart.Splits[0].Ahead
	}
	saved.Ahead = apart.Ahead
	saved.Splits = notAhead([]splittime.Split{own}, o.latestRestorable())
	saved.InputSplits = notAhead(o.splits.save(apart.Splits), o.latestRestorable())
	// While files are queued, those that have ended are ahead of the subtask's watermark.
	if finished := o.splits.Finished(); finished > wm && finished <= o.latestRestorable() {
		saved.Finished = &splittime.Finished{Watermark: finished}
	}
	o.lag.save(&saved)
	if o.highest > own.Watermark {
		saved.Highest = new(o.highest)
	}
	return stage.Part{Unkeyed: snapshot.Unkeyed{EventTime: &saved}}, nil
}

// latestRestorable returns the highest watermark that survives a restore. The clock of a harness begins in 1970, so it
// sets no limit.
func (o *assignerOp) latestRestorable() int64 {
	if o.Context.Stepped {
		return watermark.End
	}
	return latestWatermark(o.Context, o.splits.Tracker)
}

// restore gives the subtask the watermark that the consumers derive from all stored subtasks. Its own may no
// longer hold, because a restore can distribute splits and keys differently even at the same parallelism.
func (o *assignerOp) restore(from *stage.Restore) {
	o.resumed, o.awaitsFirst = watermark.None, true
	strategy := o.strategy.Identity()
	var stored []splittime.Split
	highest := watermark.None
	for i := range from.Source.Subtasks {
		s := &from.Source.Subtasks[i]
		if s.Ended {
			continue
		}
		if o.lost = whyDiscarded(from, s, strategy); o.lost != "" {
			return
		}
		times := notAhead(s.EventTime.Splits, o.latestRestorable())
		if len(times) == 0 {
			o.lost = "a watermark was ahead of the clock"
			return
		}
		stored = append(stored, times...)
		o.lag.restore(s.EventTime)
		highest = max(highest, times[0].Watermark)
		if earlier := s.EventTime.Highest; earlier != nil && *earlier <= o.latestRestorable() {
			highest = max(highest, *earlier)
		}
	}
	o.resumed = splittime.Combine(stored)
	o.behind = newBehindCheck(o.resumed)
	o.whole.Restore(splittime.Split{ID: inputSplit, Watermark: o.resumed})
	o.restoreSplits(from.Source.Subtasks, splittime.CombineAhead(stored))
	o.resumeQuietTime(stored)
	// The subtask that was furthest would hold back other inputs while it is idle. It is not known which that is now.
	if highest > o.resumed {
		o.highest = highest
		o.Context.Notify(inputtime.Stored, highest)
	}
}

// restoreSplits takes the splits of the stored subtasks, whose event time must be valid. ahead applies if the whole
// input is one split.
func (o *assignerOp) restoreSplits(stored []snapshot.Subtask, ahead *splittime.Ahead) {
	c := o.Context
	if !c.TracksSplits() {
		o.splits.Restore(splittime.Split{ID: inputSplit, Watermark: o.resumed, Ahead: ahead})
		return
	}
	for i, s := range stored {
		if s.EventTime == nil { // The subtask has ended.
			continue
		}
		o.splits.restore(notAhead(s.EventTime.InputSplits, o.latestRestorable()))
		if i%c.Parallelism == c.Subtask {
			o.splits.RestoreFinishedAhead(s.EventTime.Ahead)
		}
		if f := s.EventTime.Finished; f != nil && i%c.Parallelism == c.Subtask && f.Watermark <= o.latestRestorable() {
			o.splits.RestoreFinished(f.Watermark)
		}
	}
}

// checkRestoredTime compares a batch with the restored watermark, before the batch is emitted.
func (o *assignerOp) checkRestoredTime(times []int64) {
	if o.awaitsFirst && o.resumed == watermark.None {
		o.Context.WithdrawRestoredTime()
	}
	o.awaitsFirst = false
	o.behind.observe(o.Context, times)
}

// warnIfStanding is that method of a source.
func (o *assignerOp) warnIfStanding() {
	if o.lost == "" || o.clock.polled < standsAfter {
		return
	}
	mustMove := o.Context.FeedsEventTime && !o.idle && !o.splits.HasAhead()
	if mustMove && max(o.splits.reached, o.whole.Watermark()) == watermark.None {
		o.Context.Logger.Warn("event time stands still after the restore, because " + o.lost + ": windows, joins and event timers wait " +
			"for the next record of this subtask; with Idle in the watermark strategy, a record of any subtask is enough")
	}
	o.lost = ""
}

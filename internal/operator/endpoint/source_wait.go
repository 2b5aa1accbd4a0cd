package endpoint

import (
	"time"

	"github.com/weirstream/weir/internal/eventtime/frontier"
	"github.com/weirstream/weir/internal/eventtime/inputtime"
	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/watermark"
)

// withoutSplits is the event time of a source subtask while it has no splits; see frontier.Wait.
type withoutSplits struct {
	wait frontier.Wait
	// floor is the end of the previous source of a hybrid source. It applies if switched is true.
	floor    int64
	switched bool
	// quietSince is the wall clock in ms since which the subtask has waited for input, or 0.
	quietSince int64
	// leftOutSince is when the subtask has first seen that others have their assignment, or zero.
	leftOutSince time.Time
	// relievedAt is when the subtask has first seen frontier.Progress.Relieved, or zero; see yields.
	relievedAt time.Time
	// yielded is true if the subtask is idle although it waits.
	yielded bool
	// wasIdle is true from a restore as an idle subtask until the first split.
	wasIdle bool
}

// leftOutAfter ends the wait for an assignment that other subtasks have received. An enumerator with 2 splits for 4
// readers should send the other two an empty assignment, but within a hybrid source it need not.
const leftOutAfter = 2 * time.Second

// unassigned handles an assignment without splits.
func (o *sourceOp) unassigned(wait frontier.Wait) {
	w := &o.shared.withoutSplits
	if o.splits.Len() > 0 {
		return
	}
	o.splits.Unassigned()
	w.wait = wait
	if wait != frontier.ForInput {
		return
	}
	now := o.Context.Now()
	if w.quietSince == 0 {
		w.quietSince = now
	}
	if timeout := o.splits.Strategy().Idle; timeout > 0 && now-w.quietSince >= timeout {
		w.wait = frontier.NotWaiting
	}
}

// awaitAssignment handles the switch of a hybrid source.
func (o *sourceOp) awaitAssignment() {
	o.endWait()
	w := &o.shared.withoutSplits
	w.floor = max(w.floor, o.splits.Finished())
	w.switched = true
	if o.splits.Len() == 0 {
		w.wait = frontier.ForAssignment
		o.splits.AwaitSplits()
	}
}

// endWait is called before the subtask holds back event time again.
func (o *sourceOp) endWait() {
	w := &o.shared.withoutSplits
	if w.yielded && w.wait != frontier.NotWaiting {
		o.active()
		o.Context.Notify(inputtime.Resumed, 0)
	}
	if w.wasIdle {
		o.Context.Notify(inputtime.SplitWoke, o.splits.Finished())
	}
	*w = withoutSplits{floor: w.floor, switched: w.switched}
}

// shareQuietTime starts the idle timeout of a wait for input again when another subtask has read. The timeout is that of
// the whole source, although a file reaches only one subtask.
func (s *sharedTime) shareQuietTime(splits *splittime.Tracker) {
	if s.quietSince == 0 || splits.Strategy().Idle == 0 || splits.Len() > 0 || !splits.Idle() {
		return
	}
	before := s.reached
	s.reached = s.ctx.Frontier.Progress(s.ctx.Subtask).Reached
	if s.reached > before && before != watermark.None { // The first value may come from a restore.
		s.quietSince = s.ctx.Now()
		s.wait = frontier.ForInput
	}
}

// follow returns the event time of a subtask that may be waiting. wm and idle are those of the source.
func (s *sharedTime) follow(splits *splittime.Tracker, wm int64, idle bool) (int64, bool) {
	feedsAssigner := s.ctx.TimeOrigin().FeedsAssigner
	if s.wait == frontier.NotWaiting && !s.switched && !feedsAssigner {
		return wm, idle
	}
	p := s.ctx.Frontier.Progress(s.ctx.Subtask)
	if s.switched {
		s.floor = max(s.floor, p.Floor)
		wm = max(wm, s.floor)
	}
	switch s.wait {
	case frontier.NotWaiting:
		// The assigner of a subtask without records would hold back those of the subtasks that read.
		isSpare := feedsAssigner && splits.Idle() && p.Relieved
		return wm, idle || isSpare
	case frontier.ForAssignment:
		s.giveUpIfLeftOut(splits, p)
		return wm, idle
	}
	yields := s.yields(p)
	s.yielded = s.yielded || yields
	// The remaining splits of a source can also be idle. The switch is then not imminent.
	remainderIsIdle := s.wait == frontier.ForSwitch && p.Assigned && p.Quiet && idle
	return wm, yields || remainderIsIdle
}

// yields reports whether a waiting subtask must be idle. An assigner ignores the watermark with which the subtask
// follows, and would hold back the subtasks that read. So only the last reader stays active.
//
// The subtask yields a moment after it is relieved. If its idle status arrived before the active one of the other, the
// whole source would be idle in between.
func (s *sharedTime) yields(p frontier.Progress) bool {
	if !p.Relieved || !s.ctx.TimeOrigin().FeedsAssigner {
		s.relievedAt = time.Time{}
		return false
	}
	if s.relievedAt.IsZero() {
		s.relievedAt = time.Now()
	}
	return time.Since(s.relievedAt) >= frontier.HandOver
}

// handsOver reports whether the subtask is about to yield.
func (s *sharedTime) handsOver() bool {
	if s.wait != frontier.ForInput {
		return false
	}
	return !s.yields(s.ctx.Frontier.Progress(s.ctx.Subtask)) && !s.relievedAt.IsZero()
}

func (w *withoutSplits) giveUpIfLeftOut(splits *splittime.Tracker, p frontier.Progress) {
	switch {
	case !p.Assigned:
		w.leftOutSince = time.Time{}
	case w.leftOutSince.IsZero():
		w.leftOutSince = time.Now()
	case time.Since(w.leftOutSince) >= leftOutAfter:
		w.wait = frontier.NotWaiting
		splits.Unassigned()
	}
}

// saveFinished returns splittime.Saved.Finished.
func (o *sourceOp) saveFinished() *splittime.Finished {
	w, now := &o.shared.withoutSplits, o.Context.Now()
	saved := splittime.Finished{Watermark: o.splits.Finished()}
	if saved.Watermark > now {
		saved.Watermark = watermark.None
	}
	if w.switched && w.floor <= now {
		saved.Floor = new(w.floor)
	}
	saved.Idle = w.wait == frontier.NotWaiting && o.splits.Len() == 0 && (o.splits.Idle() || w.wasIdle)
	if saved.Idle || o.Context.ScheduledRun {
		saved.QuietSince = w.quietSince
	}
	if saved.Watermark == watermark.None && saved.Floor == nil && saved.QuietSince == 0 {
		return nil
	}
	return &saved
}

// restoreFinished takes the values of all stored subtasks, by their index. An element may be nil.
func (o *sourceOp) restoreFinished(stored []*splittime.Finished) {
	w, c := &o.shared.withoutSplits, o.Context
	now := c.Now()
	allQuiet := true
	for i, f := range stored {
		allQuiet = allQuiet && f != nil && f.QuietSince != 0
		if f == nil {
			continue
		}
		if i%c.Parallelism == c.Subtask && f.Watermark <= now {
			o.splits.RestoreFinished(f.Watermark)
		}
		if f.Floor != nil && *f.Floor <= now {
			w.floor = max(w.floor, *f.Floor)
			w.switched = true
		}
		w.quietSince = max(w.quietSince, f.QuietSince)
		w.wasIdle = w.wasIdle || f.Idle
	}
	if !allQuiet {
		w.quietSince = 0
	}
}

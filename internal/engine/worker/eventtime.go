package worker

import (
	"math"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// aheadTolerance is how far a stored watermark may exceed MaxAhead. Earlier releases had no default for MaxAhead.
// The tolerance keeps the windows of a producer closed that is always ahead by the offset of a time zone.
const aheadTolerance = 24 * time.Hour

// restoredTime is what a restore has decided about the stored event time.
type restoredTime struct {
	// discardsAll is true if the configuration discards all event time.
	discardsAll bool
	// ahead lists the operators that have discarded a watermark because of MaxAhead.
	ahead []string
	// resumed has the watermark from which the time origins of an operator resume, if they do.
	resumed map[string]int64
}

// DiscardsEventTime reports whether the key snapshot.DiscardEventTimeKey applies to this restore.
func (r *Restored) DiscardsEventTime() bool { return r.time.discardsAll }

// AheadOfMaxAhead returns the ids of the operators whose stored watermark is discarded because it exceeds MaxAhead.
func (r *Restored) AheadOfMaxAhead() []string { return r.time.ahead }

// keepsWatermark reports whether a sink resumes with its stored watermark.
func (r *Restored) keepsWatermark(sink *graph.Node) bool {
	return r.sourcesKnown && !r.time.discardsAll && !slices.Contains(r.time.ahead, sink.ID)
}

// planEventTime removes the event time that the job discards from r.ops, and sets r.time.
func (r *Restored) planEventTime(g *graph.Graph) {
	t := &r.time
	t.discardsAll = g.DiscardLabel != "" && g.DiscardLabel != r.meta.DiscardLabel
	t.resumed = map[string]int64{}
	for _, n := range g.Nodes {
		op := r.ops[n.ID]
		if op == nil {
			continue
		}
		if t.discardsAll {
			r.ops[n.ID] = withoutEventTime(op, func(snapshot.Subtask) bool { return true })
			continue
		}
		origins := n.TimeOrigins()
		limit := latestPlausible(origins, r.meta.Triggered)
		isAhead := func(s snapshot.Subtask) bool { return storedWatermark(s) > limit }
		// Closed windows can be ahead with correct timestamps: a drain at 12:00 closes the daily window until 24:00.
		if !n.KeepsWindowsClosed && slices.ContainsFunc(op.Subtasks, isAhead) {
			r.ops[n.ID] = withoutEventTime(op, isAhead)
			t.ahead = append(t.ahead, n.ID)
		}
		if lowestWatermark(op) != nil {
			t.resumed[n.ID] = r.resumedWatermark(origins)
		}
	}
}

// latestPlausible returns the highest watermark that the origins may have caused by a time, or math.MaxInt64 if one of
// them has no limit. The time is that of the snapshot, so that all processes of a cluster decide alike.
func latestPlausible(origins []*graph.Node, at int64) int64 {
	ahead := int64(-1)
	for _, n := range origins {
		if n.EventTime != graph.MakesWatermarks {
			continue
		}
		ahead = max(ahead, splittime.MaxAheadAt(at, n.MaxAhead))
	}
	if ahead < 0 || ahead == math.MaxInt64 {
		return math.MaxInt64
	}
	return at + ahead + aheadTolerance.Milliseconds()
}

// storedWatermark returns the highest watermark that a stored subtask can give to a restore, or math.MinInt64.
func storedWatermark(s snapshot.Subtask) int64 {
	wm := int64(math.MinInt64)
	if s.Watermark != nil {
		wm = *s.Watermark
	}
	if s.Published != nil && s.Published.Watermark != math.MaxInt64 {
		wm = max(wm, s.Published.Watermark)
	}
	return wm
}

// withoutEventTime returns a copy of op in which the selected subtasks have seen no watermark. op is not changed.
func withoutEventTime(op *snapshot.Operator, selects func(snapshot.Subtask) bool) *snapshot.Operator {
	kept := *op
	kept.Subtasks = slices.Clone(op.Subtasks)
	for i := range kept.Subtasks {
		if s := &kept.Subtasks[i]; selects(*s) {
			s.Watermark, s.Interrupted = nil, false
			s.EventTime, s.Expiry = nil, nil
			s.ExpiredUntil = nil
		}
	}
	return &kept
}

// resumedWatermark returns the watermark from which the origins resume. It is math.MinInt64 if the snapshot and the job
// already show that one of them discards its event time. The other reasons show only when the sources run; see
// stage.Context.WithdrawRestoredTime.
func (r *Restored) resumedWatermark(origins []*graph.Node) int64 {
	if !r.sourcesKnown || r.sourceRemoved {
		return math.MinInt64
	}
	var splits []splittime.Split
	for _, n := range origins {
		op := r.ops[n.ID]
		if n.EventTime == graph.NoEventTime {
			continue
		}
		if op == nil {
			return math.MinInt64
		}
		for _, s := range op.Subtasks {
			if s.EventTime != nil && s.EventTime.HoldsFor(n.StrategyID) {
				splits = append(splits, s.EventTime.Splits...)
				for _, u := range s.EventTime.Unassigned {
					splits = append(splits, u.Split)
				}
			} else if !s.Ended {
				return math.MinInt64
			}
		}
	}
	return splittime.Combine(splits)
}

// watermarkFloor returns c.WatermarkFloor for a context that has its other fields. It is the operator's own stored
// watermark, which is behind that of the origins if an operator between them holds back event time, and ahead of it if a
// split has woken up late. A harness restores watermarks only on request.
func (r *Restored) watermarkFloor(c *stage.Context) *int64 {
	if c.Restore == nil || c.Restore.Watermark == nil || c.Batch || c.Stepped {
		return nil
	}
	resumed, ok := r.time.resumed[c.Operator]
	if !ok || resumed == math.MinInt64 || resumed > c.Now() { // The sources may discard a watermark that is ahead of the clock.
		return nil
	}
	stored := *c.Restore.Watermark
	if stored > c.Now() { // It may be from such a watermark.
		return new(resumed)
	}
	return new(stored)
}

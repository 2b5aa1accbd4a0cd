package reprocess

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// none is the event time before the first watermark or result.
const none = math.MinInt64

// Handover is what a stop reports about the published results.
type Handover struct {
	// Exact is true if all results before Until were published, and no others. Until is in
	// milliseconds since the epoch.
	Exact bool
	Until int64
	// Message is a sentence with Until, or with the reason why there is no such time.
	Message string
	// Partial is nil if the handover is exact, or if no time is exact for any sink.
	Partial *Partial
}

// Time returns Until as the flags accept it, or "" if the handover is not exact.
func (h Handover) Time() string {
	if !h.Exact {
		return ""
	}
	return Format(h.Until)
}

// Inexact returns a handover without a time.
func Inexact(reasonFormat string, args ...any) Handover {
	return Handover{Message: "no single event time separates the published results from the others: " + fmt.Sprintf(reasonFormat, args...)}
}

// Measure returns the handover of a job that stops with the snapshot m.
//
// Every time after the newest published result and up to the oldest result that can still follow
// is exact. Measure chooses the first, which is the end of a window if the results are windows.
func Measure(g *graph.Graph, m *snapshot.Metadata) Handover {
	heldBefore := int64(none)
	if from := m.Reprocess.PublishFrom; from != nil {
		heldBefore = *from
	}
	sinks := sinksOf(g, snapshot.NewIndex(m))
	timed := slices.ContainsFunc(g.Nodes, hasEventTime)
	h := ofAllSinks(sinks, heldBefore, timed)
	if h.Exact {
		return h
	}
	if h.Partial = partial(sinks, heldBefore); h.Partial != nil && timed {
		h.Message += ". " + h.Partial.sentence()
	}
	return h
}

func hasEventTime(n *graph.Node) bool {
	return n.AssignsTimestamps || n.EventTime == graph.MakesWatermarks || n.EventTime == graph.UsesEventTime
}

// sinksOf describes the sinks that write results.
func sinksOf(g *graph.Graph, m snapshot.Index) (sinks []sinkResults) {
	upstreams := map[*graph.Node]upstream{}
	for _, n := range g.Nodes {
		op := m.Operator(n.ID)
		up := upstreamOf(n, op, upstreams)
		upstreams[n] = up
		if !n.WritesResults() {
			continue
		}
		s := sinkResults{id: n.ID}
		s.Published, _ = op.Published()
		s.pending, s.cause = pendingFrom(op, s.Published, up)
		switch {
		case up.waiting != "":
			s.unusable = fmt.Sprintf("records wait for a retry in operator %q, and a job that replaces this job "+
				"would not publish their results", up.waiting)
		case up.wallClock != "":
			s.unusable = fmt.Sprintf("operator %q has processing-time windows", up.wallClock)
		case s.Newest != none && s.Watermark == math.MaxInt64 && up.usesEventTime:
			s.unusable = fmt.Sprintf("the input of sink %q has ended, which fires incomplete windows", n.ID)
		}
		sinks = append(sinks, s)
	}
	return sinks
}

// ofAllSinks returns the handover without Partial. heldBefore is the job's own --publish-from, or none.
// timed is false for a job without event time, which gets no advice about that flag.
func ofAllSinks(sinks []sinkResults, heldBefore int64, timed bool) Handover {
	// No sink has published a result at or after until, and no result before pending can follow.
	until, pending := heldBefore, int64(math.MaxInt64)
	var ahead, behind string
	for _, s := range sinks {
		switch {
		case s.unusable != "":
			return Inexact("%s", s.unusable)
		case s.Untimed:
			return Inexact("sink %q has published results without event time", s.id)
		case s.Newest != none && s.Newest >= until:
			until, ahead = min(s.Newest, math.MaxInt64-1)+1, s.id
		}
		if from := max(s.pending, heldBefore); from < pending {
			pending, behind = from, fmt.Sprintf("sink %q %s", s.id, s.cause)
		}
	}
	switch {
	case until == none && !timed:
		return Handover{Message: "the job has published no result"}
	case until == none:
		return Handover{Message: "the job has published no result, so a job that replaces it needs no --publish-from"}
	case until <= pending:
		return Handover{Exact: true, Until: until, Message: fmt.Sprintf("results are published up to %[1]s; a job that replaces this job continues with --publish-from %[1]s", Format(until))}
	case !timed:
		return Inexact("the job has no watermarks")
	}
	h := Inexact("sink %q has published a result at %s, but %s. --publish-from %s repeats no result", ahead, Format(until-1), behind, Format(until))
	if pending != none {
		h.Message += fmt.Sprintf(", and --publish-from %s misses none", Format(pending))
	}
	return h
}

// pendingFrom returns the lowest event time of a result that a sink can still receive, and a
// predicate that gives the cause.
func pendingFrom(sink *snapshot.Operator, p snapshot.Published, up upstream) (from int64, cause string) {
	watermark := min(p.Watermark, up.watermark)
	if !up.usesEventTime {
		watermark = activeWatermark(sink)
	}
	lag := max(p.Lag, up.lateness)
	switch {
	case watermark == math.MaxInt64:
		return watermark, ""
	case watermark <= none+lag:
		return none, "has no watermark"
	case p.Lag > up.lateness:
		cause = fmt.Sprintf("receives results up to %s behind its watermark", time.Duration(lag)*time.Millisecond)
	case lag > 0:
		cause = fmt.Sprintf("can still receive updates within the allowed lateness of %s", time.Duration(lag)*time.Millisecond)
	default:
		cause = fmt.Sprintf("is only at the watermark %s, as happens with early triggers, results outside windows, or subtasks at different watermarks", Format(watermark))
	}
	return watermark - lag + 1, cause
}

// activeWatermark returns the watermark of a sink for which no operator holds results. Idle
// subtasks count only if all are idle.
func activeWatermark(sink *snapshot.Operator) int64 {
	lowest := int64(math.MaxInt64)
	highestIdle := int64(none)
	anyIdle := false
	for _, s := range sink.Subtasks {
		if p := s.Published; p != nil && p.Idle {
			highestIdle, anyIdle = max(highestIdle, p.Watermark), true
		} else if p != nil {
			lowest = min(lowest, p.Watermark)
		}
	}
	if lowest == math.MaxInt64 && anyIdle {
		return highestIdle
	}
	return lowest
}

// upstream holds what a sink cannot measure about the operators before it.
type upstream struct {
	usesEventTime bool
	// watermark is the lowest watermark of the subtasks with windows or event timers. The watermark of
	// a sink can pass such a subtask while the subtask is idle.
	watermark int64
	// lateness is the largest sum of allowed lateness on a path, in milliseconds.
	lateness int64
	// wallClock is the id of an operator with processing-time windows, or "".
	wallClock string
	// waiting is the id of an operator in which records wait for a retry, or "".
	waiting string
}

// upstreamOf combines n with its inputs, which must be in known.
func upstreamOf(n *graph.Node, op *snapshot.Operator, known map[*graph.Node]upstream) upstream {
	up := upstream{watermark: math.MaxInt64}
	for _, e := range n.Inputs {
		in := known[e.From]
		up = upstream{
			up.usesEventTime || in.usesEventTime, min(up.watermark, in.watermark), max(up.lateness, in.lateness),
			max(up.wallClock, in.wallClock), max(up.waiting, in.waiting),
		}
	}
	if op.HasWaiting() {
		up.waiting = n.ID
	}
	if n.ReplacesEventTime() { // The earlier watermarks say nothing about the new times.
		up.watermark = math.MaxInt64
	}
	if followsWallClock(n) {
		up.wallClock = n.ID
	}
	if n.Windows != nil {
		up.lateness += n.Windows.Lateness.Milliseconds()
	}
	if n.EventTime != graph.UsesEventTime {
		return up
	}
	up.usesEventTime = true
	if !slices.ContainsFunc(op.Subtasks, func(s snapshot.Subtask) bool { return s.Watermark != nil }) {
		return up // No watermark has passed the operator since the restore.
	}
	for _, s := range op.Subtasks {
		switch {
		case s.Ended:
		case s.Watermark != nil:
			up.watermark = min(up.watermark, *s.Watermark)
		case !s.Interrupted:
			up.watermark = none
		}
	}
	return up
}

// Restore returns the measurements with which each subtask of a sink resumes, given those of all stored subtasks.
// keepWatermark is false if the job may now read records that are older than the stored watermarks.
func Restore(p snapshot.Published, keepWatermark bool) *snapshot.Published {
	if !keepWatermark || p.Watermark == math.MaxInt64 {
		p.Watermark = none
	}
	return &p
}

// Inherit credits the new sinks in m with the newest result of the sinks that only the restored snapshot
// has, because a sink with another id may write to the same destination. restored may be nil.
func Inherit(m, restored *snapshot.Metadata) {
	if restored == nil {
		return
	}
	now, before := snapshot.NewIndex(m), snapshot.NewIndex(restored)
	newest := int64(none)
	for _, op := range restored.Operators {
		if p, ok := op.Published(); ok && op.Kind != graph.SetAsideKind && now.Operator(op.ID).ID == "" {
			newest = max(newest, p.Newest)
		}
	}
	for _, op := range m.Operators {
		for i, s := range op.Subtasks {
			if s.Published != nil && s.Published.Newest < newest && before.Operator(op.ID).ID == "" {
				p := *s.Published
				p.Newest, op.Subtasks[i].Published = newest, &p
			}
		}
	}
}

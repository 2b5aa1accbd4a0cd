package worker

import (
	"math"
	"slices"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/reprocess"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// restoreFor returns one subtask's share of a stored operator. It returns nil if the job starts
// from scratch or the operator is not in the snapshot. Subtask.restoreLists adds the operator state.
func (r *Restored) restoreFor(n *graph.Node, subtask, parallelism int, keyed *keyedRestore) *stage.Restore {
	op := r.Operator(n.ID)
	if op == nil {
		return nil
	}
	out := &stage.Restore{States: op.States, SplitFormat: op.SplitFormat, Ended: inputEnded(op, subtask, parallelism)}
	out.Loaded, out.RepeatRows = r.Loaded(n.ID), r.repeats(n.ID)
	out.LoadedOnce = len(op.Subtasks) > 0 &&
		!slices.ContainsFunc(op.Subtasks, func(s snapshot.Subtask) bool { return !s.LoadedOnce })
	if !reassignsSplits(n) {
		out.Splits = splitsFor(op, subtask, parallelism)
	}
	if latest, exact := snapshot.MaxEventTime(op.Subtasks); exact {
		out.MaxEventTime = &latest
	}
	if op.HasTTL() {
		out.Downtimes = op.Downtimes(snapshot.Downtime{From: r.meta.Triggered, To: math.MaxInt64})
		out.ReadUntil = op.ReadUntil()
	}
	if n.IsTimeOrigin() {
		out.Source, out.SourcesDiffer = op, !r.sourcesKnown || r.sourceRemoved
	}
	if n.Role == graph.Sink {
		out.Published = reprocess.Restore(r.upgraded[n.ID].published, r.keepsWatermark(n))
	}
	if op.KeyFormat != nil {
		out.KeyFormat = *op.KeyFormat
	}
	if r.sourcesKnown && n.Asynchronous {
		out.Watermark, out.Interrupted = heldWatermark(n, op, subtask, parallelism)
	} else if !n.Asynchronous {
		out.Watermark, out.Interrupted = r.watermark(op, subtask, parallelism), interrupted(op)
	}
	r.restoreExpiry(n, op, out)
	keepsAllStates := len(op.States) == len(r.meta.Operator(n.ID).States)
	if r.ShareFiles && len(op.Subtasks) == parallelism && keepsAllStates {
		out.Chain = &op.Subtasks[subtask]
	}
	out.Subtasks = op.Subtasks
	out.Keyed = keyed.read
	out.Progress = keyed
	return out
}

// keepsInput reports whether each subtask gets the same part of the input as the stored subtask with its index.
func keepsInput(op *snapshot.Operator, parallelism int) bool {
	return len(op.Subtasks) == parallelism && op.RegroupedFrom == 0
}

// reassignsSplits reports whether n is a source whose splits may move to other subtasks at any restore.
func reassignsSplits(n *graph.Node) bool {
	b, ok := n.Body.(stage.SourceFactory)
	return ok && b.ReassignSplits()
}

// splitsFor returns the stored splits of a subtask. If the parallelism is unchanged, each subtask
// keeps its splits. Otherwise they are distributed round-robin.
func splitsFor(op *snapshot.Operator, subtask, parallelism int) [][]byte {
	if len(op.Subtasks) == parallelism {
		return op.Subtasks[subtask].Splits
	}
	var mine [][]byte
	i := 0
	for _, s := range op.Subtasks {
		for _, d := range s.Splits {
			if i%parallelism == subtask {
				mine = append(mine, d)
			}
			i++
		}
	}
	return mine
}

// inputEnded reports whether a subtask has already emitted the output of its end of input. If the
// parallelism is unchanged, that depends on the same stored subtask. Otherwise the input of all
// stored subtasks must have ended.
func inputEnded(op *snapshot.Operator, subtask, parallelism int) bool {
	if keepsInput(op, parallelism) {
		return op.Subtasks[subtask].Ended
	}
	return len(op.Subtasks) > 0 && !slices.ContainsFunc(op.Subtasks, func(s snapshot.Subtask) bool { return !s.Ended })
}

// interrupted reports whether a snapshot was taken during an advance of event time that all
// subtasks can resume. In at-least-once mode a subtask may have been far behind the others,
// so the lowest watermark is a safe target only if every subtask has one.
func interrupted(op *snapshot.Operator) bool {
	return anyInterrupted(op) && !slices.ContainsFunc(op.Subtasks, func(s snapshot.Subtask) bool { return s.Watermark == nil })
}

func anyInterrupted(op *snapshot.Operator) bool {
	return slices.ContainsFunc(op.Subtasks, func(s snapshot.Subtask) bool { return s.Interrupted })
}

// watermark returns the watermark with which a subtask starts: as a rule the lowest one. In
// at-least-once mode the others may have read past the barrier while one subtask had no
// watermark yet, and its replayed records must not be late. Each subtask then keeps its own
// watermark, or none after rescaling, which can repeat a window but loses no record. A subtask that
// has reached the final watermark stores none either, but is not behind; see stage.Part.Interrupted.
func (r *Restored) watermark(op *snapshot.Operator, subtask, parallelism int) *int64 {
	behind := slices.ContainsFunc(op.Subtasks, func(s snapshot.Subtask) bool { return s.Watermark == nil && !s.Ended && !s.Interrupted })
	switch {
	case !behind || !r.atLeastOnce:
		return lowestWatermark(op)
	case keepsInput(op, parallelism):
		return op.Subtasks[subtask].Watermark
	}
	return nil
}

// restoreExpiry sets out.Expiry to match out.Watermark. If removed windows must stay closed, it
// raises the watermark past them, which a drain or an earlier restore may have reset.
func (r *Restored) restoreExpiry(n *graph.Node, op *snapshot.Operator, out *stage.Restore) {
	x, ended := snapshot.NoExpiry(), true
	if out.Watermark != nil {
		x.Closed = *out.Watermark
	}
	for _, s := range op.Subtasks {
		ended = ended && s.Watermark == nil && (s.Ended || s.Interrupted)
		if s.Expiry != nil {
			x = snapshot.Expiry{Closed: min(x.Closed, s.Expiry.Closed), Removed: max(x.Removed, s.Expiry.Removed)}
		} else if s.Watermark != nil { // The lateness is unknown, so any complete window may have expired.
			x = snapshot.Expiry{Closed: math.MinInt64, Removed: max(x.Removed, *s.Watermark)}
		}
	}
	// In at-least-once mode one subtask may have removed windows whose records another has yet to get.
	if n.KeepsWindowsClosed && x.Removed > x.Closed && (ended || !r.atLeastOnce) {
		x.Closed = x.Removed
		if out.Watermark == nil || *out.Watermark < x.Closed {
			out.Watermark = &x.Closed
		}
	}
	out.Expiry = x
}

// firedThrough returns an upper bound for the restored watermark and expiry of every subtask of n.
func (r *Restored) firedThrough(n *graph.Node) int64 {
	bound := int64(math.MinInt64)
	if op := r.Operator(n.ID); op != nil {
		for _, s := range op.Subtasks {
			if s.Watermark != nil {
				bound = max(bound, *s.Watermark)
			}
			if s.Expiry != nil {
				bound = max(bound, s.Expiry.Removed)
			}
		}
	}
	return bound
}

// heldWatermark returns the watermark of an asynchronous subtask, and whether the subtask must pass it
// on. It must if any subtask has held one back, because the next stage takes the minimum.
//
// A subtask's own watermark is safe only if it reads the same splits as before. Otherwise it gets the
// lowest of the subtasks that were neither idle nor at their end.
func heldWatermark(n *graph.Node, op *snapshot.Operator, subtask, parallelism int) (wm *int64, held bool) {
	active := &snapshot.Operator{Subtasks: slices.DeleteFunc(slices.Clone(op.Subtasks), func(s snapshot.Subtask) bool {
		return s.Ended || s.Interrupted && s.Watermark == nil // See stage.Part.Interrupted.
	})}
	if len(op.Subtasks) == parallelism && !hashesInput(n) && !slices.ContainsFunc(n.Sources(), reassignsSplits) {
		return op.Subtasks[subtask].Watermark, anyInterrupted(active)
	}
	return lowestWatermark(active), interrupted(active)
}

func lowestWatermark(op *snapshot.Operator) *int64 {
	var low *int64
	for _, s := range op.Subtasks {
		if s.Watermark != nil && (low == nil || *s.Watermark < *low) {
			low = s.Watermark
		}
	}
	return low
}

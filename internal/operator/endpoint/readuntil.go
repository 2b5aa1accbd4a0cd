package endpoint

import (
	"math"

	"github.com/weirstream/weir/connector"
)

// readUntil finds the time up to which a reader has emitted all that was written to its splits.
type readUntil struct {
	// ranEmpty is true if the last poll returned connector.Nothing.
	ranEmpty bool
	// confirmed has the latest time at which each open split was caught up. Busy splits seldom all are at once.
	confirmed map[string]int64
	// unassigned is true if the reader has had neither splits nor records since the time unassignedAt.
	unassigned   bool
	unassignedAt int64
}

// polled notes the result of the reader's poll.
func (r *readUntil) polled(st connector.Status, records int) {
	r.ranEmpty = st == connector.Nothing
	r.unassigned = r.unassigned && records == 0
}

// ReadUntil implements stage.Source.
func (o *sourceOp) ReadUntil(now int64) int64 {
	o.EnterUserCode() // the reader's CaughtUp
	until := o.readUntil.ask(o.reader.untypedReader, o.check.open, now)
	o.LeaveUserCode()
	return until
}

// OwnTime implements stage.Source.
func (o *sourceOp) OwnTime() int64 {
	// A subtask whose splits have all ended has the final watermark, which others need not reach.
	if !o.strategy.Generates() || o.splits.Watermark() == math.MaxInt64 {
		return math.MinInt64
	}
	return o.splits.Watermark()
}

func (r *readUntil) ask(reader any, splits map[string]splitProgress, now int64) int64 {
	var until int64
	if len(splits) == 0 {
		until = r.withoutSplits(reader, now)
	} else {
		until = r.ofSplits(reader, splits, now)
	}
	r.ranEmpty = false // The subtask may stop polling, as for an alignment.
	r.unassigned, r.unassignedAt = len(splits) == 0, now
	return until
}

func (r *readUntil) ofSplits(reader any, splits map[string]splitProgress, now int64) int64 {
	if r.confirmed == nil {
		r.confirmed = map[string]int64{}
	}
	for id := range r.confirmed {
		if _, open := splits[id]; !open {
			delete(r.confirmed, id)
		}
	}
	until := now
	for id := range splits {
		at := r.caughtUp(reader, id, now)
		if before, ok := r.confirmed[id]; ok {
			at = max(at, before)
		}
		r.confirmed[id] = at
		until = min(until, at)
	}
	return until
}

// withoutSplits also serves a reader that never rules out that a split is on its way, such as that of files. Its
// enumerator had no split for it if none has come since the previous call.
func (r *readUntil) withoutSplits(reader any, now int64) int64 {
	at := r.caughtUp(reader, "", now)
	if r.unassigned {
		return max(at, r.unassignedAt)
	}
	return at
}

// caughtUp is connector.CaughtUp in milliseconds. An empty poll is all that is known of a reader that cannot answer.
func (r *readUntil) caughtUp(reader any, split string, now int64) int64 {
	at, answers := connector.CaughtUp(reader, split)
	switch {
	case answers && !at.IsZero():
		return min(at.UnixMilli(), now)
	case !answers && r.ranEmpty:
		return now
	}
	return math.MinInt64
}

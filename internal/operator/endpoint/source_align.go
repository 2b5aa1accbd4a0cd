package endpoint

import (
	"errors"
	"fmt"
	"math"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/alignment"
	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/watermark"
)

// aligner is a source subtask's side of watermark alignment. It does nothing if the source is not
// aligned.
type aligner struct {
	splittime.Alignment
	member alignment.Member
	// limit is the alignment limit with which the splits were last compared.
	limit int64
	// dueSplits is true if splits may have advanced since that comparison.
	dueSplits bool
	// own is the watermark of the subtask's splits at the last call of report. It decides whether the subtask is held.
	own int64
	// holdsAt is the watermark at which the subtask holds back the group: own, or the emitted watermark if that is
	// higher. After the switch of a hybrid source, for example, a subtask emits the end of the previous source even if
	// it has read none of it. Consumers then wait for the other sources to get that far, so those must not be paused.
	holdsAt int64
	// reportedWatermark and reportedIdle are the last report to the group.
	reportedWatermark int64
	reportedIdle      bool
	// reportedAt is the start of the current interval between reports. It is valid if known is true.
	reportedAt int64
	known      bool
	// held is true while the source is not read. wasHeld is true if it was held at any time since
	// the last watermark.
	held, wasHeld bool
}

func (a *aligner) join(c *stage.Context, to splittime.Alignment) {
	a.Alignment = to
	a.own, a.holdsAt, a.reportedWatermark = watermark.None, watermark.None, watermark.None
	if to.Group != "" && c.Alignment != nil {
		a.member = c.Alignment.Join(to.Group, to.Drift, c.Wake)
		a.limit, a.dueSplits = a.member.Limit(), true
	}
}

// report sends holdsAt to the group once per interval, and whenever it has advanced by the
// drift, because other sources may then have reached their limit.
func (a *aligner) report(now, own, emitted int64, idle bool) {
	a.wasHeld, a.dueSplits = a.held, true
	a.own = own
	a.holdsAt = max(own, emitted)
	if a.member == nil {
		return
	}
	if !idle && own == watermark.None {
		a.raise()
		return
	}
	if a.known && now-a.reportedAt < a.Interval && a.holdsAt < addCapped(a.reportedWatermark, a.Drift) {
		return
	}
	a.reportedAt, a.known = now, true
	a.send(idle)
}

// raise reports for an active subtask whose own splits have no watermark. Such a subtask may let the group read
// further, but never pauses it again: it may have nothing to read, as with an empty partition after the switch of a
// hybrid source, and the group would then wait indefinitely. Alignment only limits memory, which is not worth a
// stall. A subtask that was idle therefore stays idle in the group, and this report starts no interval, which would
// delay the report that it is idle.
func (a *aligner) raise() {
	if !a.reportedIdle && a.holdsAt > a.reportedWatermark {
		a.send(false)
	}
}

func (a *aligner) send(idle bool) {
	a.reportedWatermark = a.holdsAt
	a.reportedIdle = idle
	a.member.Report(a.holdsAt, idle)
}

func (a *aligner) leave() {
	if a.member != nil {
		a.member.Leave()
	}
}

// isHeld reports whether the source must wait for other sources. It also pauses the splits that are
// ahead.
func (o *sourceOp) isHeld() (bool, error) {
	a := &o.align
	// The other sources may be waiting for the load, or may have stopped.
	if a.member == nil || o.load.awaited(o.Context) || o.queue.stop != nil {
		return false, nil
	}
	if limit := a.member.Limit(); limit != a.limit || a.dueSplits {
		a.limit, a.dueSplits = limit, false
		if err := o.alignSplits(min(limit, addCapped(a.holdsAt, a.Drift))); err != nil {
			return false, err
		}
	}
	before := a.held
	a.held = a.own > a.limit
	if a.held && !before {
		a.send(false) // others may be waiting for it
	}
	a.wasHeld = a.wasHeld || a.held
	return a.held, nil
}

// addCapped returns t + d, capped at math.MaxInt64. d must not be negative.
func addCapped(t, d int64) int64 {
	if t > math.MaxInt64-d {
		return math.MaxInt64
	}
	return t + d
}

// resumeSplits resumes all splits until the next comparison. Whether a reader can pause a split may
// depend on its other splits.
func (o *sourceOp) resumeSplits() error {
	if o.align.member == nil {
		return nil
	}
	o.align.dueSplits = true
	return o.alignSplits(watermark.End)
}

// alignSplits pauses the splits that are ahead of the slowest split of all sources.
func (o *sourceOp) alignSplits(limit int64) error {
	err := o.splits.Align(limit, o.reader.PauseSplits)
	switch {
	case err == nil || errors.Is(err, errors.ErrUnsupported) && o.align.UnalignedSplits:
		return nil
	case errors.Is(err, errors.ErrUnsupported):
		err = fmt.Errorf("watermark alignment %q: %w: the reader cannot pause single splits; accept that with AlignUnalignedSplits, or read one split per subtask", o.align.Group, err)
	}
	return o.Fail(connector.Fatal(err))
}

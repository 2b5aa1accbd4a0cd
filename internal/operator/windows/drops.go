package windows

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/operator/windows/general"
	"github.com/weirstream/weir/window"
)

// drops reports the records of one input that are in no result. Its methods concern the current key.
type drops struct {
	op                        *operator.Keyed
	late                      operator.Late
	gaps, notNumbers, unfired *stage.Tally
}

func (s *spec) newDrops(op *operator.Keyed, input int) drops {
	option := "LateTo"
	if len(s.call.In) == 2 {
		option = declare.LateOptions[input]
	}
	late := op.NewLate(s.lateTags[input], "its windows had closed at the watermark %s",
		"stream.AllowedLateness, or stream."+option)
	c := op.Context
	return drops{op, late, c.Tally(health.InNoWindow), c.Tally(health.NotANumber), c.Tally(health.NeverFired)}
}

// inNoWindow reports a record in the gap between two windows.
func (d *drops) inNoWindow(ts int64) {
	d.gaps.Add(1, func() (string, string) {
		return operator.DescribeRecord(d.op.Context, d.op.CurrentKey(), ts),
			"it is in no window, because the slide is larger than the window size"
	})
}

// leftOut reports the values that the accumulator of a window has ignored.
func (d *drops) leftOut(w window.Span, n int64) {
	d.notNumbers.Add(n, func() (string, string) {
		return fmt.Sprintf("key %s in window %v", d.op.Context.ShowKey(d.op.CurrentKey()), w),
			"the aggregate leaves out values that are not numbers"
	})
}

// reportReopening counts and logs the records of a batch that reopen expired windows. custom is nil, or has their
// custom windows.
func reportReopening(o *operator.Keyed, x *general.Expiry, rows *stage.Rows, custom []windowkind.Span) {
	first, n := x.Reopening(rows.Times, custom, o.Watermark)
	if n == 0 {
		return
	}
	o.Context.Tally(health.Reopening).Add(int64(n), func() (string, string) {
		return operator.DescribeRecord(o.Context, o.Keys().Value(rows.Key(first)), rows.Times[first]),
			"the windows up to " + humanize.EventTime(x.Removed) + " had closed before a restore, and " +
				"a restart after a drain opens them again; pass stream.KeepWindowsClosed to make such records late"
	})
}

// withTimeRemedy adds the remedy to an error about a record without an event time.
func withTimeRemedy(err error) error {
	if errors.Is(err, window.ErrNoTimestamp) {
		return fmt.Errorf("%w %s", err, operator.NoTimestampRemedy)
	}
	return err
}

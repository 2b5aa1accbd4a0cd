package windows

import (
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/window"
)

// This file connects a paneOp to the state of stream.EmitEmptyWindows, stream.LatestBy and stream.Retract.

// expireWithOptions replaces expire. It returns the time of the next timer that the options need, or window.NoTimer.
func (o *paneOp) expireWithOptions(key erased.Ref, at int64) (next int64, err error) {
	next = window.NoTimer
	if o.empties != nil {
		end, err := o.fireEmpty(key, at)
		if err != nil {
			return 0, err
		}
		if end != window.NoTimer {
			next = end - 1
		}
	}
	o.expire(at)
	if o.retractor != nil {
		expiry, err := o.retractor.expire(at)
		if err != nil {
			return 0, err
		}
		next = min(next, expiry)
	}
	return next, o.ForgetBefore(o.panes.FirstStart())
}

// fireEmpty handles a timer before slices expire. It returns the end of the next empty window, or window.NoTimer.
func (o *paneOp) fireEmpty(key erased.Ref, at int64) (next int64, err error) {
	completed := min(at, window.NoTimer-1) + 1
	if end, ok := o.panes.NextEnd(at); ok && end == completed {
		return o.empties.Restart(end, completed)
	}
	return o.empties.Advance(completed, func(f window.Firing) error {
		return inWindow(f.Window, o.fire(&o.drops, key, f, erased.Ref{}, at))
	})
}

// planEmpties follows a record behind the watermark. If all its windows are complete, no timer reports them.
func (o *paneOp) planEmpties(ts int64) error {
	last, _ := o.windows.LastEnd(ts)
	if last-1 > o.Watermark {
		return nil
	}
	next, err := o.empties.Restart(last, o.Watermark+1)
	if err == nil && next != window.NoTimer && !o.marks.InUse() {
		o.Schedule(entry.EventTime, next-1)
	}
	return err
}

// Package inputend decides when windows may see the final watermark, and when they may pass it on.
package inputend

import (
	"math"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator/declare"
)

// Progress is the progress of a window operator towards the end of its input. Count, global and
// processing-time windows take the final watermark for that end, so they must not see it earlier: a
// source without event time sends it while it runs.
type Progress struct {
	// EventTime is true for event-time windows, which follow every watermark.
	EventTime bool
	Untimed   declare.Share
	// Ended is true once all inputs have ended.
	Ended bool
	// logged is true once the operator has logged that it holds the final watermark back.
	logged bool
}

// Hides reports whether the windows must not see a watermark yet.
func (e *Progress) Hides(wm int64) bool { return wm == math.MaxInt64 && !e.EventTime && !e.Ended }

// Holds reports whether the final watermark must wait for the end of the inputs, because it would make
// all further results late. It need not if the results take no part in event time, except in batch
// mode, where no record may be late.
func (e *Progress) Holds(c *stage.Context) bool {
	if e.EventTime || e.Untimed == declare.AllSources && !c.Batch {
		return false
	}
	if e.Untimed == declare.SomeSources && !c.Batch && !e.logged {
		e.logged = true
		c.Logger.Info("the sources with event time have ended; event time after these windows does not advance " +
			"until the sources with watermark.NoEventTime end too, so that the results are not late")
	}
	return true
}

package windows

import (
	"math"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator/declare"
)

// inputEnd is the progress of a window operator towards the end of its input. Count, global and
// processing-time windows take the final watermark for that end, so they must not see it earlier: a
// source without event time sends it while it runs.
type inputEnd struct {
	// eventTime is true for event-time windows, which follow every watermark.
	eventTime bool
	untimed   declare.Share
	// ended is true once all inputs have ended. logged is true once the operator has logged that it
	// holds the final watermark back.
	ended, logged bool
}

// hides reports whether the windows must not see a watermark yet.
func (e *inputEnd) hides(wm int64) bool { return wm == math.MaxInt64 && !e.eventTime && !e.ended }

// holds reports whether the final watermark must wait for the end of the inputs, because it would make
// all further results late. It need not if the results take no part in event time, except in batch
// mode, where no record may be late.
func (e *inputEnd) holds(c *stage.Context) bool {
	if e.eventTime || e.untimed == declare.AllSources && !c.Batch {
		return false
	}
	if e.untimed == declare.SomeSources && !c.Batch && !e.logged {
		e.logged = true
		c.Logger.Info("the sources with event time have ended; event time after these windows does not advance " +
			"until the sources with watermark.NoEventTime end too, so that the results are not late")
	}
	return true
}

package endpoint

import (
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/inputtime"
	"github.com/weirstream/weir/watermark"
)

// assignerDelay measures how far the watermark of an assigner trails the times of its input. If the assigner dates each
// record 10 minutes back and has a bound of 5 s, the delay is 605 s. An operator that also reads the original stream
// must keep that distance while the assigner is idle.
type assignerDelay struct {
	// newest is the highest time of the input, or watermark.None.
	newest int64
	// measured is the last delay, and announced is the highest that later operators know.
	measured, announced int64
}

func (d *assignerDelay) observe(c *stage.Context, times []int64) {
	if !c.TimeOrigin().MeetsInputTime {
		return
	}
	for _, at := range times {
		d.newest = max(d.newest, at)
	}
}

// update takes the event time of the assigner before it is passed on.
func (d *assignerDelay) update(c *stage.Context, wm int64, idle bool) {
	if d.newest != watermark.None && wm != watermark.None {
		d.measured = max(d.newest-wm-1, 0)
	}
	if idle && d.measured > d.announced && c.TimeOrigin().MeetsInputTime {
		d.announced = d.measured
		c.Notify(inputtime.Delays, d.measured)
	}
}

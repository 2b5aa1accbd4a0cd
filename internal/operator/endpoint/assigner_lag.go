package endpoint

import (
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/inputtime"
	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/watermark"
)

// assignerLag measures the two distances by which an assigner is behind its sources, and announces them to later
// operators.
//
// The trail is the distance from the sources to the assigner's input. Behind hourly windows, the newest record is of
// 11:59:59 while the sources are at 12:40. After a pause of all sources, a later operator must accept that distance as
// caught up, or it would ignore the assigner from then on.
//
// The delay is the distance from that input to the assigner's watermark. If the assigner dates each record 10 minutes
// back and has a bound of 5 s, the delay is 605 s. An operator that also reads the original stream must keep that
// distance while the assigner is idle.
type assignerLag struct {
	// newest is the highest time of the input, or watermark.None.
	newest int64
	// fresh is true if records have arrived since the last update.
	fresh bool
	// delay was measured at the last records.
	delay int64
	// announcedTrail and announcedDelay are the highest values that later operators know.
	announcedTrail, announcedDelay int64
}

func (l *assignerLag) observe(times []int64) {
	for _, at := range times {
		l.newest = max(l.newest, at)
	}
	l.fresh = true
}

// update takes the event time of the assigner before it is passed on.
func (l *assignerLag) update(c *stage.Context, wm int64, idle, inputIdle bool) {
	if c.TimeOrigin().MeetsInputTime {
		l.updateDelay(c, wm, idle)
	}
	// While the sources move on and no record arrives, the assigner itself is quiet, so that distance does not count.
	if l.fresh || inputIdle {
		l.updateTrail(c)
	}
	l.fresh = false
}

func (l *assignerLag) updateDelay(c *stage.Context, wm int64, idle bool) {
	if l.fresh && l.newest != watermark.None && wm != watermark.None {
		l.delay = max(l.newest-wm-1, 0)
	}
	if idle && l.delay > l.announcedDelay {
		l.announcedDelay = l.delay
		c.Notify(inputtime.Delays, l.delay)
	}
}

func (l *assignerLag) updateTrail(c *stage.Context) {
	if trail := c.Trailing(l.newest); trail > l.announcedTrail {
		l.announcedTrail = trail
		c.Notify(inputtime.Trails, trail)
	}
}

func (l *assignerLag) save(to *splittime.Saved) {
	to.Delay = l.delay
	if l.newest != watermark.None {
		to.InputTime = new(l.newest)
	}
}

// restore takes the values of one stored subtask. The lowest input time counts, as with the watermarks.
func (l *assignerLag) restore(from *splittime.Saved) {
	l.delay = max(l.delay, from.Delay)
	if at := from.InputTime; at != nil && (l.newest == watermark.None || *at < l.newest) {
		l.newest = *at
	}
}

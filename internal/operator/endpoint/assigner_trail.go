package endpoint

import (
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/inputtime"
	"github.com/weirstream/weir/watermark"
)

// assignerTrail measures how far the records that reach an assigner trail those of its sources. Behind hourly windows,
// the newest record is of 11:59:59 while the sources are at 12:40. After a pause of all sources, a later operator must
// accept that distance as caught up, or it would ignore the assigner from then on.
type assignerTrail struct {
	// newest is the highest time of the input, or watermark.None. Unlike that of assignerDelay, it survives a restore.
	newest int64
	// fresh is true if records have arrived since the last update.
	fresh bool
	// announced is the highest distance that later operators know.
	announced int64
}

func (t *assignerTrail) observe(times []int64) {
	for _, at := range times {
		t.newest = max(t.newest, at)
	}
	t.fresh = true
}

// update is called before the event time of the assigner is passed on. While the sources move on and no record arrives,
// the assigner itself is quiet, so that distance does not count.
func (t *assignerTrail) update(c *stage.Context, inputIdle bool) {
	if !t.fresh && !inputIdle {
		return
	}
	t.fresh = false
	if distance := c.Trailing(t.newest); distance > t.announced {
		t.announced = distance
		c.Notify(inputtime.Trails, distance)
	}
}

// save returns splittime.Saved.InputTime.
func (t *assignerTrail) save() *int64 {
	if t.newest == watermark.None {
		return nil
	}
	return new(t.newest)
}

// restore takes the value of one stored subtask. The lowest counts, as with the watermarks.
func (t *assignerTrail) restore(stored *int64) {
	if stored != nil && (t.newest == watermark.None || *stored < t.newest) {
		t.newest = *stored
	}
}

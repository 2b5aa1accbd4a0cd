package operator

import (
	"fmt"
	"math"
	"slices"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/window"
)

// ErrNoTime is the error of an operator with a time to live in event time for a record without an event time.
var ErrNoTime = fmt.Errorf("the time to live is in event time: %w %s", window.ErrNoTimestamp, NoTimestampRemedy)

// endOfInput is the lowest time of a timer that stands for the end of the input, such as the end of the global window.
const endOfInput = math.MaxInt64 - 1

// eventClock drives the entry.EventClock of an operator that has state with a time to live in event time.
//
//	access             its time        hidden from it in any case
//	record             the record's    what has expired at the watermark
//	event timer        the timer's     what has expired at the horizon, or for an earlier timer of the advance
//	anything else      the watermark
//
// The horizon is the watermark, but stays behind the timers that have yet to fire. Neither follows the final watermark,
// because timers and later runs still need the state.
type eventClock struct {
	*entry.EventClock
	context *stage.Context
	// announced is the newest watermark before the final one. No timer before reached has yet to fire.
	announced, reached int64
	// fired is the highest time of the timers that the current advance has fired.
	fired int64
	// restored is the horizon of the restored snapshot.
	restored int64
	// times are those of the current batch.
	times []int64
}

// HasEventTimeTTL reports whether a state has a time to live in event time.
func (f *Factory) HasEventTimeTTL() bool { return f.states.hasEventTimeTTL() }

func (s States) hasEventTimeTTL() bool {
	return slices.ContainsFunc(s.fields, func(f *entry.Field) bool { return f.EventTime })
}

// newEventClock precedes the restore of the store, which drops what had expired in the snapshot. Otherwise values in
// shared files would return if the watermark goes back, and would outlast the rewrite at the start.
func newEventClock(c *stage.Context, cursor *entry.Cursor) *eventClock {
	var stored []snapshot.Subtask
	if c.Restore != nil {
		stored = c.Restore.Subtasks
	}
	now := c.Now()
	if c.Stepped { // The virtual clock of a harness says nothing about which event times are plausible.
		latest, _ := snapshot.MaxEventTime(stored)
		now = max(now, latest)
	}
	cursor.Event.Stop(snapshot.ExpiredUntil(stored), snapshot.LastWrite(stored, now))
	const none = entry.NoEventTime
	return &eventClock{EventClock: &cursor.Event, context: c, announced: none, reached: none, fired: none, restored: cursor.Event.Horizon}
}

// resume follows the restore. watermark is that of the operator, whose timers may still be due.
func (c *eventClock) resume(watermark int64) {
	c.announce(watermark)
	c.reached = min(c.restored, c.announced)
	c.updateHorizon()
}

func (c *eventClock) announce(watermark int64) {
	if watermark < math.MaxInt64 {
		c.announced = max(c.announced, watermark)
	}
}

// watermark is Unkeyed.VisibleWatermark without the final watermark.
func (c *eventClock) watermark() int64 {
	if floor := c.context.WatermarkFloor; floor != nil {
		return max(c.announced, *floor)
	}
	return c.announced
}

// updateHorizon may also lower the horizon, because the sources can withdraw a restored watermark.
func (c *eventClock) updateHorizon() {
	c.Horizon = c.reached
	if floor := c.context.WatermarkFloor; floor != nil {
		c.Horizon = max(c.reached, min(c.restored, *floor))
	}
}

// showRecords gives each access the time of the current record.
func (c *eventClock) showRecords() {
	c.updateHorizon()
	c.Follow(c.times, &c.context.Current.Index, c.watermark())
}

// showWatermark prepares accesses that have no event time. Before the first watermark, their new values get the time
// latest, if the operator has had a record.
func (c *eventClock) showWatermark(latest int64) {
	c.updateHorizon()
	watermark := c.watermark()
	c.Set(watermark, watermark)
	if latest != math.MinInt64 {
		c.Default = latest
	}
}

// showTimer prepares the accesses of a timer. latest is as in showWatermark.
func (c *eventClock) showTimer(domain entry.Domain, at, latest int64) {
	if domain != entry.EventTime || at >= endOfInput {
		c.showWatermark(latest)
		return
	}
	c.updateHorizon()
	c.fired = max(c.fired, at)
	c.Set(at, max(c.fired, c.Horizon))
}

// advanced follows a step of an advance to a time. more is true if timers are still due.
func (c *eventClock) advanced(to int64, more bool) {
	if more {
		to = c.fired
	} else {
		c.fired = entry.NoEventTime
	}
	c.reached = max(c.reached, min(to, c.announced))
	c.updateHorizon()
}

// storedHorizon returns the value of snapshot.Subtask.ExpiredUntil.
func (c *eventClock) storedHorizon() *int64 {
	if c.Horizon == entry.NoEventTime {
		return nil
	}
	return new(c.Horizon)
}

// AccessAt gives the following accesses of the current record or timer another event time, such as that of a window
// which it fires. It holds until the next batch or timer, and matters only for a time to live in event time.
func (k *Keyed) AccessAt(at int64) {
	if k.clock != nil {
		k.clock.Move(at)
	}
}

// requireTimes fails on the first record without an event time. If the operator diverts, its screen has removed them.
func (k *Keyed) requireTimes(rows *stage.Rows) error {
	i := slices.Index(rows.Times, connector.NoTimestamp)
	if i < 0 {
		return nil
	}
	k.Context.Current.Index = i
	k.UseKey(rows.Key(i))
	return k.FailKey(ErrNoTime)
}

package operator

import (
	"math"
	"slices"

	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// After a restore, the records of the backlog and the overdue timers must find the state that a continuous job would
// have shown them. So the downtime does not count toward the age of a value until they are processed. A snapshot from
// before then stores the downtime for the next restore. Time in which the job runs always counts, so a job that never
// catches up has no more state than a continuous one.
//
// For a record or a timer, the downtime does count up to its own time. If a price expires at 12:00 while the job is down,
// an order of 11:59 finds it, and an order of 12:01 does not.

// downtimeHold is the state of that hold in one subtask. The zero value holds nothing.
type downtimeHold struct {
	// spans is the entry.Hold of the cursor, or nil.
	spans snapshot.Downtimes
	// open is true until the first record or timer, because the start of the job belongs to the downtime.
	open bool
	// awaitsTimers is true after the backlog, while event timers up to the time backlogEnd have yet to fire.
	awaitsTimers bool
	backlogEnd   int64
	// inTimer is true during Keyed.OnTimer.
	inTimer bool
}

// HasTTL implements graph.Expirer.
func (f *Factory) HasTTL() bool { return f.states.hasWallClockTTL() }

func (s States) hasWallClockTTL() bool {
	return slices.ContainsFunc(s.fields, func(f *entry.Field) bool { return f.TTL && !f.EventTime })
}

// holdExpiry precedes the restore of the store. It does nothing for an operator that has set a Hold of its own.
func (k *Keyed) holdExpiry() {
	r := k.Context.Restore
	if r == nil || len(r.Downtimes) == 0 || !k.states.hasWallClockTTL() || k.Cursor.Hold != nil {
		return
	}
	if k.Context.AfterBacklog(k.backlogProcessed) {
		k.downtime = downtimeHold{spans: r.Downtimes, open: true}
		k.Cursor.Hold = r.Downtimes
		k.Cursor.Moment = k.moment
	}
}

// moment implements entry.Cursor.Moment. A record is not written before its event time, unless its clock is wrong.
func (k *Keyed) moment() int64 {
	current := &k.Context.Current
	inRecord := k.running == keyedCode && !current.InTimer && uint(current.Index) < uint(len(k.batch.times))
	at := int64(math.MinInt64)
	switch {
	case k.downtime.inTimer:
		at = current.Timer
	case inRecord:
		at = k.batch.times[current.Index]
	}
	now := k.Cursor.Now
	if at > now && at-now > splittime.MaxAheadAt(now, nil) { // A time in the future says nothing about the downtime.
		return math.MinInt64
	}
	return at
}

// endDowntime precedes records and timers.
func (k *Keyed) endDowntime() {
	if d := &k.downtime; d.open {
		d.open = false
		d.spans = d.spans.EndedAt(k.Context.Now())
		k.Cursor.Hold = d.spans
	}
}

// backlogProcessed ends the hold, unless the watermark has yet to reach timers within the backlog. A scheduled run has
// already waited for its last watermark.
func (k *Keyed) backlogProcessed() {
	k.downtime.awaitsTimers = true
	k.downtime.backlogEnd = max(k.maxEventTime, k.Context.BacklogTime())
	if k.Context.ScheduledRun {
		k.downtime.backlogEnd = math.MinInt64
	}
	k.releaseExpiry()
}

// releaseExpiry ends the hold if it awaits no more timers.
func (k *Keyed) releaseExpiry() {
	if !k.downtime.awaitsTimers {
		return
	}
	if end := k.downtime.backlogEnd; k.eventTimers && k.Watermark < end {
		if at, ok := k.EarliestTimer(); ok && at <= end {
			return
		}
	}
	k.downtime = downtimeHold{}
	k.Cursor.Hold, k.Cursor.Moment = nil, nil
}

// storedDowntimes returns the value of snapshot.Subtask.Downtimes.
func (k *Keyed) storedDowntimes() snapshot.Downtimes {
	if k.downtime.open {
		return k.downtime.spans.EndedAt(k.Context.Now())
	}
	return k.downtime.spans
}

package windowkind

import (
	"time"
)

// This file computes the bounds of the windows that are neither tumbling nor sliding.

// otherLimit bounds the event times of those windows, to about 140,000 years around the epoch.
const otherLimit = 1 << 52

// inOtherRange reports whether the windows are of such a kind and can hold ts.
func (a *shape) inOtherRange(ts int64) bool {
	return a.spec.Kind != Periodic && withinOtherLimit(ts)
}

func withinOtherLimit(ts int64) bool { return -otherLimit <= ts && ts <= otherLimit }

// otherSlice implements Assigner.Slice.
func (a *shape) otherSlice(ts int64) (Span, bool) {
	switch {
	case !a.inOtherRange(ts):
	case a.spec.Kind == Cumulative:
		start := FloorTo(ts, a.slide, a.offset)
		return Span{start, start + a.slide}, true
	case a.zone != nil:
		return a.calendarWindow(ts), true
	}
	return Span{}, false
}

// otherEnds implements ends.
func (a *shape) otherEnds(ts int64) (first, last int64, ok bool) {
	slice, ok := a.otherSlice(ts)
	if ok && a.spec.Kind == Cumulative {
		return slice.End, FloorTo(ts, a.size, a.offset) + a.size, true
	}
	return slice.End, slice.End, ok
}

// otherEnding implements Assigner.Ending.
func (a *shape) otherEnding(end int64) Span {
	switch {
	case a.spec.Kind == Cumulative:
		return Span{FloorTo(end-1, a.size, a.offset), end}
	case a.zone != nil:
		return a.calendarWindow(end - 1)
	}
	return Span{end, end}
}

// FloorTo returns the latest time at or before ts that is offset plus a multiple of step.
func FloorTo(ts, step, offset int64) int64 {
	into := (ts - offset) % step
	if into < 0 {
		into += step
	}
	return ts - into
}

// calendarWindow returns the day, week or month that contains ts.
func (a *shape) calendarWindow(ts int64) Span {
	// The offset shifts the reading of the local clock, and not the instant.
	_, ahead := time.UnixMilli(ts).In(a.zone).Zone()
	wall := time.UnixMilli(ts + int64(ahead)*1000 - a.offset).UTC()
	year, month, day := wall.Date()
	months, days := 0, 1
	switch a.spec.Kind {
	case Weeks:
		day -= int(wall.Weekday()-a.firstDay+7) % 7
		days = 7
	case Months:
		day, months, days = 1, 1, 0
	}
	date := time.Date(year, month, day, 0, 0, 0, 0, time.UTC)
	w := Span{End: firstInstant(date.Add(duration(a.offset)), a.zone)}
	// A clock that is set back across a bound shows the times of a window that has ended.
	for w.End <= ts {
		date = date.AddDate(0, months, days)
		w = Span{w.End, firstInstant(date.Add(duration(a.offset)), a.zone)}
	}
	return w
}

// firstInstant returns the earliest time at which the clocks of a zone show wall or a later time.
// wall is given in UTC. time.Date does not define its result if the local time is skipped or
// repeated.
func firstInstant(wall time.Time, zone *time.Location) int64 {
	const beyondAnyOffset = 48 * time.Hour
	for t := wall.Add(-beyondAnyOffset).In(zone); ; {
		_, offset := t.Zone()
		first := max(wall.UnixMilli()-int64(offset)*1000, t.UnixMilli())
		_, end := t.ZoneBounds()
		if !end.IsZero() && !end.After(t) { // ZoneBounds can report this at the end of a leap year.
			end = t.Add(time.Hour)
		}
		if end.IsZero() || first < end.UnixMilli() {
			return first
		}
		t = end
	}
}

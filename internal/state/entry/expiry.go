package entry

import "math"

// NoEventTime stands for an unknown time in an EventClock. It precedes all real times, and a lifetime can be
// subtracted from it without an overflow.
const NoEventTime = math.MinInt64 / 2

// EventClock is the clock of the fields with Field.EventTime. All times are in milliseconds.
//
// Event time moves back and forth between accesses, so a value that one access cannot see may have to stay for the next.
// The clock therefore has two times: Now hides values, and Horizon removes them. Horizon is never after Now, so no result
// depends on when a value is removed.
type EventClock struct {
	// Horizon is a time that no later access precedes.
	Horizon int64
	// Default is the time of a value that has no other: it was stored without a time, or is written at NoEventTime.
	Default int64

	// The current access has the time times[*index], but at least floor. The operator thus needs no step for each record.
	times []int64
	index *int
	floor int64
	// one and zero back times and index for a single time.
	one  [1]int64
	zero int
}

// Follow makes times[*index] the time of each access. Values that have expired at floor are hidden from all of them.
func (c *EventClock) Follow(times []int64, index *int, floor int64) {
	c.times, c.index, c.floor = times, index, floor
}

// Set is Follow for accesses that all have the time at.
func (c *EventClock) Set(at, floor int64) {
	c.one[0] = at
	c.Follow(c.one[:], &c.zero, floor)
}

// Move is Set without a change of the floor.
func (c *EventClock) Move(at int64) { c.Set(at, c.floor) }

// Stop fixes the clock at a horizon, for a store that no operator drives.
func (c *EventClock) Stop(horizon, defaultTime int64) {
	c.Horizon, c.Default = max(horizon, NoEventTime), defaultTime
	c.Set(c.Horizon, c.Horizon)
}

// Now returns the time at which the current access sees the values.
func (c *EventClock) Now() int64 { return max(c.times[*c.index], c.floor) }

// Accessed returns the time that the current access gives a value with a lifetime, or NoEventTime. An access that is
// more than the lifetime behind the floor must still read its own writes. They get the earliest time that allows it, which
// no access after the floor can see.
func (c *EventClock) Accessed(lifetime int64) int64 {
	return max(c.times[*c.index], c.floor-lifetime+1, NoEventTime)
}

// Expiry holds the times by which values are removed. It is a copy, so any goroutine may use it.
type Expiry struct {
	// Now and Hold apply to the wall clock, and Horizon to event time.
	Now     int64
	Hold    Hold
	Horizon int64
}

// Expiry returns the current times of the cursor.
func (c *Cursor) Expiry() Expiry { return Expiry{c.Now, c.Hold, c.Event.Horizon} }

// Prune calls Field.Prune with the time of the field's clock.
func (e Expiry) Prune(f *Field, dst, value []byte) ([]byte, error) {
	if f.EventTime {
		return f.Prune(dst, value, e.Horizon, nil)
	}
	return f.Prune(dst, value, e.Now, e.Hold)
}

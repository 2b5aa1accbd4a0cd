package cell

import "github.com/weirstream/weir/internal/state/entry"

// TTL is a time to live. The zero value disables expiry.
type TTL struct {
	Millis int64
	// OnRead counts reads as accesses; Lenient lets expired values be read.
	OnRead, Lenient bool
	// EventTime selects entry.Cursor.Event as the clock. The methods then ignore their argument now.
	EventTime bool
	// Sweep is the number of slots checked per record, or 0 to disable background cleanup.
	Sweep int
	// cursor supplies the entry.Hold. The declaration of the state sets it.
	cursor *entry.Cursor
}

// On reports whether values expire.
func (t *TTL) On() bool { return t.Millis != 0 }

// expired reports whether a value last accessed at time at has expired at now, and may be removed. Only the stage's
// goroutine may call it.
func (t *TTL) expired(at, now int64) bool { return t.expiredUnless(at, now, (*TTL).isHeld) }

// expiredUnless takes isHeld as a parameter, whose call has a low inlining cost. The scans of lists and maps then need no
// call for a live element.
func (t *TTL) expiredUnless(at, now int64, isHeld func(t *TTL, at, now int64, value []byte) bool) bool {
	if t.EventTime {
		return at <= t.cursor.Event.Horizon-t.Millis
	}
	return at <= now-t.Millis && !isHeld(t, at, now, nil)
}

// isHeld reports whether the cursor keeps a value whose time has run out on the wall clock. value is as in entry.Hold.
func (t *TTL) isHeld(at, now int64, value []byte) bool {
	c := t.cursor
	if c.Hold == nil || !c.Hold.Keeps(at, t.Millis, now, value) {
		return false
	}
	return c.Moment == nil || c.Moment() < at+t.Millis
}

// expiredUnder is like expired, for cleanup on any goroutine. now is a time of the state's clock.
// hold may be nil, and value is as in entry.Hold.
func (t *TTL) expiredUnder(hold entry.Hold, at, now int64, value []byte) bool {
	if at > now-t.Millis {
		return false
	}
	return hold == nil || !hold.Keeps(at, t.Millis, now, value)
}

// Visible reports whether a read may return a value last accessed at time at. In event time, a value can be
// invisible although it has not expired.
func (t *TTL) Visible(at, now int64) bool {
	if t.EventTime {
		return at > t.cursor.Event.Now()-t.Millis
	}
	return t.Lenient || !t.expiredUnless(at, now, (*TTL).isHeld)
}

// Created returns the time of a value that the current access creates.
func (t *TTL) Created(cur *entry.Cursor) int64 {
	if t.EventTime {
		return t.createdInEventTime()
	}
	return cur.Now
}

func (t *TTL) createdInEventTime() int64 {
	clock := &t.cursor.Event
	if at := clock.Accessed(t.Millis); at != entry.NoEventTime {
		return at
	}
	return clock.Default
}

// Renewed returns the time of a value with the time at after the current access has written it. In event time, a time
// never decreases. An expired value has no influence on the result, so it does not matter whether it is still stored.
func (t *TTL) Renewed(at int64) int64 {
	if t.EventTime {
		return max(at, t.cursor.Event.Accessed(t.Millis))
	}
	return t.cursor.Now
}

// afterRead returns the time of a value that has not expired after the current access has read it.
func (t *TTL) afterRead(at int64) int64 {
	if !t.OnRead || t.EventTime && !t.Visible(at, 0) {
		return at
	}
	return t.Renewed(at)
}

package cell

import "github.com/weirstream/weir/internal/state/entry"

// TTL is a time to live. The zero value disables expiry.
type TTL struct {
	Millis int64
	// OnRead counts reads as accesses; Lenient lets expired values be read.
	OnRead, Lenient bool
	// Sweep is the number of slots checked per record, or 0 to disable background cleanup.
	Sweep int
	// cursor supplies the entry.Hold. The declaration of the state sets it.
	cursor *entry.Cursor
}

// On reports whether values expire.
func (t *TTL) On() bool { return t.Millis != 0 }

// expired reports whether a value last accessed at time at has expired at now. Only the stage's goroutine may call it.
func (t *TTL) expired(at, now int64) bool {
	return at <= now-t.Millis && !t.isHeld(at, now, nil)
}

// isHeld reports whether the cursor keeps a value whose time has run out on the wall clock. value is as in entry.Hold.
func (t *TTL) isHeld(at, now int64, value []byte) bool {
	c := t.cursor
	if c.Hold == nil || !c.Hold.Keeps(at, t.Millis, now, value) {
		return false
	}
	return c.Moment == nil || c.Moment() < at+t.Millis
}

// expiredUnder is like expired, for cleanup on any goroutine. hold may be nil, and value is as in entry.Hold.
func (t *TTL) expiredUnder(hold entry.Hold, at, now int64, value []byte) bool {
	if at > now-t.Millis {
		return false
	}
	return hold == nil || !hold.Keeps(at, t.Millis, now, value)
}

// Visible reports whether a read may return a value last accessed at time at.
func (t *TTL) Visible(at, now int64) bool {
	return t.Lenient || !t.expired(at, now)
}

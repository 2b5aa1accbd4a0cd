package cell

import "math"

// TTL is a time to live. The zero value disables expiry.
type TTL struct {
	Millis int64
	// OnRead counts reads as accesses; Lenient lets expired values be read.
	OnRead, Lenient bool
	// Sweep is the number of slots checked per record, or 0 to disable background cleanup.
	Sweep int
}

// On reports whether values expire.
func (t *TTL) On() bool { return t.Millis != 0 }

// expired reports whether a value last accessed at time at has expired at now.
func (t *TTL) expired(at, now int64) bool {
	if at > math.MaxInt64-t.Millis {
		return false
	}
	return at+t.Millis <= now
}

// Visible reports whether a read may return a value last accessed at time at.
func (t *TTL) Visible(at, now int64) bool {
	return t.Lenient || !t.expired(at, now)
}

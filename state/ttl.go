package state

import (
	"math"
)

// ttl is a time to live. The zero value disables expiry.
type ttl struct {
	millis int64
	// onRead counts reads as accesses; lenient lets expired values be read.
	onRead, lenient bool
	// sweep is the number of slots checked per record, or 0 to disable background cleanup.
	sweep int
}

func (t *ttl) on() bool { return t.millis != 0 }

// expired reports whether a value last accessed at time at has expired at now.
func (t *ttl) expired(at, now int64) bool {
	if at > math.MaxInt64-t.millis {
		return false
	}
	return at+t.millis <= now
}

// visible reports whether a read may return a value last accessed at time at.
func (t *ttl) visible(at, now int64) bool {
	return t.lenient || !t.expired(at, now)
}

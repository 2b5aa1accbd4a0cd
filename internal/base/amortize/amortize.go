// Package amortize spaces out passes over many items, such as the splits of a reader. A pass after each event would
// cost the number of items times the number of events. The benchmark is bench/connectors/partitions.
package amortize

import "time"

const (
	// ItemsPerEvent is the number of items that one event pays for. Up to that many, each event has its own pass.
	ItemsPerEvent = 16
	// MaxDelay is the time after a pass from which the next event has a pass, however many items there are.
	MaxDelay = 100 * time.Millisecond
)

// Schedule decides which events have a pass. The zero value begins with one. It is not safe for concurrent use.
type Schedule struct {
	// paid is the number of items that the events since the last pass have paid for.
	paid int
	last time.Time
}

// Due counts an event, and reports whether the caller must now make a pass over its items.
func (s *Schedule) Due(items int) bool {
	if items <= ItemsPerEvent { // This is the usual case, and needs no clock.
		return true
	}
	s.paid += ItemsPerEvent
	now := time.Now()
	if s.paid < items && now.Sub(s.last) < MaxDelay {
		return false
	}
	s.paid, s.last = 0, now
	return true
}

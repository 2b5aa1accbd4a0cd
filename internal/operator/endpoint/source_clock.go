package endpoint

import "time"

// maxBusyGap is the longest time between two polls of a busy reader that still
// counts as continuous polling.
const maxBusyGap = 5 * time.Millisecond

// pollClock measures the time during which the stage polls a reader. The idle
// timeout of a reader that cannot confirm silence runs on this clock, so a slow
// function, a barrier or a paused process does not count as silence.
type pollClock struct {
	// interval is how often a reader without records is polled.
	interval time.Duration
	start    time.Time
	// last is when the previous poll ended, since start.
	last time.Duration
	// empty is true if the previous poll found nothing, so that the reader would
	// have woken the stage for a record.
	empty  bool
	polled time.Duration
}

func newPollClock(interval time.Duration) pollClock {
	return pollClock{interval: interval, start: time.Now()}
}

func (c *pollClock) now() time.Duration { return time.Since(c.start) }

// add accounts for a poll from begin to end, and for the gap before it.
func (c *pollClock) add(begin, end time.Duration, empty bool) {
	longest := 2*c.interval + maxBusyGap
	if gap := begin - c.last; c.empty || gap <= maxBusyGap {
		c.polled += min(gap, longest)
	}
	c.polled += min(end-begin, longest)
	c.last, c.empty = end, empty
}

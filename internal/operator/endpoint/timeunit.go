package endpoint

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/internal/health"
)

// A number has a wrong unit if it means a time between 2000 and tomorrow only in that unit. For example, 1,800,000,000 is
// in January 1970 as milliseconds, and in January 2027 as seconds. The small times of tests, such as 5,000, fit no unit.
const (
	plausibleFromSeconds  = 946_684_800
	plausibleAheadSeconds = 24 * 60 * 60
)

// wrongUnit returns the unit that makes a timestamp plausible and the function that converts it, or two empty strings.
// now is the wall clock in milliseconds.
func wrongUnit(at int64, now func() int64) (unit, conversion string) {
	var seconds int64
	switch {
	case at >= plausibleFromSeconds*1e9:
		seconds, unit, conversion = at/1e9, "nanoseconds", "time.Unix(0, n)"
	case at >= plausibleFromSeconds*1e6:
		seconds, unit, conversion = at/1e6, "microseconds", "time.UnixMicro(n)"
	case at >= plausibleFromSeconds && at < plausibleFromSeconds*1e3:
		seconds, unit, conversion = at, "seconds", "time.Unix(n, 0)"
	}
	if unit == "" || seconds > now()/1e3+plausibleAheadSeconds {
		return "", ""
	}
	return unit, conversion
}

// checkTimeUnit warns of timestamps that seem to have another unit than milliseconds, and counts them for the status.
// It reads only the first time of a batch unless that one is wrong, so that correct input costs nothing per record.
func checkTimeUnit(c *stage.Context, s *splittime.Strategy, times []int64) {
	if len(times) == 0 {
		return
	}
	unit, conversion := wrongUnit(times[0], c.Now)
	// Without either, the times are those that the source happens to have, and the job may not use them.
	if unit == "" || s.Assign == nil && !s.Generates() {
		return
	}
	var wrong int64
	now := c.Now()
	for _, at := range times {
		if other, _ := wrongUnit(at, func() int64 { return now }); other != "" {
			wrong++
		}
	}
	c.Tally(health.WrongTimeUnit).Add(wrong, nil)
	if !health.FirstTime(c.Context, "timestamps in "+unit) {
		return
	}
	health.WarnOnce(c.Context, fmt.Sprintf("timestamps seem to be %s that are read as milliseconds: %d is in the year %d, "+
		"so windows and event timers fire at the wrong times; convert the number with %s in the function of the "+
		"watermark strategy, and start with --fresh, because the state holds the wrong times",
		unit, times[0], time.UnixMilli(times[0]).UTC().Year(), conversion))
}

package endpoint

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/base/health"
	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/internal/operator"
)

// unsetClock is the time before which the clock of a test harness, which begins in 1970, counts as never set.
const unsetClock = int64(365 * 24 * time.Hour / time.Millisecond)

// aheadCount reports the records whose event time is far ahead of the clock.
type aheadCount struct {
	// published is the part of the tracker's count that has been reported. tally is nil before the first record.
	published int64
	tally     *stage.Tally
}

// publish reports the records that the tracker has counted since the last call.
func (a *aheadCount) publish(c *stage.Context, splits *splittime.Tracker) {
	total, at := splits.Ahead(), splits.LastAhead()
	n := total - a.published
	if n == 0 {
		return
	}
	a.published = total
	now := c.Now()
	// Any real date is ahead of a clock that a test has not set, and a wrong unit has a reason with a better remedy.
	unit, _ := wrongUnit(at, c.Now)
	if c.Stepped && now < unsetClock || unit != "" {
		c.Metrics.Counter(health.Ahead.Describe().Counter).Add(n)
		return
	}
	if a.tally == nil {
		a.tally = c.Tally(health.Ahead)
	}
	a.tally.Add(n, func() (string, string) {
		return operator.DescribeRecord(nil, at), fmt.Sprintf("its time is %s ahead, so its windows and timers may fire "+
			"at the wrong time, and it may make correct records late; check the time zone and the clock of the producer; "+
			"with MaxAhead in the watermark strategy, such records do not advance the watermark", humanize.Age(at-now))
	})
}

package running

import (
	"slices"
	"time"

	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/state"
)

// TimeToLive is the value of stream.TimeToLive.
type TimeToLive struct {
	Duration time.Duration
	Options  []state.TTLOption
}

// takeTimeToLive returns the option of the state for stream.TimeToLive, or nil.
func takeTimeToLive(c *declare.Call) []state.Option {
	v, ok := c.Take("TimeToLive")
	if !ok {
		return nil
	}
	given := v.(TimeToLive)
	// Reads renew the time, because a record that does not change the state only reads it.
	opts := slices.Concat([]state.TTLOption{state.OnReadAndWrite}, given.Options)
	option := []state.Option{state.TTL(given.Duration, opts...)}
	ttl := cell.Collect(option).TTL
	if !ttl.OnRead || ttl.Lenient {
		c.Failf("TimeToLive always counts from the last record of a key, and never uses an expired result; " +
			"remove state.OnCreateAndWrite and state.ReturnExpiredIfNotCleanedUp")
	}
	c.Describe("time to live", given.Duration)
	if ttl.EventTime {
		c.Describe("clock", "event time")
	}
	return option
}

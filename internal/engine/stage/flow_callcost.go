package stage

import "time"

// CallCost separates the fixed cost of a connector's call, such as a round trip
// to a database, from its cost per record. Smaller batches do not shorten the
// fixed cost, and would only cut the throughput. The zero value is ready for use.
type CallCost struct {
	fixed time.Duration
	// smallest is the lowest number of records in a call, 0 before the first call.
	smallest int
	// nextStep is the first step of the Pacer in which no call has been discounted.
	nextStep int64
}

// Observe reports the duration of a call that read or wrote n records, at least one.
func (c *CallCost) Observe(p *Pacer, n int, d time.Duration) {
	if c.smallest == 0 || n < c.smallest {
		c.smallest = n
	}
	switch {
	case p == nil:
		return
	case p.PollLimit() == 1 && n <= 2*c.smallest:
		// The batches are as small as they get, so all that remains is fixed cost. The test of n excludes a full batch
		// that was queued before a sink turned slow. Taking its time for fixed cost would keep the batches full.
		c.fixed = d
	case d < c.fixed/4:
		c.fixed = d // The measured call included something else, such as connecting.
	case d < c.fixed:
		// No call is shorter than the fixed cost, so the estimate is too high.
		c.fixed -= (c.fixed - d) / 4
	}
	// Only one call per step is unavoidable. If 1,000 records become 100 batches, a smaller step does save calls.
	if p.steps >= c.nextStep {
		c.nextStep = p.steps + 1
		p.step.called = true
		p.step.fixed += min(d, 2*c.fixed) // The factor allows for jitter.
	}
}

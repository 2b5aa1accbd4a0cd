package stage

import (
	"sync/atomic"
	"time"
)

// A barrier waits for all the work that is ahead of it, so that work is bounded
// in time. Each task measures how many records it has handled in the last
// paceWindow of working and of waiting for slow consumers. It admits that many
// records into its input queues, and takes a fraction of them per step.
//
// The measurement starts at zero, so a task starts with single records. Because
// the wait for consumers counts, a slow task also slows the intake of every task
// upstream. Above about 40,000 records per second, batches are full and only the
// element bound of the queues applies.
const (
	paceWindow = 100 * time.Millisecond
	// stepsPerWindow is the number of batches into which the work of a window is divided.
	stepsPerWindow = 4
	// minQueued is the number of records that even the slowest task admits. With
	// fewer, a producer that waits for one consumer would starve the others.
	minQueued = 8
	// maxRecent bounds the published measurement, which then stays constant in a fast task.
	maxRecent = 1 << 20
)

// If tasks far outnumber the cores, they also wait for a core, and so do their consumers. That must not shrink the
// batches, because small batches take more CPU time and so lengthen the waits. It matters most in a wide task, which
// divides its intake among many queues.
const (
	// A task with at least wideQueues queues is wide. Any of its steps can only halve the measurement, which then
	// falls within the batches that are queued already.
	wideQueues = 8
	// A wide task that handles at least minFast records per window admits fastWindows times as many. Only an
	// overdraft fills such an intake, so its producers do not count the time for which it waits for a core.
	minFast     = 256
	fastWindows = 4
	// Instead, one batch from each queue together is at most its input of the last trafficWindow, so that the queues
	// of many tasks do not add up to a long wait. That bound is at least minTraffic.
	trafficWindow = 500 * time.Millisecond
	minTraffic    = 1024
)

// meter estimates how many units of work were done in the last paceWindow.
type meter struct{ recent float64 }

// add records n units that took d.
func (m *meter) add(n int, d time.Duration) {
	share := float64(d) / float64(paceWindow)
	if share > 1 {
		m.recent = float64(n) / share
	} else {
		m.recent = m.recent*(1-share) + float64(n)
	}
}

// perStep is the number of units for one step, at least one.
func (m *meter) perStep() int { return int(m.recent)/stepsPerWindow + 1 }

// Intake is how much input a task accepts. The task updates it; the queues into
// the task and their producers read it concurrently.
type Intake struct {
	// Bytes is the memory for the records on their way to the task, or 0 for no bound. It is constant.
	Bytes int64
	// recent is the number of records that the task handled in the last paceWindow.
	recent atomic.Int64
	// batched is the number of records for one batch in each queue.
	batched atomic.Int64
	// recordBytes is the estimated size of a record, or 0 before the first batch.
	recordBytes atomic.Int64
	// queued is the number of records in all queues into the task.
	queued atomic.Int64
	// queues is the number of these queues. It is constant once the task runs.
	queues int
	_      Padding
}

// AddQueue registers a queue into the task. It is called before any task runs.
func (in *Intake) AddQueue() { in.queues++ }

// Queued adds to the number of queued records; n is negative when records are taken.
func (in *Intake) Queued(n int) { in.queued.Add(int64(n)) }

// Full reports whether the queues hold as many records as the task admits.
func (in *Intake) Full() bool {
	admitted := in.recent.Load()
	if in.queues >= wideQueues && admitted >= minFast {
		admitted *= fastWindows
	}
	return in.queued.Load() >= max(admitted, minQueued)
}

// Overflows reports whether the queued records have used up Bytes, so that the queues allow no overdraft.
func (in *Intake) Overflows() bool {
	// queuedOverhead covers a record's key, its time and its part of a small batch.
	const queuedOverhead = 256
	return in.Bytes > 0 && in.queued.Load()*(in.recordBytes.Load()+queuedOverhead) >= in.Bytes
}

// BatchLimit is the largest number of records for one batch, at least one. Every
// queue accepts one batch even if the intake is full, so many queues mean
// smaller batches.
func (in *Intake) BatchLimit() int { return int(in.batched.Load())/max(in.queues, stepsPerWindow) + 1 }

// Pacer measures the work of a task and sizes its steps. It belongs to the
// task's goroutine. A nil *Pacer sets no limits.
type Pacer struct {
	intake          *Intake
	records, timers meter
	// measured is the time up to which work has been measured.
	measured time.Time
	// The current step has handled these records and fired these timers, and
	// overhead of its duration does not depend on their number.
	handled, fired int
	overhead       time.Duration
	// skipped is the part of overhead for which the task has waited.
	skipped time.Duration
	// traffic estimates the records of the last trafficWindow, which includes all waits.
	traffic float64
	// floor is the lowest measurement until the next batch.
	floor float64
	size  recordSize
	// unflushed counts the records since the operators were last flushed.
	unflushed int
}

// PollLimit is the largest number of records for one poll of a source.
func (p *Pacer) PollLimit() int {
	if p == nil {
		return batchMax
	}
	return p.records.perStep()
}

// timerBudget is the largest number of timers for one step.
func (p *Pacer) timerBudget() int {
	if p == nil {
		return advanceBudget
	}
	return min(p.timers.perStep(), advanceBudget)
}

// Handled counts records that the current step has read.
func (p *Pacer) Handled(records int) {
	if p != nil {
		p.handled += records
		p.unflushed += records
	}
}

// sample learns the size of the records from a batch, which may be nil.
func (p *Pacer) sample(b *Rows) {
	if p != nil && b != nil && p.intake.Bytes > 0 {
		p.size.observe(b)
		publish(&p.intake.recordBytes, int64(p.size.bytes))
	}
}

// readAhead counts records that the current step has read during an advance. They do
// not raise the intake, or every barrier would let full queues into an overloaded task.
func (p *Pacer) readAhead(records int) {
	if p != nil {
		p.unflushed += records
	}
}

// usedBudget notes that the current step has used up its timer budget.
func (p *Pacer) usedBudget(budget int) {
	if p != nil {
		p.fired += budget
	}
}

// needsFlush reports whether the operators must pass on what they have collected.
// Otherwise a fast operator could collect a full batch for a slow operator in the
// same chain before the slow operator's cost is known.
func (p *Pacer) needsFlush() bool {
	return p != nil && (p.unflushed >= p.records.perStep() || p.fired > 0 && p.fired < advanceBudget)
}

// flushed notes that the operators have passed on what they had collected.
func (p *Pacer) flushed() {
	if p != nil {
		p.unflushed = 0
	}
}

// start begins the measurement.
func (p *Pacer) start(now time.Time) {
	if p != nil {
		p.measured = now
	}
}

// measure ends a step. All time since the previous step counts, except what was skipped.
func (p *Pacer) measure(now time.Time) {
	if p == nil {
		return
	}
	d := max(0, now.Sub(p.measured)-p.overhead)
	p.measureRecords(d)
	// While timers fire, waits for consumers count for them too.
	if p.fired > 0 || p.handled == 0 && d >= paceWindow/stepsPerWindow {
		p.timers.add(p.fired, d)
	}
	p.measured = now
	p.handled = 0
	p.fired = 0
	p.overhead, p.skipped = 0, 0
	recent := min(int64(p.records.recent), maxRecent)
	if p.size.bytes > 0 {
		// The queues hold up to fastWindows times the measurement, and the producers fill one more batch each.
		recent = min(recent, int64(float64(p.intake.Bytes/(fastWindows+1))/p.size.bytes))
	}
	publish(&p.intake.recent, recent)
	if p.intake.queues >= wideQueues {
		recent = min(recent, max(int64(p.traffic), minTraffic))
	}
	publish(&p.intake.batched, recent)
}

// measureRecords adds a step that took d.
func (p *Pacer) measureRecords(d time.Duration) {
	switch {
	case p.intake.queues < wideQueues:
	case p.handled > 0:
		p.floor = p.records.recent / 2
	case p.fired > 0: // No batch may follow for long, and the queues must not stay full meanwhile.
		p.floor = min(p.floor, p.records.recent/2)
	}
	p.records.add(p.handled, d)
	p.records.recent = max(p.records.recent, p.floor)
	p.traffic = (p.traffic + float64(p.handled)) / (1 + float64(d+p.skipped)/float64(trafficWindow))
}

// publish stores only a new value, because other cores read it.
func publish(to *atomic.Int64, n int64) {
	if to.Load() != n {
		to.Store(n)
	}
}

// skip leaves a wait out of the measurement.
func (p *Pacer) skip(waited time.Duration) {
	if p != nil {
		p.overhead += waited
		p.skipped += waited
	}
}

// CallCost separates the fixed cost of a connector's call, such as a round trip
// to a database, from its cost per record. Smaller batches do not shorten the
// fixed cost, and would only cut the throughput. The zero value is ready for use.
type CallCost struct {
	fixed time.Duration
	// smallest is the lowest number of records in a call, 0 before the first call.
	smallest int
}

// Observe reports the duration of a call that read or wrote n records, at least one.
func (c *CallCost) Observe(p *Pacer, n int, d time.Duration) {
	if c.smallest == 0 || n < c.smallest {
		c.smallest = n
	}
	switch {
	case p == nil:
		return
	case p.PollLimit() == 1 && n <= 2*c.smallest: // The batches are as small as they get.
		c.fixed = d
	case d < c.fixed/4:
		c.fixed = d // The measured call included something else, such as connecting.
	case d < c.fixed:
		c.fixed -= (c.fixed - d) / 4
	}
	// The factor allows for jitter.
	p.overhead += min(d, 2*c.fixed)
}

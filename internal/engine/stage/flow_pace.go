package stage

import (
	"sync/atomic"
	"time"
)

// A barrier waits for all the work that is ahead of it, so that work is bounded in time. Each task measures its rate,
// and admits into its queues what it does in its share of paceTarget. The wait for room counts as work, so a slow task
// also lowers the intake of every task upstream. The measurement starts at zero, so a task starts with single records.
// docs/internals/flow-control.md has an example.
const (
	// paceTarget is the work that all queues on a path may hold. It is also the time over which a meter averages.
	// While the queues after a task are empty, the task runs faster than its consumers, so the average must span the work
	// that those queues hold. For example, a consumer of 1,000 records per second admits up to 500 at once. A producer
	// that averaged over 50 ms would measure 10,000 per second, and admit ten times too much.
	paceTarget = 500 * time.Millisecond
	// stepsPerShare lets the producers refill the queues while the task works: a share of 100 ms has steps of 25 ms.
	stepsPerShare = 4
	// maxAdmitted exceeds what queues can hold. The intake of a fast task stays at it, and so in the caches of other cores.
	maxAdmitted = 1 << 20
	// burstRecords is the smallest batch that low traffic can impose. With 16 queues, a quiet task admits a burst of 256.
	burstRecords = 16
	// costlyCall is the callTime from which filling a batch pays, although splitting another for it takes up to 50 µs.
	// In the scenario "call" of bench/runtime/overload at -p 16, it doubles the rate.
	costlyCall = time.Millisecond
	// pauseMemory is the time in which a task forgets most of a pause. A pause of 200 ms that is rarer costs under a tenth.
	pauseMemory = 2 * time.Second
	// A wide task that handles fastRate records per second gets fastShares shares, because much of its measured time is
	// spent waiting for a core. In the scenario "cpu" with -p 64 -quota 20ms, that saves two fifths of the CPU time.
	fastRate   = 1000
	fastShares = 4
)

// meter estimates how many units of work were done in the last paceTarget.
type meter struct{ recent float64 }

// add records n units that took d.
func (m *meter) add(n int, d time.Duration) {
	part := float64(d) / float64(paceTarget)
	if part > 1 {
		// This work alone spans more than paceTarget, so nothing earlier counts.
		m.recent = float64(n) / part
	} else {
		m.recent = m.recent*(1-part) + float64(n)
	}
}

// within is the number of units that take d.
func (m *meter) within(d time.Duration) int { return int(m.recent * float64(d) / float64(paceTarget)) }

// Pacer measures the work of a task, and sizes its steps and its Intake. It has no clock, and belongs to the
// task's goroutine. A nil *Pacer sets no limits.
type Pacer struct {
	intake *Intake
	wide   bool
	// records and timers measure what the task could do, without waits for input and the fixed cost of calls. traffic
	// measures the records that it gets.
	records, timers, traffic meter
	size                     recordSize
	// callTime is twice the fixed cost of the recent steps. Steps and the share are longer by it: a sink of
	// 500 ms per call needs a batch for the next call in its queues, although its share is only 100 ms.
	callTime time.Duration
	// lastFixed is the fixed cost of the last step that had a call.
	lastFixed time.Duration
	// pause is the most by which the task's own work has recently exceeded a step's time, as when a sink buffers 500 records
	// and then takes 200 ms. The share is longer by twice that, or the full queues of one subtask would stop the input of
	// all others. In the scenario "pauses" of bench/runtime/overload with -p 8, that gains more than half.
	pause time.Duration

	// steps counts the steps that have ended, the last of them at measured.
	steps    int64
	measured time.Time
	step     stepWork
}

// stepWork is what a task has done since the last measurement.
type stepWork struct {
	// handled and readAhead count records, and fired counts timers.
	handled, readAhead, fired int
	// waited is the time of all waits, and idle of those for input. fixed is the time of calls that does not depend on the
	// number of records.
	waited, idle, fixed time.Duration
	// called is true if the step has called a connector.
	called bool
}

// PollLimit is the largest number of records for one step.
func (p *Pacer) PollLimit() int {
	if p == nil {
		return batchMax
	}
	// The added record lets a task start, whose measured rate is still zero.
	return p.records.within(p.stepTime()) + 1
}

// mergeLimit is the largest number of records in a merged batch. Producers refill the queues meanwhile, so the bound
// on their memory must apply here too.
func (p *Pacer) mergeLimit() int { return min(p.PollLimit(), p.fitting()) }

// fillsBatches reports whether the calls of the task's connectors cost more than filling their batches does.
func (p *Pacer) fillsBatches() bool { return p.callTime >= costlyCall }

// stepTime is how long a step may take.
func (p *Pacer) stepTime() time.Duration { return p.intake.share()/stepsPerShare + p.callTime }

// timerBudget is the largest number of timers for one step.
func (p *Pacer) timerBudget() int {
	if p == nil {
		return advanceBudget
	}
	return min(p.timers.within(p.stepTime())+1, advanceBudget)
}

// Handled counts records that the current step has read.
func (p *Pacer) Handled(records int) {
	if p != nil {
		p.step.handled += records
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
		p.step.readAhead += records
	}
}

// usedBudget notes that the current step has used up its timer budget.
func (p *Pacer) usedBudget(budget int) {
	if p != nil {
		p.step.fired += budget
	}
}

// waited notes a wait after a step with the outcome o.
func (p *Pacer) waited(o outcome, d time.Duration) {
	if p == nil {
		return
	}
	p.step.waited += d
	if o == noInput {
		p.step.idle += d
	}
}

// report describes the current step for the flushPolicy.
func (p *Pacer) report(began, ended time.Time) stepReport {
	r := stepReport{began: began, ended: ended, limit: p.PollLimit()}
	if p != nil {
		r.records = p.step.handled + p.step.readAhead
		// fired is the budget that the step has used up. It is below advanceBudget only if time has limited it.
		r.slowTimers = p.step.fired > 0 && p.step.fired < advanceBudget
	}
	return r
}

// start begins the measurement.
func (p *Pacer) start(now time.Time) {
	if p != nil {
		p.measured = now
	}
}

// measure ends a step, once the outputs have room again. The wait for room thus counts together with the records that
// have caused it.
func (p *Pacer) measure(now time.Time) {
	if p == nil {
		return
	}
	s := p.step
	elapsed := max(0, now.Sub(p.measured))
	work := max(0, elapsed-s.idle-s.fixed)
	p.traffic.add(s.handled, elapsed)
	p.records.add(s.handled, work)
	// A long step without records has fired timers too, although fewer than its budget.
	longWithoutRecords := s.handled == 0 && work >= p.intake.share()/stepsPerShare
	if s.fired > 0 || longWithoutRecords {
		p.timers.add(s.fired, work)
	}
	// The longest recent pause fades with time, and a longer one replaces it.
	p.pause = time.Duration(float64(p.pause) * max(0, 1-float64(elapsed)/float64(pauseMemory)))
	overrun := elapsed - s.waited - s.fixed - p.stepTime()
	p.pause = max(p.pause, min(overrun, paceTarget/2))
	if s.called {
		p.callTime = 2 * min(s.fixed, p.lastFixed) // One call that stalls for a minute must not admit two minutes of work.
		p.lastFixed = s.fixed
	}
	p.steps++
	p.measured = now
	p.step = stepWork{}
	publish(&p.intake.admitted, int64(p.admissible()))
	if p.intake.StepEnded != nil {
		p.intake.StepEnded()
	}
}

// admissible returns the number of records that the queues may hold.
func (p *Pacer) admissible() int {
	share := p.intake.share()
	pauses := 2 * p.pause
	// A task that could take a million records per second but gets 10,000 admits 1,000, in case it suddenly becomes slow.
	// Its queues divide that, so it counts once for each wideQueues of them. Otherwise the scenario "cpu" of bench/runtime/overload
	// at -p 64 has batches of 80 records, and takes half as much CPU time again.
	traffic := p.traffic.within(share*time.Duration(max(p.intake.queues/wideQueues, 1)) + pauses)
	needed := max(traffic, burstRecords*max(p.intake.queues, stepsPerShare))
	if p.fillsBatches() { // One call gets a full batch even if a barrier cuts another short.
		needed = max(needed, 2*batchMax)
	}
	if p.wide && p.records.within(time.Second) >= fastRate {
		share *= fastShares
	}
	return min(p.records.within(share+pauses+p.callTime), needed, p.fitting())
}

// fitting returns the number of records that fit into a quarter of the memory for the task's input. As many again may
// be in the current step, in the batches that the producers fill, and in the one batch that each queue always accepts.
func (p *Pacer) fitting() int {
	if p.size.bytes == 0 {
		return maxAdmitted
	}
	return min(int(float64(p.intake.Bytes/4)/p.size.bytes), maxAdmitted)
}

// publish stores only a new value, because other cores read it.
func publish(to *atomic.Int64, n int64) {
	if to.Load() != n {
		to.Store(n)
	}
}

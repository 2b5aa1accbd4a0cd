package stage

import "time"

// lingerRecords is the number of records in one poll from which a reader probably has a backlog. Live input of 1,000
// records per second arrives in far smaller polls, and is therefore not delayed. In the scenario "cpu" of bench/runtime/overload
// with -p 8 -rate 1000000, waiting through the pauses of a backlog saves almost half of the CPU time.
const lingerRecords = 64

// One result of an aggregate can cost its consumers far more than the changes that led to it, as when a total is joined
// with a whole table. If it were emitted at every flush, the back-pressure would shrink the batches, and so multiply the
// results. An operator may therefore hold its results in three cases:
//
//   - For busyHold, while input keeps coming.
//   - After the task has waited for a consumer, for pressureFactor times as long: 400 ms after a wait of 50 ms.
//   - During an initial load that the outputs await, until no input has come for busyHold.
//
// No result waits longer than maxHold.
const (
	busyHold       = 100 * time.Millisecond
	maxHold        = time.Second
	pressureFactor = 8
)

// flushScope is how far a flush moves the collected records.
type flushScope int

const (
	flushNothing flushScope = iota
	// flushChain moves them through the operators into the open batches of the writers.
	flushChain
	// flushAll also sends those batches.
	flushAll
)

// flushCause is the reason for a flush of the operators. It decides whether they may hold their results.
type flushCause int

const (
	// forced releases all results, as for a barrier, the end of the input, an epoch or a step of a harness.
	forced flushCause = iota
	// whileBusy is a flush between two steps, and whileIdle a flush before a wait for input.
	whileBusy
	whileIdle
)

// flushPolicy decides when a task passes on what it could keep collecting: partly filled batches, deferred watermarks
// and held results. It has no clock and does no I/O. The task reports events with their times, and follows the answers.
//
// For example, the timeout is 10 ms, and steps of 4 ms begin at 100 ms. The batches are sent after the third step, at
// 112 ms. If the input runs empty after the first step, they are sent at 104 ms, or at 110 ms after a backlog.
type flushPolicy struct {
	timeout time.Duration
	// batchesDue is the timeout after the beginning of the first step since the batches were sent, or zero without one.
	batchesDue time.Time
	// lingers is true if the batches wait until batchesDue even though the input is empty.
	lingers bool
	// inChain counts the records that the operators have received since they were flushed.
	inChain int
	// watermarkDue is zero unless the watermark of the inputs is ahead of that of the operators.
	watermarkDue time.Time

	// cause is forced except between beginFlush and endFlush.
	cause flushCause
	// heldSince is when results were first held, and resultsDue is when they are due. Both are zero if none are held.
	heldSince, resultsDue time.Time
	// pressedUntil is the time up to which waits for consumers let operators hold their results.
	pressedUntil time.Time
}

// stepReport describes a step that has done work.
type stepReport struct {
	began, ended time.Time
	// records is the number of records that the step has read, and limit the number that a step should read.
	records, limit int
	// slowTimers is true if timers have used up the step's time.
	slowTimers bool
}

// afterStep returns the flush that must follow a step. The chain is flushed after one step's worth of records.
// Otherwise a fast operator could collect 1,024 records for a function of 20 ms before that cost is measured.
func (f *flushPolicy) afterStep(s stepReport) flushScope {
	f.collect(s.began)
	f.inChain += s.records
	switch {
	case !s.ended.Before(f.batchesDue):
		return flushAll
	case f.inChain >= s.limit || s.slowTimers:
		return flushChain
	}
	return flushNothing
}

// beforeWait returns the flush that must precede a wait. Under back-pressure, the consumers have enough to do.
func (f *flushPolicy) beforeWait(o outcome, now time.Time) flushScope {
	lingering := f.lingers && now.Before(f.batchesDue)
	if o == full || lingering {
		return flushNothing
	}
	return flushAll
}

// deadline returns the time at which a wait for input must end, or zero.
func (f *flushPolicy) deadline() time.Time {
	if f.lingers {
		return f.batchesDue
	}
	return f.resultsDue
}

// polledWide notes a poll of a wide source. A reader that runs empty right after many records is probably between two
// fetches of a backlog.
func (f *flushPolicy) polledWide(records int, began time.Time) {
	if records >= lingerRecords {
		f.lingers = true
		f.collect(began)
	}
}

// collect starts the timeout of the batches, unless it is running.
func (f *flushPolicy) collect(now time.Time) {
	if f.batchesDue.IsZero() {
		f.batchesDue = now.Add(f.timeout)
	}
}

// waitedForRoom notes that a wait of d for a consumer has ended now.
func (f *flushPolicy) waitedForRoom(d time.Duration, now time.Time) {
	left := max(f.pressedUntil.Sub(now), 0)
	f.pressedUntil = now.Add(min(left+pressureFactor*d, maxHold))
}

// beginFlush and endFlush enclose each flush.
func (f *flushPolicy) beginFlush(scope flushScope, cause flushCause) {
	f.cause = cause
	f.inChain = 0
	// An operator that still holds results sets this again, through mayHold.
	f.resultsDue = time.Time{}
	if scope == flushAll {
		f.batchesDue = time.Time{}
		f.lingers = false
	}
}

func (f *flushPolicy) endFlush() {
	f.cause = forced
	if !f.holdsResults() {
		f.heldSince = time.Time{}
	}
}

// mayHold reports whether an operator may keep its results through the current flush. lastLoad is the time of the last
// input during an initial load, and otherwise zero.
func (f *flushPolicy) mayHold(now, lastLoad time.Time) bool {
	if f.cause == forced {
		return false
	}
	if f.heldSince.IsZero() {
		f.heldSince = now
	}
	// The longest of the three holds applies; see busyHold. A zero lastLoad is so long ago that it adds nothing.
	left := max(f.pressedUntil.Sub(now), busyHold-now.Sub(lastLoad))
	if f.cause == whileBusy {
		left = max(left, busyHold-now.Sub(f.heldSince))
	}
	left = min(left, maxHold-now.Sub(f.heldSince))
	if left > 0 {
		f.resultsDue = now.Add(left)
	}
	return left > 0
}

// holdsResults reports whether an operator may be holding results.
func (f *flushPolicy) holdsResults() bool { return !f.resultsDue.IsZero() }

// deferWatermark notes that the watermark of the inputs has advanced without the operators.
func (f *flushPolicy) deferWatermark(now time.Time) {
	if !f.defersWatermark() {
		f.watermarkDue = now.Add(f.timeout)
	}
}

func (f *flushPolicy) defersWatermark() bool { return !f.watermarkDue.IsZero() }

func (f *flushPolicy) watermarkIsDue(now time.Time) bool {
	return f.defersWatermark() && !now.Before(f.watermarkDue)
}

func (f *flushPolicy) watermarkApplied() { f.watermarkDue = time.Time{} }

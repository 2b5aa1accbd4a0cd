package stage

import "math"

// After downtime, the deadlines of an operator may be over although the values for which it waits were written in time.
// A restored operator that loads its second input first therefore fires no processing-time timer until that load has
// ended. Barriers do not wait: a snapshot keeps the timers, and the next start holds them again.
//
// The other operators of the chain are not held, because they may be sinks that must flush.

// heldTimers is the state of the first operator's processing-time timers.
type heldTimers struct {
	phase timerPhase
	// releasedAt is the wall clock in ms at which the phase timersOwed began.
	releasedAt int64
}

type timerPhase uint8

const (
	// timersFree is the normal case: timers fire when they are due, and the end of the input drops the remaining ones.
	timersFree timerPhase = iota
	// timersHeld lasts until the load ends, or until a drain ends the inputs.
	timersHeld
	// timersOwed is like timersFree, but the timers that were due at releasedAt precede the final watermark. Without the
	// hold they would have fired before it, so their results must be neither dropped nor late.
	timersOwed
)

// holdTimers begins the hold if the task needs it. A harness keeps the order of its test, and batch mode fires timers
// only at the end.
func (t *Task) holdTimers() {
	loadsAfterRestore := t.ends.paused && t.ends.config.restored
	if loadsAfterRestore && !t.Contexts[0].Stepped && !t.Batch {
		t.timers.phase = timersHeld
	}
}

// releaseTimers ends the hold, if there is one.
func (t *Task) releaseTimers() {
	if t.timers.phase == timersHeld {
		t.timers = heldTimers{phase: timersOwed, releasedAt: t.Now()}
	}
}

// nextProcessingTime is Operator.NextProcessingTime for the operator with an index in the chain. It omits held timers.
func (t *Task) nextProcessingTime(operator int) (millis int64, ok bool) {
	if operator == 0 && t.timers.phase == timersHeld {
		return 0, false
	}
	return t.Operators[operator].NextProcessingTime()
}

// holdsAnyTimer reports whether the hold applies to a timer. The final watermark, which a drain sends ahead of the end
// of the input, then waits too.
func (t *Task) holdsAnyTimer() bool {
	if t.timers.phase != timersHeld {
		return false
	}
	_, ok := t.Operators[0].NextProcessingTime()
	return ok
}

// fireOwedTimers precedes each step of an advance. It reports whether it has taken that step by firing timers.
func (t *Task) fireOwedTimers() (fired bool, err error) {
	// Only the final watermark needs this. Before any other, step fires the owed timers like all that are due.
	if t.timers.phase != timersOwed || t.target != math.MaxInt64 {
		return false, nil
	}
	first := t.Operators[0]
	if at, ok := first.NextProcessingTime(); !ok || at > t.timers.releasedAt {
		t.timers.phase = timersFree
		return false, nil
	}
	budget := t.pacer.timerBudget()
	more, err := first.ProcessingTime(t.timers.releasedAt, budget)
	if more {
		t.pacer.usedBudget(budget)
	} else {
		t.timers.phase = timersFree
	}
	return true, err
}

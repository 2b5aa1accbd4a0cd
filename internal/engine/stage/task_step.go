package stage

import (
	"math"
	"time"
)

// advanceBudget is the largest number of timers that fire between two checks for
// control messages.
const advanceBudget = 1024

// maxYield bounds how long timers keep a task from its input, and a sleep from its deferred messages. Timers that are
// always due thus let 10 elements pass per second.
const maxYield = 100 * time.Millisecond

// outcome is the result of one step of the loop.
type outcome int

const (
	worked  outcome = iota
	noInput         // nothing to read
	full            // an output has no room
	pending         // an Asynchronous operator needs results before the task can go on
)

// step does one piece of work: fires timers that are due, or reads one
// element. It reads nothing while an output has no room.
func (t *Task) step(now time.Time) (outcome, error) {
	if t.Epoch.Feed != nil {
		if ended, err := t.stepFeed(); ended || err != nil {
			return worked, err
		}
	}
	if t.Room != nil && !t.Room.HasRoom() {
		return full, nil
	}
	t.pacer.measure(now)
	if t.timersYield(now) {
		_, err := t.stepInput(now)
		return worked, err
	}
	if more, err := t.processingTime(); more || err != nil {
		if t.firingSince.IsZero() {
			t.firingSince = now
		}
		return worked, err
	}
	t.firingSince = time.Time{}
	return t.stepInput(now)
}

// timersYield reports whether processing-time timers have taken every step for so
// long that the input, and with it a barrier, gets a step.
func (t *Task) timersYield(now time.Time) bool {
	if t.pacer == nil || t.firingSince.IsZero() || now.Sub(t.firingSince) < maxYield {
		return false
	}
	t.firingSince = time.Time{}
	return true
}

// stepInput continues an advance of event time, or reads one element.
func (t *Task) stepInput(now time.Time) (outcome, error) {
	if t.advancing && !t.stopped {
		if took, err := t.readAhead(now); took || err != nil {
			return worked, err
		}
		return worked, t.advance()
	}
	if passed, err := t.passLoaded(); passed || err != nil {
		return worked, err
	}
	if did, err := t.passBacklogEnd(now); did || err != nil {
		return worked, err
	}
	if t.source != nil {
		return t.pollSource(now)
	}
	if ended, err := t.endDueEpoch(); ended || err != nil {
		return worked, err
	}
	if !t.graceEnds.IsZero() && !now.Before(t.graceEnds) && !t.outputClosed() {
		return worked, t.endGrace()
	}
	if t.async != nil {
		return t.stepAsync(now)
	}
	if t.assignsWatermarks() {
		if err := t.assignWatermark(now); err != nil {
			return worked, err
		}
	}
	if t.finalPending && !t.outputClosed() {
		if released, err := t.releaseFinalWatermark(); released || err != nil {
			return worked, err
		}
	}
	return t.pollInputs(now)
}

// outputClosed reports whether the task must not emit any more: its input has ended, or its output would
// follow the barrier of a stop.
func (t *Task) outputClosed() bool { return t.phase == phaseDone || t.stopped }

// processingTime fires due timers, and reports whether there were any.
func (t *Task) processingTime() (did bool, err error) {
	if t.outputClosed() || t.Batch {
		return false, nil
	}
	wall := int64(math.MinInt64)
	for i, op := range t.Operators {
		at, ok := t.nextProcessingTime(i)
		if !ok {
			continue
		}
		if wall == math.MinInt64 {
			wall = t.Now()
		}
		if at > wall {
			continue
		}
		did = true
		if i == 0 {
			t.ends.fireTimers()
		}
		budget := t.pacer.timerBudget()
		t.Contexts[i].enter()
		more, err := op.ProcessingTime(wall, budget)
		t.Contexts[0].enter()
		if err != nil {
			return true, err
		}
		if more {
			t.pacer.usedBudget(budget)
		}
	}
	return did, nil
}

package stage

import (
	"math"
	"time"
)

// advanceBudget is the largest number of timers that each operator of a task fires between two checks for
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
	full            // an output has no room, or the gate of a source is closed
	pending         // an Asynchronous operator needs results before the task can go on
)

// step does one piece of work: fires timers that are due, or reads one
// element. It reads nothing while an output has no room.
func (t *Task) step(now time.Time) (outcome, error) {
	// This precedes the check for room, so that back-pressure does not keep a source in an epoch that is closed.
	if t.Epoch.Feed != nil {
		if ended, err := t.stepFeed(); ended || err != nil {
			return worked, err
		}
	}
	if t.Room != nil && !t.Room.HasRoom() {
		return full, nil
	}
	// This follows the check for room, so that the wait counts for the step that has filled the output.
	t.pacer.measure(now)
	// Processing-time timers precede the input, because a backlog would otherwise keep them from firing. They yield at
	// times, because timers that are always due would in turn starve the input.
	if t.timersYield(now) {
		_, err := t.stepInput(now) // Even without input, the task must not wait, because timers may be due.
		return worked, err
	}
	if fired, err := t.processingTime(); fired || err != nil {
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
	// A task without a Pacer must not depend on the real clock.
	if t.pacer == nil || t.firingSince.IsZero() || now.Sub(t.firingSince) < maxYield {
		return false
	}
	t.firingSince = time.Time{}
	return true
}

// stepInput continues an advance of event time, or reads one element. The first case that has work takes the step.
//
// Outside an advance, a task reads in one of three cases: pollSource, stepAsync or pollInputs. That case returns its
// outcome even if it has found nothing, so a case that stood after it would never run. The comment of each case says
// which others it must precede, and why.
func (t *Task) stepInput(now time.Time) (outcome, error) {
	// An advance must precede the reading cases, or a record would overtake the timers of an earlier watermark. It
	// also precedes endDueEpoch, so that an epoch shows all results of its watermarks unless a barrier must pass. Its
	// order with the next two cases does not matter, because they refuse to run during an advance.
	//
	// After the barrier of a stop, the advance stays unfinished, and a restore resumes it. The task goes on to read,
	// because the last snapshot may have to be repeated.
	if t.advancing && !t.stopped {
		// advance always has work, so a barrier would wait for all timers if readAhead came second.
		if took, err := t.readAhead(now); took || err != nil {
			return worked, err
		}
		return worked, t.advance()
	}

	// Loaded must precede BacklogEnd. If an operator awaits the load, passBacklogEnd waits for it in any order. For
	// the load of a table that no operator awaits, only this order keeps BacklogEnd from overtaking Loaded and the
	// rows that FinishLoad emits.
	if passed, err := t.passLoaded(); passed || err != nil {
		return worked, err
	}
	// Sources send both ends too, so both must precede pollSource. Otherwise no source would send them, and a scheduled
	// run would not stop.
	if did, err := t.passBacklogEnd(now); did || err != nil {
		return worked, err
	}
	// A source needs none of the remaining cases. Its order with endDueEpoch does not matter, because stepFeed has
	// made that call for a source.
	if t.source != nil {
		return t.pollSource(now)
	}

	// The end of an epoch must precede the reading cases. Elements of the next epoch block their inputs until then, so
	// the task would stall. Its order with endGrace only decides which epoch gets the results of the released
	// watermark, and either is correct.
	if ended, err := t.endDueEpoch(); ended || err != nil {
		return worked, err
	}
	// The end of the grace must precede stepAsync, because a union gives an Asynchronous operator several edges too.
	// An idle edge would otherwise hold back its event time for as long as it is idle.
	graceIsOver := !t.graceEnds.IsZero() && !now.Before(t.graceEnds)
	if graceIsOver && !t.outputClosed() {
		return worked, t.endGrace()
	}

	// The order of the next three cases does not matter, because at most one applies to a task: no operator is both
	// Asynchronous and a TimeAssigner, and inputTime sets finalPending for neither. All must precede pollInputs.
	//
	// stepAsync replaces pollInputs, which would neither emit results nor wait until the operator is ready.
	if t.async != nil {
		return t.stepAsync(now)
	}
	// After pollInputs, the assigner would never be asked, and could not fall idle. This case does not take the step,
	// because a stepped task asks each time, and would never read. Reading is safe, because no advance remains.
	if t.assignsWatermarks() {
		if err := t.assignWatermark(now); err != nil {
			return worked, err
		}
	}
	// After pollInputs, the final watermark would wait for the end of the inputs, which may never come. A release takes
	// the step, because it begins an advance. Otherwise the task reads on, because input can end the hold.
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
	// Batch mode fires these timers in its last advance.
	if t.outputClosed() || t.Batch {
		return false, nil
	}
	// The clock is read at most once, and not at all in a chain without timers.
	const unread = math.MinInt64
	wall := int64(unread)
	for i, op := range t.Operators {
		at, ok := t.nextProcessingTime(i)
		if !ok {
			continue
		}
		if wall == unread {
			wall = t.Now()
		}
		if at > wall {
			continue
		}
		did = true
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

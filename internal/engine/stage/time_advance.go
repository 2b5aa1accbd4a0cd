package stage

import (
	"math"
	"slices"
	"time"
)

// An advance moves event time to a watermark and fires everything that is due. It takes
// as long as the consumers need for the results, which can be minutes, and the task
// normally reads no input meanwhile. Barriers must pass nevertheless:
//
//   - After the final watermark, as a rule only barriers and the ends of the inputs follow, so
//     the task keeps reading them.
//   - Otherwise, once an announced barrier has been awaited for maxBarrierWait, the task
//     reads each input up to that barrier. The first operator keeps the order of timers and
//     records for each key; see Interruptible. Further watermarks are merged into one
//     advance that follows the current one.
//
// The task reads only what was ahead of the barrier, so back-pressure remains in effect.
const maxBarrierWait = 500 * time.Millisecond

// expectedBarrier is a barrier that the host has announced and that is not complete yet.
type expectedBarrier struct {
	id    int64
	since time.Time
}

// resumeAdvance continues the advance that the restored snapshot has interrupted. The
// sources may be quiet, so that no watermark would follow.
func (t *Task) resumeAdvance() {
	if t.interruptible == nil || t.Batch {
		return
	}
	if wm, overdue := t.interruptible.Overdue(); overdue {
		t.wm = wm
		t.target = wm
		t.advancing = true
	}
}

// beginAdvance moves event time to wm, or does so after the current advance.
func (t *Task) beginAdvance(wm int64) error {
	t.wm = wm
	if t.advancing {
		// The target stays, because Operator.Advance must be called with the same watermark until it is done.
		t.again = true
		// The records that readAhead takes next have followed wm, so the operator must judge them by it.
		if t.interruptible != nil {
			t.interruptible.Announce(wm)
		}
		return nil
	}
	t.target = wm
	t.advancing = true
	t.at = 0
	return t.advance()
}

// advance does one step of the current advance, operator by operator.
func (t *Task) advance() error {
	defer t.Contexts[0].enter()
	if fired, err := t.fireOwedTimers(); fired || err != nil {
		return err
	}
	// Chain order lets each operator receive the results of the earlier ones before its own event time passes them.
	for t.at < len(t.Operators) {
		op := t.Operators[t.at]
		t.Contexts[t.at].enter()
		budget := t.pacer.timerBudget()
		more, err := op.Advance(t.target, budget)
		// Processing time stands still in batch mode, so all its timers fire at the end, after those of event time.
		endsBatch := t.Batch && t.phase != phaseRunning
		if err == nil && !more && endsBatch {
			more, err = op.ProcessingTime(math.MaxInt64, budget)
		}
		if err != nil {
			return err
		}
		if more {
			// The step ends, so that the task handles its messages and waits for room before further timers fire.
			t.pacer.usedBudget(budget)
			return nil
		}
		// Results that stayed in the operator would be late for the next one.
		if err := op.Flush(); err != nil {
			return err
		}
		t.Contexts[t.at].Metrics.Watermark.Store(t.target)
		t.at++
	}
	if t.target == math.MaxInt64 {
		// For later tasks, an origin that has ended counts like one that is idle.
		t.setAsleep(true)
	}
	t.sendNotices()
	t.control(Element{Kind: Watermark, Time: t.target})
	if t.again {
		t.target = t.wm
		t.again = false
		t.at = 0
		return nil
	}
	t.advancing = false
	if t.phase == phaseClosing {
		return t.finish()
	}
	// The idle status has waited for the results of the advance.
	if t.idleNext && !t.idle {
		t.setIdle(true)
	}
	return nil
}

// readAhead reads one element during an advance if that lets a barrier pass. An element
// that must not overtake the timers is kept until the advance is done.
func (t *Task) readAhead(now time.Time) (took bool, err error) {
	afterFinal := t.wm == math.MaxInt64
	// Only an Interruptible operator can take the records that are ahead of a barrier.
	interruptible := t.interruptible != nil
	hasLateBarrier := interruptible && t.anyBarrierIsLate(now)
	if afterFinal || hasLateBarrier {
		// The barrier may be in the next epoch, whose elements poll does not return.
		if ended, err := t.endDueEpoch(); ended || err != nil {
			return true, err
		}
	}
	t.ready.collect(nil)
	for i := range t.ready.round(0) {
		// An input that has delivered the late barrier is not read further, even in at-least-once mode.
		urgent := hasLateBarrier && t.barrierIsLate(i, now)
		mayRead := urgent || afterFinal
		if t.blocked[i] || !mayRead {
			continue
		}
		e, ok := t.poll(i)
		if !ok {
			continue
		}
		// A record without a key, as of a broadcast input, can affect every key. It must therefore follow all timers,
		// even if a late barrier waits for it.
		affectsAllKeys := e.Kind == Data && !e.Batch.Keyed()
		interrupts := urgent && !affectsAllKeys
		if e.Kind.isBarrierOrEnd() || interrupts {
			return true, t.receive(i, e)
		}
		t.kept[i] = keptElement{e, true}
	}
	return false, nil
}

// isBarrierOrEnd reports whether an element of the kind may be received during any advance. A barrier may, because its
// snapshot notes the interrupted advance. The ends may, because the task forwards them only after the advance.
func (k Kind) isBarrierOrEnd() bool {
	return k == CheckpointBarrier || k == End || k == Loaded || k == Drained || k == BacklogEnd
}

// barrierIsLate reports whether an input has failed to deliver a barrier for maxBarrierWait.
func (t *Task) barrierIsLate(input int, now time.Time) bool {
	for _, b := range t.expected {
		if now.Sub(b.since) >= maxBarrierWait && t.align.awaits(input, b.id) {
			return true
		}
	}
	return false
}

// expect notes an announced barrier and forgets those that are complete or aborted.
func (t *Task) expect(id int64) {
	t.expected = slices.DeleteFunc(t.expected, func(b expectedBarrier) bool { return t.align.isResolved(b.id) })
	t.expected = append(t.expected, expectedBarrier{id, time.Now()})
}

// keptElement is what the task has taken from an input but not processed.
type keptElement struct {
	element Element
	ok      bool
}

// poll reads from a pending input, starting with its kept element. It keeps an element of the next epoch, which thereby
// blocks the input.
func (t *Task) poll(i int) (Element, bool) {
	k := &t.kept[i]
	if !k.ok {
		// The queue is empty while its slot is in use, so this watermark overtakes nothing. Its epoch needs no check,
		// because a task with epochs has no slots.
		if e, ok := t.ready.takeWaiting(i); ok {
			return e, true
		}
		e, ok := t.Inputs[i].Poll()
		if !ok {
			t.ready.remove(i)
			return Element{}, false
		}
		if t.Epoch.Member.Admits(e.Epoch) {
			return e, true
		}
		*k = keptElement{e, true}
	}
	if !t.Epoch.Member.Admits(k.element.Epoch) {
		return Element{}, false
	}
	e := k.element
	*k = keptElement{}
	return e, true
}

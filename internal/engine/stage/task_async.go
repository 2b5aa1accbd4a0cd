package stage

import (
	"slices"
	"time"
)

// Asynchronous is an operator whose results arrive later, from other goroutines, which then call
// Context.Wake. It heads its stage and has one input.
//
// The operator only queues the records that it receives, and emits only in Emit. It must accept
// records even if it is not ready, and must store all queued records in a snapshot.
type Asynchronous interface {
	// Ready reports whether the operator wants more records.
	Ready() bool
	// Fence queues a watermark of the input after the records received so far. A watermark that
	// is not above the previous one has no effect.
	Fence(wm int64)
	// QueueSplits queues changes after the records received so far, behind a fence. ReleasedSplits returns the changes
	// whose fence Emit has passed since the last call.
	QueueSplits([]SplitChange)
	ReleasedSplits() []SplitChange
	// Emit emits at most limit results, and returns the number of records that it has emitted or postponed. It stops
	// after the first fence that no record precedes any more.
	Emit(limit int) (n int, err error)
	// Released returns the last fence that Emit has passed, or math.MinInt64. empty is true if
	// neither a record nor a fence is queued.
	Released() (wm int64, empty bool)
	// Due returns the time after which Emit must be called even without a wake-up.
	Due() (d time.Duration, ok bool)
}

// Postponing is an Asynchronous operator that keeps records in its state until a later retry. These waiting records are
// not queued, so they hold back neither event time nor the end of the load or of the backlog.
type Postponing interface {
	// HasWaiting reports whether any record waits.
	HasWaiting() bool
	// AwaitWaiting notifies the operator that the task would end but for the waiting records.
	AwaitWaiting()
	// HasRetriesDue reports whether a retry that was due at the wall clock, or a call that follows from it, has yet to
	// end.
	HasRetriesDue(wall int64) bool
}

// asyncHead is the input side of a task whose first operator is Asynchronous. The event time, the
// idle status and the end of the task itself are those of the operator's output.
type asyncHead struct {
	Asynchronous
	// postponing is the same operator, or nil.
	postponing Postponing
	// idle and ended describe the inputs. They take effect when the operator is empty.
	idle, ended bool
	// draining is true while Sync waits for the operator to become empty.
	draining bool
}

func newAsyncHead(op Asynchronous) *asyncHead {
	postponing, _ := op.(Postponing)
	return &asyncHead{Asynchronous: op, postponing: postponing}
}

func (a *asyncHead) hasWaiting() bool { return a.postponing != nil && a.postponing.HasWaiting() }

// endsAfterResults reports whether all inputs of an Asynchronous operator have ended, so that End follows its results.
// That is not so while records wait, which can take days.
func (t *Task) endsAfterResults() bool {
	return t.async != nil && t.async.ended && !t.async.hasWaiting()
}

// hasRetriesDue is Postponing.HasRetriesDue for any task.
func (t *Task) hasRetriesDue(wall int64) bool {
	return t.async != nil && t.async.hasWaiting() && t.async.postponing.HasRetriesDue(wall)
}

// awaitsResults reports whether the task has an Asynchronous operator that is not empty.
func (t *Task) awaitsResults() bool {
	if t.async == nil {
		return false
	}
	_, empty := t.async.Released()
	return !empty
}

// stepAsync emits results and reads input. It does both, so that a steady flow of results cannot
// delay a barrier.
func (t *Task) stepAsync(now time.Time) (outcome, error) {
	did, err := t.emitResults()
	if err != nil {
		return worked, err
	}
	if t.async.draining && !t.awaitsResults() {
		t.async.draining = false
		t.Epoch.Drained()
	}
	// The end of the initial load or of the backlog passes once the operator is empty.
	mustEmpty := t.ends.needsResults()
	ready := t.async.Ready() && !mustEmpty && !t.async.draining
	if ready {
		// The operator has worked off any records that a late barrier has forced in.
		t.pauseSources(false)
		o, err := t.pollInputs(now)
		if err != nil {
			return worked, err
		}
		did = did || o == worked
	}
	// Even a ready operator needs this for a late barrier, because pollInputs takes only one element per step.
	if !ready || t.anyBarrierIsLate(now) {
		if took, err := t.readForBarrier(now); took || err != nil {
			return worked, err
		}
	}
	// Only results can let such a task go on, and the wait for them counts as work. A task with a closed output emits
	// no results, and just waits for barriers.
	needsResults := !ready || t.async.ended
	switch {
	case did:
		return worked, nil
	case needsResults && !t.outputClosed():
		return pending, nil
	}
	return noInput, nil
}

// emitResults passes on results, and then the change of event time that they have held back. It
// reports whether it did either.
func (t *Task) emitResults() (did bool, err error) {
	if t.outputClosed() {
		return false, nil
	}
	n, err := t.async.Emit(t.pacer.PollLimit())
	if err != nil {
		return true, err
	}
	t.pacer.Handled(n)
	changes := t.async.ReleasedSplits()
	if len(changes) > 0 {
		if err := t.passSplits(changes); err != nil {
			return true, err
		}
	}
	wm, empty := t.async.Released()
	if empty && t.endsAfterResults() {
		return true, t.beginClosing()
	}
	if empty && t.async.ended {
		// Only waiting records can have prevented the end above, so the operator is Postponing.
		t.async.postponing.AwaitWaiting()
	}
	idle := empty && t.async.idle
	if wm <= t.wm && idle == t.idle {
		return n > 0 || len(changes) > 0, nil
	}
	// The results must precede the idle status, which flushes only the writers.
	if err := t.flush(flushChain, forced); err != nil {
		return true, err
	}
	return true, t.eventTime(wm, idle)
}

// fence passes a change of the inputs' event time to the operator. The active status is forwarded
// at once, because it must precede the next result.
func (t *Task) fence(wm int64, idle bool) {
	t.async.Fence(wm)
	t.async.idle = idle
	if !idle {
		t.becomeActive()
	}
}

// readAheadLimit bounds the elements that one step of readForBarrier takes from an input. It
// exceeds what a channel normally holds, because a chained operator can make every step slow.
const readAheadLimit = 32

// readForBarrier reads what must not wait for the operator: control elements, and the batches ahead
// of a late barrier. It keeps any other batch for later, and reports whether it has read anything.
//
// Records are read ahead no sooner than during an advance. An upstream task that is firing timers
// therefore lets the barrier pass at the same time, and does not empty its state into the queue.
func (t *Task) readForBarrier(now time.Time) (took bool, err error) {
	t.ready.collect(nil)
	for i := range t.ready.round(0) {
		for n := 0; n < readAheadLimit && !t.blocked[i]; n++ {
			e, ok := t.poll(i)
			if !ok {
				break
			}
			if e.Kind == Data {
				if !t.barrierIsLate(i, now) {
					t.kept[i] = keptElement{e, true}
					break
				}
				t.pauseSources(true)
			}
			if err := t.receive(i, e); err != nil {
				return true, err
			}
			took = true
		}
	}
	return took, nil
}

// anyBarrierIsLate reports whether an announced barrier has been incomplete for maxBarrierWait.
func (t *Task) anyBarrierIsLate(now time.Time) bool {
	return slices.ContainsFunc(t.expected, func(b expectedBarrier) bool {
		return now.Sub(b.since) >= maxBarrierWait && !t.align.isResolved(b.id)
	})
}

// pauseSources closes or opens the gates of the upstream sources. Without them, each barrier would
// move the refilled queues into an operator that may never catch up.
func (t *Task) pauseSources(pause bool) {
	// A gate counts its holders, so the calls of Close and Open must alternate.
	if t.upstreamClosed == pause {
		return
	}
	t.upstreamClosed = pause
	for _, g := range t.Upstream {
		if pause {
			g.Close()
		} else {
			g.Open()
		}
	}
}

// asyncSleep shortens a sleep of d so that it ends when the operator is due, or when a barrier
// after a kept batch becomes late.
func (t *Task) asyncSleep(d time.Duration) time.Duration {
	if due, ok := t.async.Due(); ok {
		d = min(d, due)
	}
	for _, b := range t.expected {
		for i := range t.kept {
			// An element of the next epoch cannot be read even for a late barrier, so the task would spin for it.
			readable := t.kept[i].ok && t.Epoch.Member.Admits(t.kept[i].element.Epoch)
			if readable && t.align.awaits(i, b.id) {
				d = min(d, maxBarrierWait-time.Since(b.since))
			}
		}
	}
	return max(d, 0)
}

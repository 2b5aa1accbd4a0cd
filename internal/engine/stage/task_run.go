package stage

import (
	"cmp"
	"context"
	"math"
	"time"
)

// Run opens the operators, works until ctx ends or something fails, and
// closes them. It returns the first error, or the cause of ctx's end.
func (t *Task) Run(ctx context.Context) (err error) {
	defer t.close(func(c *Context, err error) { c.Logger.Warn("closing an operator", "error", WithoutContent(ctx, err)) })
	defer t.recovered(&err)
	t.trackActivity()
	if err := t.open(); err != nil {
		return err
	}
	t.Utilization.begin(&t.Utilization.Busy, t.last)
	defer t.Utilization.begin(nil, t.last)
	return t.loop(ctx)
}

// open begins with the last operator, so that each operator can emit as soon as it is open.
func (t *Task) open() error {
	if t.BeforeOpen != nil {
		if err := t.BeforeOpen(); err != nil {
			return err
		}
	}
	for i := len(t.Operators) - 1; i >= 0; i-- {
		t.Contexts[i].enter()
		if err := t.Operators[i].Open(t.Contexts[i]); err != nil {
			return err
		}
	}
	if t.OnOpened != nil {
		if err := t.OnOpened(); err != nil {
			return err
		}
	}
	t.resumeAdvance()
	// An operator can be restored within its advance to the final watermark, as that of a complete table is. Loaded
	// cannot pass during an advance, so take a step now. Without timers, that step ends the advance.
	if t.wm == math.MaxInt64 {
		if err := t.advance(); err != nil {
			return err
		}
	}
	t.start = time.Now()
	t.last = t.start
	t.lastWatermark = t.start
	if _, err := t.passLoaded(); err != nil { // A restored load precedes the first barrier.
		return err
	}
	return t.attachReads()
}

func (t *Task) close(failed func(*Context, error)) {
	t.detachReads()
	t.Epoch.Table.Close()
	// A gate outlives a restart of its region, so a task must not leave it closed.
	t.pauseSources(false)
	for i, op := range t.Operators {
		if err := closeOperator(op); err != nil {
			failed(t.Contexts[i], err)
		}
	}
}

// loop takes steps until ctx ends or a step fails.
//
// A task that finds no work does not wait at once. It announces the wait to its Waker and takes one more step. Work that
// arrives before the announcement is found by that step, and work that arrives after it wakes the task. If that step
// has another outcome than the first, the task announces the wait again, because other events must wake it.
func (t *Task) loop(ctx context.Context) error {
	t.timer = time.NewTimer(time.Hour)
	defer t.timer.Stop()
	// All tasks share ctx.Done(), so a select on it would take one common lock for every wait.
	defer context.AfterFunc(ctx, t.Waker.Wake)()
	// preparedFor is the outcome for which the task has announced a wait, or worked if it has announced none.
	preparedFor := worked
	t.pacer.start(time.Now())
	for {
		if ctx.Err() != nil {
			t.completeAtEnd()
			return context.Cause(ctx)
		}
		now := time.Now()
		// Messages are handled outside the step, so that they pass even while an output is full.
		if err := t.handleMessages(); err != nil {
			return err
		}
		o, err := t.step(now)
		// User code may have recovered a failure, so that the step has returned no error.
		if err := cmp.Or(err, t.aborted); err != nil {
			return err
		}
		if o == worked {
			if preparedFor != worked {
				t.Waker.CancelWait()
				preparedFor = worked
			}
			if t.streak {
				t.Utilization.Gaps.Add(int64(now.Sub(t.lastWork)))
			}
			t.lastWork = now
			t.streak = true
			if err := t.flushAfterStep(now); err != nil {
				return err
			}
			continue
		}
		if o != preparedFor {
			scope := t.flushing.beforeWait(o, now)
			if err := t.flush(scope, whileIdle); err != nil {
				return err
			}
			t.prepareWait(o)
			preparedFor = o
			continue // Check for work once more before waiting.
		}
		// A task that waits for room or for results still has work in its epoch.
		if o == noInput {
			if err := t.rest(); err != nil {
				return err
			}
		}
		t.wait(o)
		// Operators run only within an epoch, and the next message or step may call one.
		t.Epoch.Member.Resume()
		preparedFor = worked
		t.streak = false
	}
}

// beginClosing begins the last advance, which ends with finish.
func (t *Task) beginClosing() error {
	t.phase = max(t.phase, phaseClosing)
	return t.beginAdvance(math.MaxInt64)
}

// finish ends the input of the chain.
func (t *Task) finish() error {
	t.ends.endInput()
	err := t.each(func(op Operator) error {
		if err := op.EndInput(); err != nil {
			return err
		}
		return op.Flush()
	})
	if err != nil {
		return err
	}
	// This is false if a drain has ended the load early. Views must not show such a partial table.
	if t.ends.loaded() {
		t.Epoch.Table.Loaded()
	}
	if err := t.Epoch.Table.EndInput(); err != nil {
		return t.tableError(err)
	}
	t.observeSource()
	t.sendEnd()
	t.phase = phaseDone
	t.Host.Ended(t.ID)
	return nil
}

package stage

import (
	"cmp"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"

	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/memory"
)

// recovered aborts the task if the function that defers it panics or fails. That function then returns
// the first failure of the task, whatever user code has made of it.
func (t *Task) recovered(err *error) {
	if p := recover(); p != nil && t.aborted == nil {
		_, inEngine := panicSite(t.runsForKey())
		t.aborted = t.panicked(p, inEngine)
	}
	t.aborted = cmp.Or(t.aborted, *err)
	*err = t.aborted
}

// Abort fails the task before it passes on another batch or barrier. The engine calls it, on the
// stage's goroutine, before it panics with err under user code, which could recover the panic.
func (c *Context) Abort(err error) {
	switch t := c.task; {
	case t == nil || t.aborted != nil:
	case errors.Is(err, memory.ErrTooLarge):
		// The operator is named here, because none of its user code may be running.
		t.aborted = fmt.Errorf("%s, operator %q: %w", t.where(), c.Operator, err)
	default:
		t.aborted = t.panicked(err, true)
	}
}

// Aborted returns the first failure of the task, or nil.
func (c *Context) Aborted() error {
	if c.task == nil {
		return nil
	}
	return c.task.aborted
}

func (t *Task) where() string { return fmt.Sprintf("stage %s, subtask %d", t.ID.Stage, t.ID.Subtask) }

// panicked converts a panic into an error. The state backend panics if its memory is exhausted, its disk fails
// or a value is too large, because the current record cannot be completed. Those errors need no stack trace.
func (t *Task) panicked(p any, inEngine bool) error {
	where := t.where()
	cause, _ := p.(error)
	if errors.Is(cause, memory.ErrBudget) || errors.Is(cause, heap.ErrTier) {
		return fmt.Errorf("%s: %w", where, cause)
	}
	err := cause
	if !errors.Is(cause, memory.ErrTooLarge) {
		err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
	}
	// If several operators of the chain run user code, the last was called by the others.
	for _, c := range slices.Backward(t.Contexts) {
		if c.running == nil {
			continue
		}
		if running, forKey := c.running.Running(); running {
			return fmt.Errorf("%s, %s: %w", where, c.describeRunning(c.running, forKey), c.withRecord(err, !inEngine && causedByRecord(cause)))
		}
	}
	return fmt.Errorf("%s: %w", where, err)
}

func (c *Context) describeRunning(w PanicContext, forKey bool) string {
	text := fmt.Sprintf("operator %q", c.Operator)
	if key := w.Key(); forKey && key != "" {
		text += ", key " + c.ShowKey(key)
	}
	return text
}

func closeOperator(op Operator) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("close: panic: %v\n%s", p, debug.Stack())
		}
	}()
	return op.Close()
}

// runsForKey reports whether an operator of the chain is working on a key.
func (t *Task) runsForKey() bool { return slices.ContainsFunc(t.Contexts, (*Context).runsForKey) }

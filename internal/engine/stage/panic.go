package stage

import (
	"errors"
	"fmt"
	"runtime/debug"

	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/memory"
)

// recovered converts a panic into the error of the function that defers it.
func (t *Task) recovered(err *error) {
	if p := recover(); p != nil {
		*err = t.panicked(p)
	}
}

// panicked converts a panic into an error. The state backend panics if its memory is exhausted or
// its disk fails, because the current record cannot be completed. Those errors need no stack trace.
func (t *Task) panicked(p any) error {
	where := fmt.Sprintf("stage %s, subtask %d", t.ID.Stage, t.ID.Subtask)
	if err, ok := p.(error); ok && (errors.Is(err, memory.ErrBudget) || errors.Is(err, heap.ErrTier)) {
		return fmt.Errorf("%s: %w", where, err)
	}
	return fmt.Errorf("%s%s: panic: %v\n%s", where, t.runningOperator(), p, debug.Stack())
}

// runningOperator names the operator whose user code was running, and its key. If several operators of the
// chain are running, the last was called by the others.
func (t *Task) runningOperator() string {
	for i := len(t.Operators) - 1; i >= 0; i-- {
		w, ok := t.Operators[i].(PanicContext)
		if !ok {
			continue
		}
		if running, forKey := w.Running(); running {
			return ", " + describe(t.Contexts[i].Operator, w, forKey)
		}
	}
	return ""
}

func describe(operator string, w PanicContext, forKey bool) string {
	text := fmt.Sprintf("operator %q", operator)
	if key := w.Key(); forKey && key != "" {
		text += ", key " + key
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

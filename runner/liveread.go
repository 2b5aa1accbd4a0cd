package runner

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/engine/liveread"
	"github.com/weirstream/weir/state"
)

// Value returns a copy of the current value of a key in a keyed state of a running job, and false if the
// key has no value or its value has expired:
//
//	total, found, err := runner.Value[int64](ctx, job, "totals", "sum", "ann")
//
// h is the result of [Start], or of [HandleOf] in a service.
// operator is the operator's id, and name is the name of the state. K is the operator's key type. V is
// the type of a value or reducing state, the result type of an aggregating state, []T for a list, and
// map[K]V for a map. Other types, unknown names and a collection above 1 MiB are errors, and so is a
// value that does not fit into the free memory of the process.
//
// The value can be ahead of the sinks, and a failure can undo it. The read changes nothing, and renews
// no time to live. It waits for the current step of the key's subtask, or until ctx ends, so the job's
// own functions must not call it. The error may wrap [state.ErrNotReady] or [state.ErrTooManyReads].
// After the end of the job it also wraps [ErrEnded].
func Value[V any, K comparable](ctx context.Context, h *Handle, operator, name string, key K) (v V, found bool, err error) {
	target, err := h.readTarget(operator)
	if err == nil {
		v, found, err = liveread.Get[V](ctx, target, name, key)
	}
	return v, found, h.readError(operator, err)
}

// CommittedValues is like [Value], but waits for the next checkpoint and returns the values that up to
// 1,000 keys have in it. No failure undoes them. The result omits the keys without a value. It is an
// error if the job takes no checkpoints.
func CommittedValues[V any, K comparable](ctx context.Context, h *Handle, operator, name string, keys ...K) (values map[K]V, err error) {
	target, err := h.readTarget(operator)
	if err == nil {
		values, err = liveread.GetCommitted[V](ctx, target, name, keys)
	}
	return values, h.readError(operator, err)
}

var errNoHandle = errors.New("the handle is nil; pass the result of runner.Start, or of runner.HandleOf for the context that the service has received")

func (h *Handle) readTarget(operator string) (*liveread.Target, error) {
	if h == nil {
		return nil, errNoHandle
	}
	return liveread.Find(h.x.engine.Plan(), operator)
}

func (h *Handle) readError(operator string, err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, state.ErrNotReady) && h.hasEnded() {
		err = fmt.Errorf("%w: %w", state.ErrNotReady, ErrEnded)
	}
	return fmt.Errorf("read operator %q: %w", operator, err)
}

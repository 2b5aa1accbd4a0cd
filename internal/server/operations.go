package server

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/control/rest"
)

// resultRetention is how long the result of an operation remains available.
const resultRetention = 5 * time.Minute

// operations tracks asynchronous operations by trigger id.
type operations struct {
	ctx    context.Context
	cancel context.CancelFunc
	group  sync.WaitGroup
	now    func() time.Time

	mu  sync.Mutex
	ops map[string]*operation
	// changed is closed and replaced when an operation ends or a client fetches its result.
	changed chan struct{}
}

// operationKind names an operation in messages. A trigger id belongs to one kind.
type operationKind string

const (
	checkpointKind operationKind = "checkpoint"
	savepointKind  operationKind = "savepoint"
	stopKind       operationKind = "stop"
	drainKind      operationKind = "stop with drain"
	disposalKind   operationKind = "savepoint disposal"
)

type operation struct {
	kind operationKind
	// result is nil while the operation is in progress.
	result *rest.Operation
	ended  time.Time
	// seen is true once a client has received the result.
	seen bool
}

func newOperations(now func() time.Time) *operations {
	o := &operations{now: now, ops: map[string]*operation{}, changed: make(chan struct{})}
	o.ctx, o.cancel = context.WithCancel(context.Background())
	return o
}

// start runs an operation in a goroutine if admit returns nil, and reports whether it did. A known
// id starts nothing: the request either repeats the first request or conflicts with it.
func (o *operations) start(id string, kind operationKind, admit func() error, do func(context.Context) rest.Operation) (started bool, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for known, op := range o.ops {
		if op.result != nil && o.now().Sub(op.ended) > resultRetention {
			delete(o.ops, known)
		}
	}
	if op := o.ops[id]; op != nil {
		return false, op.conflict(id, kind)
	}
	if err := admit(); err != nil {
		return false, err
	}
	op := &operation{kind: kind}
	o.ops[id] = op
	o.group.Go(func() {
		result := do(o.ctx)
		o.change(func() { op.result, op.ended = &result, o.now() })
	})
	return true, nil
}

// conflict returns the error for a request that repeats the operation's id, or nil
// if the operation does what the request asks for.
func (op *operation) conflict(id string, kind operationKind) error {
	switch {
	case op.kind != kind:
		return httpErrorf(http.StatusConflict, "triggerId %s belongs to a %s, not to a %s: use a new triggerId", id, op.kind, kind)
	case op.result != nil && op.result.FailureCause != nil:
		return httpErrorf(http.StatusConflict, "triggerId %s belongs to a %s that failed: %s. Use a new triggerId to try again", id, kind, op.result.FailureCause.StackTrace)
	}
	return nil
}

// change calls f with the lock held and wakes the goroutines that wait on changed.
func (o *operations) change(f func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	f()
	close(o.changed)
	o.changed = make(chan struct{})
}

func (o *operations) status(id string) (st rest.TriggerStatus, known bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	op := o.ops[id]
	if op == nil {
		return st, false
	}
	st.Status.ID = rest.TriggerInProgress
	if op.result != nil {
		st.Status.ID, st.Operation = rest.TriggerCompleted, op.result
	}
	return st, true
}

func (o *operations) seen(id string) {
	o.change(func() {
		if op := o.ops[id]; op != nil {
			op.seen = true
		}
	})
}

// unseen reports whether an operation is in progress or has a retained result that no client has
// fetched. The channel is closed at the next change.
func (o *operations) unseen() (bool, <-chan struct{}) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, op := range o.ops {
		if !op.seen && (op.result == nil || o.now().Sub(op.ended) <= resultRetention) {
			return true, o.changed
		}
	}
	return false, o.changed
}

func (o *operations) linger(ctx context.Context) {
	for {
		unseen, changed := o.unseen()
		if !unseen {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

func (o *operations) close() {
	o.cancel()
	o.group.Wait()
}

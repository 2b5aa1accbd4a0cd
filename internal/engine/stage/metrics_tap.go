package stage

import (
	"cmp"
	"context"
	"runtime/pprof"
	"sync/atomic"

	"github.com/weirstream/weir/internal/engine/graph"
)

// OperatorLabel is the key of the profiler label whose value is the id of the running operator.
const OperatorLabel = "weir_operator"

// Tap counts the records on one edge in one subtask, and shows them to a watcher on request. Its
// cost is per batch. Any goroutine may use it.
type Tap struct {
	Records atomic.Int64
	watcher atomic.Pointer[Watcher]
}

// Watcher is called with each record of a batch and its event time, until it returns false. It runs
// on the stage's goroutine before the consumer receives the batch. It must not block, and must not
// keep the record, which the consumer may change.
type Watcher func(record any, eventTime int64) (more bool)

// Watch installs w until stop is called. It fails if the tap has a watcher already. w may be called
// for one more batch after stop has returned.
func (t *Tap) Watch(w Watcher) (stop func(), ok bool) {
	if !t.watcher.CompareAndSwap(nil, &w) {
		return nil, false
	}
	return func() { t.watcher.CompareAndSwap(&w, nil) }, true
}

// Connection is an edge with its tap.
type Connection struct {
	// Receiver is the Receiver of the consumer, or of the Writer of an edge that leaves the stage.
	Receiver *Receiver
	Tap      *Tap
	// From and To are the operators at both ends. To is nil if the edge leaves the stage.
	From, To *Context
	// The edge is Consumer.Inputs[Port].
	Consumer *graph.Node
	Port     int
	// Restored is the time up to which windows may have fired in any subtask of Consumer before a
	// restore, or math.MinInt64.
	Restored int64
}

// Tapped returns the receiver to which the host connects the producer.
func (c *Connection) Tapped() *Receiver {
	if c.Receiver.connected != nil {
		c.Receiver.connected(*c)
	}
	r := &Receiver{Receive: c.receive}
	if c.Consumer != nil {
		if edge, ok := c.Consumer.Inputs[c.Port].Body.(EdgeFactory); ok {
			r.records = edge.Layout().Records.Reflect
			r.access = c.access(r.records)
		}
	}
	return r
}

// receive may run on the stack of the producer's user code, which could recover
// a panic of the consumer. It therefore never panics, and any failure aborts the task.
func (c *Connection) receive(b *Rows) (err error) {
	if err := c.From.Aborted(); err != nil {
		return err
	}
	if t := c.From.task; t != nil {
		defer t.recovered(&err)
	}
	// The task's loop notices a cancellation only after a call, which may emit any number of batches.
	if ctx := c.From.Context; ctx != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	c.Tap.Records.Add(int64(b.Len()))
	if w := c.Tap.watcher.Load(); w != nil {
		for i, time := range b.Times {
			if !(*w)(b.Layout.Records.Value(b.Val(i)), time) {
				break
			}
		}
	}
	if c.To == nil {
		return c.Receiver.Receive(b)
	}
	c.To.enter()
	c.To.Current.Batch = b
	c.To.Current.Index = NoRecord
	err = c.Receiver.Receive(b)
	c.To.Current.Batch = nil
	c.From.enter()
	return err
}

// activity is what marks an operator as the one that its task is running.
type activity struct {
	labels      context.Context
	utilization *Utilization
	index       int32
}

// trackActivity makes Context.enter effective. Only a task with its own goroutine may set labels.
func (t *Task) trackActivity() {
	for i, c := range t.Contexts {
		parent := c.Context
		if parent == nil {
			parent = context.Background()
		}
		c.activity = &activity{pprof.WithLabels(parent, pprof.Labels(OperatorLabel, c.Operator)), t.Utilization, int32(i)}
	}
}

// enter attributes the time from now on to the operator, for the profiler and in Utilization.Operator. The
// goroutines that the operator starts inherit the label.
func (c *Context) enter() {
	if a := c.activity; a != nil {
		pprof.SetGoroutineLabels(a.labels)
		a.utilization.Operator.Store(a.index)
	}
}

// each calls fn with the operators in chain order, until it fails.
func (t *Task) each(fn func(Operator) error) error {
	for i, op := range t.Operators {
		t.Contexts[i].enter()
		if err := cmp.Or(fn(op), t.aborted); err != nil {
			return err
		}
	}
	t.Contexts[0].enter()
	return nil
}

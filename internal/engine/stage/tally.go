package stage

import (
	"context"
	"sync/atomic"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/health"
)

// Tally is how one subtask reports the records that have one reason. It raises the reason's named counter, adds the
// records to the operator's balance, and drives the warning. Only the subtask's goroutine uses it.
type Tally struct {
	drops   *health.Drops
	metrics *Metrics
	// counter is nil until it is first needed, so that a reason without records costs no series.
	counterName string
	counter     *atomic.Int64
	deferred    int64
}

// Example identifies a record for a warning, and gives the cause with its remedy. It is called only if a warning needs
// it.
type Example func() (record, cause string)

// Tally returns a new handle for a reason. That takes a lock, so an operator keeps the handle of a frequent reason.
func (c *Context) Tally(reason health.Reason) *Tally {
	return &Tally{drops: health.DropsOf(c.Context, reason), metrics: c.Metrics, counterName: reason.Describe().Counter}
}

// Exported makes the named counter exist before the first record, and returns t.
func (t *Tally) Exported() *Tally {
	if t.counter == nil && t.counterName != "" {
		t.counter = t.metrics.Counter(t.counterName)
	}
	return t
}

// Add reports n records at once, with atomics that the subtasks share. example may be nil if the reason has no message.
func (t *Tally) Add(n int64, example Example) {
	if n > 0 {
		t.Defer(n, example)
		t.Publish()
	}
}

// Defer is Add for a reason that may apply to most records. They count from the next Publish on.
func (t *Tally) Defer(n int64, example Example) {
	t.deferred += n
	if example != nil && t.drops.NeedsExample() {
		t.drops.SetExample(example())
	}
}

// Publish reports the records of Defer.
func (t *Tally) Publish() {
	n := t.deferred
	if n == 0 {
		return
	}
	t.deferred = 0
	if counter := t.Exported().counter; counter != nil {
		counter.Add(n)
	}
	t.drops.Add(n)
}

// ReportCounted adds what a connector has counted under a name to the balance of the operator of ctx, if the name
// stands for a reason.
func ReportCounted(ctx context.Context, name string, n int64) {
	switch name {
	case connector.SkippedCounter:
		health.DropsOf(ctx, health.Skipped).Add(n)
	case health.ConflictsCounter:
		health.DropsOf(ctx, health.Conflict).Add(n)
	}
}

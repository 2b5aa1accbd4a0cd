//go:build long

package async_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/stream"
)

// A job calls the web hooks of ten customers, in the order of each customer's events. One customer's server is down.

const customers, events = 10, 50_000

// hooks accepts each customer's events in order, and repeats of earlier ones.
type hooks struct {
	mu       sync.Mutex
	down     bool
	accepted [customers]int64
	skipped  int
}

func (h *hooks) call(_ context.Context, event int64) (int64, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	customer, number := event%customers, event/customers
	switch {
	case h.down && customer == 0:
		return 0, errors.New("service unavailable")
	case number > h.accepted[customer]:
		h.skipped++
	case number == h.accepted[customer]:
		h.accepted[customer]++
	}
	return event, nil
}

func (h *hooks) want(t *testing.T, accepted int64) {
	t.Helper()
	h.mu.Lock()
	defer h.mu.Unlock()
	var got int64
	for _, n := range h.accepted {
		got += n
	}
	if got != accepted || h.skipped > 0 {
		t.Fatalf("%d of %d events were delivered, and %d have overtaken an earlier one of their customer", got, accepted, h.skipped)
	}
}

func TestOneFailingKeyHoldsUpNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &hooks{down: true}
		o := local.Options{Parallelism: 2, Checkpoint: checkpoint.Options{Dir: t.TempDir(), Interval: time.Second}}
		r := start(t, o, func(j *stream.Job) {
			byCustomer := stream.KeyBy(inOrder(j, events), func(event int64) int64 { return event % customers })
			called := stream.KeyedAsyncMap(byCustomer, "call", h.call,
				stream.AsyncRetryLater(time.Hour, events), stream.AsyncRetry{MaxDelay: 200 * ms})
			stream.To(called, "out", connector.Discard[int64]())
		})
		elapse(t, 3*time.Second)
		h.want(t, events-events/customers)
		h.mu.Lock()
		h.down = false
		h.mu.Unlock()
		r.finish()
		h.want(t, events)
	})
}

// inOrder returns the numbers below n from one subtask.
func inOrder(j *stream.Job, n int64) stream.Stream[int64] {
	return stream.FromWith(j, "numbers", datagen.Source(n, func(i int64) int64 { return i }), []stream.Option{stream.Parallelism(1)})
}

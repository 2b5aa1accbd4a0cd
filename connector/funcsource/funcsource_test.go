package funcsource_test

import (
	"context"
	"errors"
	"log/slog"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/funcsource"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/state"
)

type testSource = connector.Source[int, funcsource.Split, funcsource.Split]

func want[V any](t *testing.T, what string, got, wanted V) {
	t.Helper()
	if !reflect.DeepEqual(got, wanted) {
		t.Fatalf("%s: got %v, want %v", what, got, wanted)
	}
}

// attempt drives a source without the engine, in a synctest bubble.
type attempt struct {
	*connectortest.SourceRun[int, funcsource.Split, funcsource.Split]
	t        *testing.T
	requests int
}

func begin(t *testing.T, source testSource) *attempt {
	t.Helper()
	return beginIn(t.Context(), t, source)
}

func beginIn(ctx context.Context, t *testing.T, source testSource) *attempt {
	t.Helper()
	a := &attempt{t: t}
	ctx = jobcontext.With(ctx, func(v *jobcontext.Values) { v.RequestCheckpoint = func() { a.requests++ } })
	var err error
	if a.SourceRun, err = connectortest.StartSource(source, 2, nil, &connectortest.Context{Ctx: ctx, Interval: time.Hour}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(a.end)
	return a
}

func (a *attempt) end() {
	if a.SourceRun != nil {
		want(a.t, "the error of Close", a.Close(), nil)
		a.SourceRun = nil
	}
}

// run works until everything waits.
func (a *attempt) run() error {
	for {
		synctest.Wait()
		if progress, err := a.Step(); !progress || err != nil {
			return err
		}
	}
}

func (a *attempt) settle() {
	a.t.Helper()
	want(a.t, "the source's error", a.run(), nil)
}

func (a *attempt) snapshot(id int64) {
	a.t.Helper()
	_, err := a.Snapshot(id)
	want(a.t, "the snapshot's error", err, nil)
}

func (a *attempt) complete(id int64) {
	a.t.Helper()
	want(a.t, "the completion's error", a.Complete(id), nil)
}

func (a *attempt) gauge(name string) int64 {
	value, _ := a.Context.Gauge(name, "")
	return value
}

var errWaiting = errors.New("the call has not returned")

// send calls Send in the background. result returns errWaiting until the call has returned.
func send(ctx context.Context, source *funcsource.Source[int], n int) (result func() error) {
	done := make(chan struct{})
	var err error
	go func() {
		defer close(done)
		err = source.Send(ctx, n)
	}()
	synctest.Wait()
	return func() error {
		synctest.Wait()
		select {
		case <-done:
			return err
		default:
			return errWaiting
		}
	}
}

// Dedupe forgets its keys only while the source is caught up, and under steady traffic a checkpoint is always pending.
func TestASourceThatAwaitsACheckpointIsCaughtUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := funcsource.New[int]()
		a := begin(t, source)
		a.settle()
		caughtUp := func() bool {
			at, _ := connector.CaughtUp(a.Reader(0), funcsource.Split{}.SplitID())
			return !at.IsZero()
		}
		result := send(t.Context(), source, 1)
		want(t, "caught up before the poll", caughtUp(), false)
		a.settle()
		want(t, "the result", result(), errWaiting)
		want(t, "caught up after the poll", caughtUp(), true)
	})
}

func TestSendWaitsForACheckpointThatHoldsTheRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := funcsource.New[int]()
		a := begin(t, source)
		first, second := send(t.Context(), source, 1), send(t.Context(), source, 2)
		a.settle()
		want(t, "requests for two senders", a.requests, 1)
		unread := send(t.Context(), source, 3)
		a.snapshot(1)
		a.settle()
		want(t, "requests after the barrier", a.requests, 2)
		want(t, "results before the completion", []error{first(), second()}, []error{errWaiting, errWaiting})
		a.complete(1)
		want(t, "results", []error{first(), second(), unread()}, []error{nil, nil, errWaiting})
		a.snapshot(2) // It never completes.
		a.snapshot(3)
		a.complete(3)
		want(t, "the result after a failed checkpoint", unread(), nil)
		want(t, "records", a.Values(), []int{1, 2, 3})
	})
}

func TestSendWaitsWhileTheJobIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := funcsource.New[int](funcsource.MaxPending(1))
		a := begin(t, source)
		impatient, giveUp := context.WithCancel(t.Context())
		first := send(impatient, source, 1)
		second := send(impatient, source, 2)
		third := send(t.Context(), source, 3)
		giveUp()
		expect.Error(t, first(), "may or may not count", "waiting for the job to read it", "context canceled")
		want(t, "the gauge", a.gauge("pendingRecords"), 1)
		expect.Error(t, second(), "was not sent", "context canceled")
		a.settle()
		want(t, "records while the abandoned one takes the room", a.Values(), []int{1})
		a.snapshot(1)
		a.complete(1)
		a.settle()
		want(t, "records", a.Values(), []int{1, 3})
		want(t, "the last result", third(), errWaiting)
	})
}

func TestSendAcrossAttempts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := funcsource.New[int](funcsource.MaxPending(2))
		expect.ErrorIs(t, source.Send(t.Context(), 0), state.ErrNotReady)
		emitted := send(t.Context(), source, 1) // It waits for the start.
		a := begin(t, source)
		a.settle()
		a.snapshot(1)
		queued, blocked := send(t.Context(), source, 2), send(t.Context(), source, 3)
		a.end()
		expect.Error(t, emitted(), "may or may not count")
		want(t, "an emitted record is reported as unseen", errors.Is(emitted(), state.ErrNotReady), false)
		expect.ErrorIs(t, queued(), state.ErrNotReady)
		expect.ErrorIs(t, blocked(), state.ErrNotReady)

		a = begin(t, source)
		send(t.Context(), source, 4)
		a.settle()
		want(t, "records of the next attempt", a.Values(), []int{4})
		want(t, "the error of a region's restart", a.FailReader(0), nil)
		last := send(t.Context(), source, 5)
		a.settle()
		a.snapshot(2)
		a.complete(2)
		want(t, "the result after a region's restart", last(), nil)
	})
}

// testQueue emits the batches that a test gives it, and lists what is acknowledged.
type testQueue struct {
	batches chan []int
	// before runs in each acknowledgment.
	before func(context.Context) error

	mu    sync.Mutex
	acked [][]int
}

func newQueue(batches ...[]int) *testQueue {
	q := &testQueue{batches: make(chan []int, 100), before: func(context.Context) error { return nil }}
	for _, b := range batches {
		q.batches <- b
	}
	return q
}

func (q *testQueue) receive(connection context.Context, emit funcsource.Emit[int]) error {
	for {
		select {
		case <-connection.Done():
			return nil
		case batch := <-q.batches:
			if err := emit(func(ctx context.Context) error {
				if err := errors.Join(q.before(ctx), connection.Err()); err != nil {
					return err
				}
				q.mu.Lock()
				defer q.mu.Unlock()
				q.acked = append(q.acked, batch)
				return nil
			}, batch...); err != nil {
				return err
			}
		}
	}
}

func (q *testQueue) acknowledged() [][]int {
	synctest.Wait()
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.acked
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// checkpoint takes and completes a checkpoint of all that was emitted.
func (a *attempt) checkpoint(id int64) {
	a.t.Helper()
	a.settle()
	a.snapshot(id)
	a.complete(id)
}

func TestABatchIsAcknowledgedWhenACheckpointHoldsAllOfIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue([]int{1}, []int{2, 3}, nil)
		a := begin(t, funcsource.Receive(q.receive))
		a.Batch = 2
		synctest.Wait()
		want(t, "the error of the first poll", a.Count(t.Context(), 2), nil)
		a.snapshot(1)
		want(t, "acknowledged at the barrier", q.acknowledged(), nil)
		a.complete(1)
		want(t, "acknowledged", q.acknowledged(), [][]int{{1}})
		a.checkpoint(2)
		want(t, "acknowledged in the end", q.acknowledged(), [][]int{{1}, {2, 3}, nil})

		q.batches <- nil
		before := a.requests
		a.settle()
		want(t, "requests for a message without records", a.requests, before+1)
	})
}

func TestAPartOfABatchRequestsACheckpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := begin(t, funcsource.Receive(newQueue([]int{1, 2}).receive))
		a.Batch = 1
		want(t, "the error of the first poll", a.Count(t.Context(), 1), nil)
		want(t, "the error of the pause", a.Pause(0, []string{"records"}, nil), nil)
		a.settle()
		want(t, "requests", a.requests, 1)
	})
}

func TestUnreadRecordsAreAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source, monitor := funcsource.New[int](), health.NewMonitor(slog.New(slog.DiscardHandler))
		a := beginIn(health.NewContext(t.Context(), monitor), t, source)
		send(t.Context(), source, 1)
		<-time.After(time.Minute)
		if problems := monitor.Problems(); len(problems) != 1 || !strings.Contains(problems[0].Cause, "watermark alignment") {
			t.Fatalf("got the problems %v", problems)
		}
		a.settle()
		<-time.After(time.Minute)
		want(t, "problems after the record was read", len(monitor.Problems()), 0)
	})
}

func TestEmitWaitsForAcknowledgments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue([]int{1}, []int{2, 3, 4}, []int{5})
		a := begin(t, funcsource.Receive(q.receive, funcsource.MaxPending(2)))
		status := func() connector.Status {
			s, _ := a.Reader(0).Poll(connector.NewOutput[int](1))
			return s
		}
		for id, records := range []int{1, 4, 5} {
			a.settle()
			want(t, "records", len(a.Values()), records)
			want(t, "the status while records wait", status(), connector.Held)
			a.checkpoint(int64(id + 1))
		}
		a.settle()
		want(t, "the status of a source that may become idle", status(), connector.Nothing)
	})
}

func TestTheEndWaitsForAcknowledgments(t *testing.T) {
	for _, c := range []struct {
		name               string
		concurrent         int
		delay, took        time.Duration
		acknowledgedAtLast int
	}{
		{"in turn", 1, 50 * time.Millisecond, 200 * time.Millisecond, 4},
		{"at once", 4, 50 * time.Millisecond, 50 * time.Millisecond, 4},
		{"a silent queue", 1, time.Hour, 10 * time.Second, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := newQueue([]int{1}, []int{2}, []int{3}, []int{4})
				q.before = func(ctx context.Context) error { return pause(ctx, c.delay) }
				a := begin(t, funcsource.Receive(q.receive, funcsource.ConcurrentAcks(c.concurrent)))
				a.checkpoint(1)
				start := time.Now()
				a.end()
				want(t, "virtual time", time.Since(start), c.took)
				want(t, "acknowledgments", len(q.acknowledged()), c.acknowledgedAtLast)
			})
		})
	}
}

func TestFailingAcknowledgments(t *testing.T) {
	errDown := errors.New("the queue is down")
	for _, c := range []struct {
		name  string
		ack   func(ctx context.Context, call int) error
		calls int
		err   string
	}{
		{"recovers", func(_ context.Context, call int) error { return map[bool]error{true: errDown}[call < 3] }, 4, ""},
		{"stays down", func(context.Context, int) error { return errDown }, 8, "the queue is down"},
		{"fatal", func(context.Context, int) error { return connector.Fatal(errDown) }, 1, "the queue is down"},
		{"silent", func(ctx context.Context, _ int) error { return pause(ctx, time.Hour) }, 4, "deadline exceeded"},
		{"panics", func(context.Context, int) error { panic("no connection") }, 1, "panic: no connection"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q, calls := newQueue([]int{1}, []int{2}), 0
				q.before = func(ctx context.Context) error { calls++; return c.ack(ctx, calls) }
				a := begin(t, funcsource.Receive(q.receive))
				a.checkpoint(1)
				<-time.After(10 * time.Minute)
				if err := a.run(); c.err == "" {
					want(t, "error", err, nil)
					want(t, "acknowledged", q.acknowledged(), [][]int{{1}, {2}})
				} else {
					expect.Error(t, err, "acknowledge records", c.err)
					want(t, "acknowledged after a failure", q.acknowledged(), nil)
				}
				want(t, "calls", calls, c.calls)
			})
		})
	}
}

// Redis and RabbitMQ would keep the first two messages until the next restart.
func TestFailedAcknowledgmentsAreTriedAgainAfterAnOutage(t *testing.T) {
	for refusals, order := range map[int][][]int{
		6: {{1}, {2}, {3}},
		7: {{2}, {1}, {3}}, // The outage ends between two calls, so only the last try is left.
		8: {{1}, {2}, {3}},
	} {
		synctest.Test(t, func(t *testing.T) {
			q, calls := newQueue([]int{1}, []int{2}, []int{3}), 0
			q.before = func(context.Context) error {
				calls++
				return map[bool]error{true: errors.New("down")}[calls <= refusals]
			}
			a := begin(t, funcsource.Receive(q.receive))
			a.checkpoint(1)
			<-time.After(time.Minute)
			a.settle()
			want(t, "acknowledged", q.acknowledged(), order)
		})
	}
}

func TestAFunctionThatEndsFailsTheAttempt(t *testing.T) {
	for message, body := range map[string]func() error{
		"connection lost":                      func() error { return errors.New("connection lost") },
		"returned although the job is running": func() error { return nil },
		"panic: no client":                     func() error { panic("no client") },
		"runtime.Goexit":                       func() error { runtime.Goexit(); return nil },
	} {
		synctest.Test(t, func(t *testing.T) {
			a := begin(t, funcsource.Receive(func(context.Context, funcsource.Emit[int]) error { return body() }))
			expect.Error(t, a.run(), "the source's function", message)
		})
	}
}

func TestRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		busy, receive := funcsource.New[int](), newQueue().receive
		begin(t, busy)
		dryRun := jobcontext.With(t.Context(), func(v *jobcontext.Values) { v.DryRun = true })
		for _, c := range []struct {
			source   testSource
			ctx      context.Context
			interval time.Duration
			message  string
		}{
			{funcsource.New[int](), t.Context(), 0, "--checkpoint-interval"},
			{funcsource.Receive(receive), t.Context(), 0, "--checkpoint-interval"},
			{funcsource.New[int](), dryRun, 0, "a dry run cannot"},
			{funcsource.Receive(receive), dryRun, 0, "a dry run cannot"},
			{busy, t.Context(), time.Hour, "already reading"},
			{funcsource.New[int](funcsource.MaxPending(0)), t.Context(), time.Hour, "MaxPending is 0"},
			{funcsource.New[int](funcsource.ConcurrentAcks(2)), t.Context(), time.Hour, "only to funcsource.Receive"},
			{funcsource.Receive(receive, funcsource.ConcurrentAcks(0)), t.Context(), time.Hour, "ConcurrentAcks is 0"},
			{funcsource.New[int](funcsource.RedeliveryDelay(0)), t.Context(), time.Hour, "RedeliveryDelay applies only"},
			{funcsource.Receive(receive, funcsource.RedeliveryDelay(-1)), t.Context(), time.Hour, "must not be negative"},
			{funcsource.Receive(receive, funcsource.MaxDeliveries(1)), t.Context(), time.Hour, "MaxDeliveries is 1"},
			{funcsource.Receive[int](nil), t.Context(), time.Hour, "is nil"},
		} {
			_, err := connectortest.StartSource(c.source, 1, nil, &connectortest.Context{Ctx: c.ctx, Interval: c.interval})
			expect.Error(t, err, c.message)
			expect.ErrorIs(t, err, connector.ErrFatal)
		}
	})
}

//go:build long

package funcsource_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/funcsource"
	"github.com/weirstream/weir/connector/ratelimit"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// The tests of this file run whole jobs in virtual time, on a queue that behaves like SQS.

const visibility = 10 * time.Second

// hidingQueue hides a delivered message for the time visibility. A message is its own index, and its event time in seconds.
type hidingQueue struct {
	*testing.T
	dir  string
	idle time.Duration
	// disorder is the bound of the watermark strategy.
	disorder time.Duration
	// assigns is true if stream.AssignEventTime has the strategy, and the source has none.
	assigns bool
	out     *collect.Sink[int]
	// batch is the number of messages in one call of emit, and before runs in each acknowledgment.
	batch  int
	before func(ctx context.Context, first, delivery int) error

	mu                sync.Mutex
	messages          []hiddenMessage
	deleted, repeated int
	warnings          strings.Builder
}

type hiddenMessage struct {
	until      time.Time
	deliveries int
	deleted    bool
}

func withQueue(t *testing.T, messages int, test func(*hidingQueue)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		q := &hidingQueue{T: t, dir: t.TempDir(), out: collect.NewExactlyOnce[int](), batch: 1, idle: time.Second}
		q.before = func(context.Context, int, int) error { return nil }
		q.put(messages)
		test(q)
	})
}

func (q *hidingQueue) locked(f func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	f()
}

func (q *hidingQueue) put(n int) {
	q.locked(func() { q.messages = append(q.messages, make([]hiddenMessage, n)...) })
}

func (q *hidingQueue) fetch() (batch []int, delivery int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	for i := range q.messages {
		if m := &q.messages[i]; len(batch) < q.batch && !m.deleted && now.After(m.until) {
			q.repeated += min(m.deliveries, 1)
			m.until, m.deliveries = now.Add(visibility), m.deliveries+1
			batch, delivery = append(batch, i), m.deliveries
		}
	}
	return batch, delivery
}

// receive hands nothing back.
func (q *hidingQueue) receive(ctx context.Context, emit funcsource.Emit[int]) error {
	for wait := time.Millisecond; pause(ctx, wait) == nil; {
		batch, delivery := q.fetch()
		if len(batch) == 0 {
			wait = 100 * time.Millisecond
			continue
		}
		wait = time.Millisecond
		if err := emit(func(ctx context.Context) error { return q.acknowledge(ctx, batch, delivery) }, batch...); err != nil {
			return err
		}
	}
	return nil
}

func (q *hidingQueue) acknowledge(ctx context.Context, batch []int, delivery int) error {
	if err := q.before(ctx, batch[0], delivery); err != nil {
		return err
	}
	q.locked(func() {
		for _, i := range batch {
			if !q.messages[i].deleted {
				q.messages[i].deleted, q.deleted = true, q.deleted+1
			}
		}
	})
	return nil
}

func (q *hidingQueue) Write(p []byte) (int, error) {
	q.locked(func() { q.warnings.Write(p) })
	return len(p), nil
}

func (q *hidingQueue) warned(text string) (found bool) {
	q.locked(func() { found = strings.Contains(q.warnings.String(), text) })
	return found
}

func (q *hidingQueue) run(build func(*stream.Job)) *runner.Handle {
	q.Helper()
	h, err := runner.Start(q.Context(), "queue", func(j *stream.Job) {
		j.Parallelism(2)
		j.Checkpoints(checkpoint.Options{Dir: q.dir, Interval: never, MinPause: 500 * time.Millisecond})
		build(j)
	}, runner.WithLogger(slog.New(slog.NewTextHandler(q, &slog.HandlerOptions{Level: slog.LevelWarn}))))
	want(q.T, "the error of Start", err, nil)
	q.Cleanup(func() { h.Cancel(); _ = h.Wait() })
	return h
}

// start runs the manual's job, with the function f before Dedupe. It counts the messages in windows of ten.
// RedeliveryDelay is 0 unless opts set it.
func (q *hidingQueue) start(f func(int) (int, error), opts ...funcsource.Option) *runner.Handle {
	q.Helper()
	return q.startOn(funcsource.Receive(q.receive, append([]funcsource.Option{funcsource.RedeliveryDelay(0)}, opts...)...), f)
}

func (q *hidingQueue) startOn(source connector.Source[int, funcsource.Split, funcsource.Split], f func(int) (int, error)) *runner.Handle {
	q.Helper()
	return q.run(func(j *stream.Job) {
		times := watermark.Bounded(q.disorder, func(n int) time.Time { return time.Unix(int64(n), 0) }).Idle(q.idle)
		var in stream.Stream[int]
		if q.assigns {
			in = stream.AssignEventTime(stream.TryMap(stream.From(j, "in", source), f), "times", times)
		} else {
			in = stream.TryMap(stream.From(j, "in", source, times), f)
		}
		distinct := stream.Dedupe(stream.KeyBy(in, func(n int) int { return n }), "distinct", 24*time.Hour)
		counts := stream.Aggregate(stream.KeyBy(distinct, func(int) int { return 0 }), "count", window.Tumbling(10*time.Second), agg.Count[int](),
			func(_ int, _ window.Span, n int64) int { return int(n) })
		stream.To(counts, "out", q.out)
	})
}

func (q *hidingQueue) await(what string, done func() bool) {
	q.Helper()
	for end := time.Now().Add(5 * time.Minute); !done(); <-time.After(100 * time.Millisecond) {
		if time.Now().After(end) {
			q.Fatalf("waited in vain for %s", what)
		}
	}
}

// finish waits until the queue is empty and event time has caught up. All windows but the last must then be complete.
func (q *hidingQueue) finish(h *runner.Handle) {
	q.Helper()
	q.await("an empty queue", func() (empty bool) {
		q.locked(func() { empty = q.deleted == len(q.messages) })
		return empty
	})
	<-time.After(3 * visibility)
	want(q.T, "the error of Stop", h.Stop(q.Context()), nil)
	counted := 0
	for _, n := range q.out.Values() {
		counted += n
	}
	want(q.T, "counted records", counted, len(q.messages)-10)
}

func taking(d time.Duration) func(int) (int, error) {
	return func(n int) (int, error) { <-time.After(d); return n, nil }
}

func TestStopAndStartLoseNoRecordOfAQueue(t *testing.T) {
	t.Parallel()
	for _, maxPending := range []int{10_000, 100} {
		withQueue(t, 1200, func(q *hidingQueue) {
			q.batch = 100
			h := q.start(taking(10*time.Millisecond), funcsource.MaxPending(maxPending))
			q.await("a window", func() bool { return q.out.Len() > 0 })
			<-time.After(450 * time.Millisecond)
			want(q.T, "the error of Stop", h.Stop(q.Context()), nil)
			want(q.T, "the stop has left messages", q.deleted < 1200, true)
			q.finish(q.start(taking(0)))
			want(q.T, "repeated messages", q.repeated, 0)
		})
	}
}

func TestAStopGivesUpOnRecordsThatTheJobDoesNotRead(t *testing.T) {
	t.Parallel()
	withQueue(t, 100, func(q *hidingQueue) {
		q.batch = 100
		h := q.run(func(j *stream.Job) {
			stream.To(stream.From(j, "in", ratelimit.Limit(funcsource.Receive(q.receive), ratelimit.PerCheckpoint(2))), "out", q.out)
		})
		q.await("a record", func() bool { return q.out.Len() > 0 })
		want(q.T, "the error of Stop", h.Stop(q.Context()), nil)
		want(q.T, "deleted messages", q.deleted, 0)
		want(q.T, "the warning", q.warned("the queue will deliver them again"), true)
	})
}

// The second failure comes while event time still waits for the messages of the first.
func TestRestartsLoseNoRecordOfAQueue(t *testing.T) {
	t.Parallel()
	for _, assigns := range []bool{false, true} {
		withQueue(t, 3000, func(q *hidingQueue) {
			q.assigns = assigns
			q.batch = 400 // The job needs 4 s for the repeated messages.
			var calls atomic.Int64
			q.finish(q.start(func(n int) (int, error) {
				if call := calls.Add(1); call == 450 || call == 900 {
					return n, errors.New("a passing failure")
				}
				return taking(10 * time.Millisecond)(n)
			}, funcsource.RedeliveryDelay(visibility)))
			want(q.T, "messages were repeated", q.repeated > 0, true)
			want(q.T, "a warning about event time", q.warned("after the restore") || q.warned("slow operator"), false)
		})
	}
}

func TestEventTimeNeedsRedeliveryDelay(t *testing.T) {
	t.Parallel()
	for _, assigns := range []bool{false, true} {
		withQueue(t, 100, func(q *hidingQueue) {
			q.assigns = assigns
			expect.Error(q.T, q.startOn(funcsource.Receive(q.receive), taking(0)).Wait(), "funcsource.RedeliveryDelay")
			want(q.T, "deliveries to the refused job", q.messages[0].deliveries, 0)
			q.finish(q.start(taking(0), funcsource.RedeliveryDelay(visibility)))
		})
	}
}

func TestBacklogDoesNotExpireInsideTheJob(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ function, ack time.Duration }{{20 * time.Millisecond, 0}, {0, 20 * time.Millisecond}} {
		withQueue(t, 1000, func(q *hidingQueue) {
			q.before = func(ctx context.Context, _, _ int) error { return pause(ctx, c.ack) }
			q.finish(q.start(taking(c.function)))
			want(q.T, "repeated messages", q.repeated, 0)
		})
	}
}

func TestExpiredReceiptsDoNotRepeatTheOtherMessages(t *testing.T) {
	t.Parallel()
	withQueue(t, 300, func(q *hidingQueue) {
		q.before = func(_ context.Context, n, delivery int) error {
			return map[bool]error{true: errors.New("the receipt has expired")}[n%50 < 2 && delivery == 1]
		}
		q.finish(q.start(taking(0)))
		want(q.T, "repeated messages", q.repeated, 12)
		want(q.T, "the warning", q.warned("the receipt has expired"), true)
		want(q.T, "a restart", q.warned("restarting"), false)
	})
}

func TestTheJobRestartsOnceAllAcknowledgmentsFail(t *testing.T) {
	t.Parallel()
	withQueue(t, 300, func(q *hidingQueue) {
		q.before = func(_ context.Context, n, _ int) error {
			return map[bool]error{true: errors.New("the connection is closed")}[n >= 100 && !q.warned("restarting")]
		}
		q.finish(q.start(taking(10*time.Millisecond), funcsource.RedeliveryDelay(visibility)))
	})
}

func TestPoisonMessageLeavesADeliveryForTheOthers(t *testing.T) {
	t.Parallel()
	poisoned := func(n int) (int, error) { return n, map[bool]error{true: errors.New("poison")}[n == 100] }
	for _, regions := range []bool{false, true} {
		withQueue(t, 300, func(q *hidingQueue) {
			if regions { // Without a committer, each subtask could restart alone.
				q.out = collect.New[int]()
			}
			h := q.run(func(j *stream.Job) {
				stream.To(stream.TryMap(stream.From(j, "in", funcsource.Receive(q.receive, funcsource.MaxDeliveries(4))), poisoned), "out", q.out)
			})
			defer time.AfterFunc(5*time.Minute, h.Cancel).Stop()
			expect.Error(q, h.Wait(), "poison", `source "in" ends the job after 3 interruptions`, "MaxDeliveries")
			for _, m := range q.messages {
				want(q.T, "a delivery is left", m.deliveries < 4, true)
			}
		})
	}
}

// The queue may have handed out messages during the stop before a faulty deployment.
func TestAStopUsesUpADelivery(t *testing.T) {
	t.Parallel()
	withQueue(t, 20, func(q *hidingQueue) {
		q.finish(q.start(taking(0)))
		q.put(1)
		h := q.start(func(int) (int, error) { return 0, errors.New("poison") }, funcsource.MaxDeliveries(3))
		expect.Error(q, h.Wait(), "poison", "after 2 interruptions")
		want(q.T, "deliveries", q.messages[20].deliveries, 1)
	})
}

func TestARestoredSourceWarnsOnlyIfItHasNoEventTime(t *testing.T) {
	t.Parallel()
	withQueue(t, 20, func(q *hidingQueue) {
		q.finish(q.start(taking(0)))
		h := q.start(taking(0))
		<-time.After(time.Minute)
		want(q.T, "the warning after a stop", q.warned("stands still"), false)
		want(q.T, "the error of Stop", h.Stop(q.Context()), nil)
		q.disorder = time.Second
		q.start(taking(0))
		q.await("the warning", func() bool {
			return q.warned("event time stands still after the restore, because the watermark strategy has changed") && q.warned("first=[records]")
		})
	})
}

func TestAssignerAfterAShuffleIsRefused(t *testing.T) {
	for cause, opts := range map[string][]funcsource.Option{
		"pass funcsource.RedeliveryDelay": nil,
		"a shuffle precedes it":           {funcsource.RedeliveryDelay(visibility)},
	} {
		withQueue(t, 10, func(q *hidingQueue) {
			h := q.run(func(j *stream.Job) {
				times := watermark.Monotonous(func(n int) time.Time { return time.Unix(int64(n), 0) })
				in := stream.AssignEventTime(stream.Rebalance(stream.From(j, "in", funcsource.Receive(q.receive, opts...))), "times", times)
				stream.To(stream.Dedupe(stream.KeyBy(in, func(n int) int { return n }), "distinct", time.Hour, stream.DedupeInEventTime()), "out", q.out)
			})
			expect.Error(q.T, h.Wait(), cause)
		})
	}
}

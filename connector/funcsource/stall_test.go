//go:build long

package funcsource_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/funcsource"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// The tests of this file run whole jobs in virtual time.

// runWith starts a job that applies f to the records of receive.
func (q *hidingQueue) runWith(f func(int) (int, error), receive func(context.Context, funcsource.Emit[int]) error, opts ...funcsource.Option) *runner.Handle {
	return q.run(func(j *stream.Job) {
		stream.To(stream.TryMap(stream.From(j, "in", funcsource.Receive(receive, opts...)), f), "out", q.out)
	})
}

// oneConnection serves one caller at a time, like a sql.DB with SetMaxOpenConns(1).
type oneConnection chan struct{}

func (c oneConnection) use(ctx context.Context, f func() error) error {
	select {
	case c <- struct{}{}:
		defer func() { <-c }()
		return f()
	case <-ctx.Done():
		return ctx.Err()
	}
}

func TestOutboxWithOneConnection(t *testing.T) {
	t.Parallel()
	const rows = 2000
	for _, c := range []struct {
		page         int
		work, within time.Duration
	}{{100, 0, 25 * time.Second}, {rows, 40 * time.Millisecond, 100 * time.Second}} {
		withQueue(t, 0, func(q *hidingQueue) {
			var deleted atomic.Int64
			db := make(oneConnection, 1)
			remove := func(ctx context.Context) error {
				return db.use(ctx, func() error { deleted.Add(1); return pause(ctx, 5*time.Millisecond) })
			}
			q.runWith(taking(c.work), func(ctx context.Context, emit funcsource.Emit[int]) (err error) {
				for first := 0; err == nil && pause(ctx, 100*time.Millisecond) == nil; first += c.page {
					err = db.use(ctx, func() (err error) {
						for id := first; id < min(first+c.page, rows) && err == nil; id++ {
							err = emit(remove, id)
						}
						return err
					})
				}
				return err
			})
			<-time.After(c.within)
			want(q.T, "deleted rows", deleted.Load(), rows)
			want(q.T, "a timeout", q.warned("deadline exceeded"), false)
		})
	}
}

func TestOneSlowAcknowledgmentLetsInFewMessages(t *testing.T) {
	t.Parallel()
	withQueue(t, 0, func(q *hidingQueue) {
		var received, calls atomic.Int64
		ack := func(ctx context.Context) error {
			if calls.Add(1) == 300 {
				return pause(ctx, time.Second)
			}
			return pause(ctx, 10*time.Millisecond)
		}
		q.runWith(taking(0), func(ctx context.Context, emit funcsource.Emit[int]) (err error) {
			for err == nil {
				received.Add(1)
				err = emit(ack, 1)
				if calls.Load() < 10 { // The source has yet to measure the acknowledgments.
					_ = pause(ctx, 20*time.Millisecond)
				}
			}
			return err
		})
		for calls.Load() <= 300 {
			<-time.After(100 * time.Millisecond)
		}
		if waiting := received.Load() - calls.Load(); waiting > 400 {
			q.Errorf("%d messages wait for their acknowledgments", waiting)
		}
	})
}

// One goroutine owns the connection, so acknowledgments pass through its loop.
func TestAcknowledgmentsThroughTheReceivingLoop(t *testing.T) {
	t.Parallel()
	for prefetch, ackTime := range map[int]time.Duration{20: 0, 1000: 5 * time.Millisecond} {
		withQueue(t, 0, func(q *hidingQueue) {
			var acknowledged atomic.Int64
			acks := make(chan struct{})
			ack := func(ctx context.Context) error {
				select {
				case acks <- struct{}{}:
					acknowledged.Add(1)
					return pause(ctx, ackTime)
				case <-ctx.Done():
					return ctx.Err()
				}
			}
			h := q.runWith(taking(0), func(ctx context.Context, emit funcsource.Emit[int]) (err error) {
				messages := time.Tick(time.Millisecond)
				for inFlight := 0; err == nil; {
					select {
					case <-acks:
						inFlight--
					case <-messages:
						if inFlight < prefetch {
							inFlight++
							err = emit(ack, 1)
						}
					case <-ctx.Done():
						err = ctx.Err()
					}
				}
				return err
			})
			<-time.After(20 * time.Second)
			want(q.T, "the job keeps its pace", acknowledged.Load() > int64(2*prefetch), true)
			want(q.T, "the error of Stop", h.Stop(q.Context()), nil)
			want(q.T, "acknowledged records", int(acknowledged.Load()), q.out.Len())
		})
	}
}

func TestStopReceivesOnlyWhileAcknowledgmentsStall(t *testing.T) {
	t.Parallel()
	const maxPending = 200
	for _, stalls := range []bool{false, true} {
		withQueue(t, 2000, func(q *hidingQueue) {
			var silent atomic.Bool
			q.batch = 10
			q.before = func(ctx context.Context, _, _ int) error {
				return pause(ctx, map[bool]time.Duration{false: 700 * time.Millisecond, true: time.Hour}[silent.Load()])
			}
			h := q.runWith(taking(50*time.Millisecond), q.receive, funcsource.MaxPending(maxPending))
			<-time.After(5 * time.Second)
			silent.Store(stalls)
			want(q.T, "the error of Stop", h.Stop(q.Context()), nil)
			want(q.T, "a message was received in vain", q.messages[q.out.Len()].deliveries > 0, stalls)
			want(q.T, "the warning", q.warned("emit has returned during the stop"), stalls)
			want(q.T, "deliveries beyond MaxPending", q.messages[q.deleted+maxPending+q.batch].deliveries, 0)
		})
	}
}

func TestStopWithinALargeBatch(t *testing.T) {
	t.Parallel()
	for records, finishes := range map[int]bool{2500: true, 4000: false} { // They are 50 s and 80 s of work.
		withQueue(t, records, func(q *hidingQueue) {
			q.batch = records
			h := q.runWith(func(n int) (int, error) {
				if n == 60 { // One pause does not show the pace.
					<-time.After(3 * time.Second)
				}
				return taking(20 * time.Millisecond)(n)
			}, q.receive)
			<-time.After(time.Second)
			want(q.T, "the error of Stop", h.Stop(q.Context()), nil)
			want(q.T, "the batch is acknowledged", q.deleted == records, finishes)
			want(q.T, "the stop has given up early", q.out.Len() < 300, !finishes)
			want(q.T, "the warning", q.warned("the queue will deliver them again"), !finishes)
		})
	}
}

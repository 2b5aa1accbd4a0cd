//go:build long

package remote_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/funcsource"
	"github.com/weirstream/weir/connector/ratelimit"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/host/remote/frame"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/testhost"
	"github.com/weirstream/weir/stream"
)

// Only the requests of the reader, which is in another process than the coordinator, cause checkpoints.
func TestAQueueIsAcknowledgedAcrossProcesses(t *testing.T) {
	const messages = 200
	f := newFixture(t)
	var acknowledged atomic.Int64
	queue := funcsource.Receive(func(ctx context.Context, emit funcsource.Emit[record]) error {
		for i := acknowledged.Load(); i < messages; i++ {
			if err := emit(func(context.Context) error { acknowledged.Store(i + 1); return nil }, recordAt(i)); err != nil {
				return err
			}
		}
		<-ctx.Done()
		return nil
	}, funcsource.MaxPending(20))
	f.build(func(j *stream.Job) stream.Stream[record] {
		byIndex := stream.KeyBy(stream.From(j, "in", queue), func(r record) int64 { return r.Index })
		return stream.Dedupe(byIndex, "distinct", time.Hour)
	})
	f.job.Checkpoint.Interval, f.host.Restarts, f.host.Inject = 1000*time.Hour, 1, once(testhost.Released, 3, testhost.CutWorker)
	e := f.start()
	e.await("all acknowledgments", func() bool { return acknowledged.Load() == messages })
	e.awaitRows("", messages)
	var want []record
	for i := range int64(messages) {
		want = append(want, recordAt(i))
	}
	f.wantRows("", want)
	if len(e.Failures()) != 1 {
		t.Errorf("the job has failed with %v, want the one injected failure", e.Failures())
	}
}

// The records have no event time, so Dedupe forgets only by what the source reports.
func TestDedupeForgetsAcrossProcesses(t *testing.T) {
	f := newFixture(t)
	queue := funcsource.Receive(func(ctx context.Context, emit funcsource.Emit[record]) error {
		for backoff.Sleep(ctx, 10*time.Millisecond) {
			if err := emit(func(context.Context) error { return nil }, recordAt(0)); err != nil {
				return err
			}
		}
		return nil
	})
	f.build(func(j *stream.Job) stream.Stream[record] {
		byIndex := stream.KeyBy(stream.From(j, "in", queue), func(r record) int64 { return r.Index })
		return stream.Dedupe(byIndex, "distinct", time.Millisecond)
	})
	f.start().awaitRows("", 2)
}

func TestSendIsRefusedAcrossProcesses(t *testing.T) {
	f := newFixture(t)
	f.build(func(j *stream.Job) stream.Stream[record] { return stream.From(j, "in", funcsource.New[record]()) })
	_, err := testhost.PlanOf(f.job)
	expect.Error(t, err, `"in"`, "takes its records from calls of Send")
}

func TestAStopFinishesTheAcceptedRecordsAcrossProcesses(t *testing.T) {
	const messages = 500
	f := newFixture(t)
	var acknowledged atomic.Bool
	queue := funcsource.Receive(func(ctx context.Context, emit funcsource.Emit[record]) error {
		err := emit(func(context.Context) error { acknowledged.Store(true); return nil }, records(messages)...)
		<-ctx.Done()
		return err
	})
	f.build(func(j *stream.Job) stream.Stream[record] {
		return stream.Rebalance(stream.From(j, "in", ratelimit.Limit(queue, ratelimit.PerSecond(messages/2))))
	})
	e := f.start()
	e.awaitRows("", 1)
	f.must(e.Request(frame.Stop, savepointURL))
	e.finish()
	f.wantRows("", records(messages))
	if !acknowledged.Load() {
		t.Error("the stop has not acknowledged the batch")
	}
}

func TestMaxDeliveriesEndsTheRestartsOfTheCluster(t *testing.T) {
	f := newFixture(t)
	queue := funcsource.Receive(func(context.Context, funcsource.Emit[record]) error { return errors.New("poison") }, funcsource.MaxDeliveries(4))
	f.build(func(j *stream.Job) stream.Stream[record] { return stream.From(j, "in", queue) })
	f.host.Restarts = 10
	f.start().wantFailure(true, "poison", "after 3 interruptions")
}

//go:build long

package promises

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/funcsource"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

func sameNumber(n int64) int64 { return n }

func TestStopDuringTheLoadOfTables(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int64
		h := must(runner.Start(t.Context(), "test", func(j *stream.Job) {
			rows := table.Latest(stream.KeyBy(stream.From(j, "in", datagen.Source(1e8, sameNumber)), sameNumber), "rows")
			table.Serve(table.JoinOn(rows, rows, "join", func(n int64) (int64, bool) { return n, true }, func(a, _ int64) int64 {
				backoff.Sleep(t.Context(), 5*time.Millisecond)
				calls.Add(1)
				return a
			}), "served", nil)
		}, inDirectory(checkpoint.Memory, []runner.Option{runner.WithParallelism(8)})...))
		backoff.Sleep(t.Context(), 12*time.Second)
		calls.Store(0)
		expect.NoError(t, h.Stop(t.Context()))
		if n := calls.Load(); n > 4000 { // The subtasks make 1,600 calls per second.
			t.Errorf("the stop has waited for %d queued rows", n)
		}
	})
}

func TestAWriteAheadSinkSetsAPace(t *testing.T) {
	for mode, want := range map[string]bool{"auto": true, "never": false} {
		synctest.Test(t, func(t *testing.T) {
			var log strings.Builder
			h := must(runner.Start(t.Context(), "test", func(j *stream.Job) {
				upload := writeahead.Idempotent(codec.Int64(), func(ctx context.Context, b *writeahead.Batch[int64]) error {
					backoff.Sleep(ctx, 3*time.Second)
					return b.Records(ctx, func(int64, int64) error { return nil })
				})
				stream.To(stream.From(j, "in", datagen.Source(100, sameNumber, datagen.Rate(10))), "upload", upload)
			}, inDirectory(t.TempDir(), []runner.Option{
				runner.WithOption("execution.checkpointing.interval", "1s"),
				runner.WithOption("execution.checkpointing.commit-pace", mode),
				runner.WithLogger(slog.New(slog.NewTextHandler(&log, nil))),
			})...))
			expect.NoError(t, h.Wait())
			if paced := strings.Contains(log.String(), "follow the commits"); paced != want {
				t.Errorf("%s: the checkpoints follow the commits: %t, want %t", mode, paced, want)
			}
		})
	}
}

// uploads is an exactly-once sink that needs 2 s to commit the records of each checkpoint.
type uploads struct{ *collect.Sink[int64] }

type uploader struct {
	connector.Committer[collect.Committable]
}

func (u uploads) NewCommitter(ctx connector.CommitterContext) (connector.Committer[collect.Committable], error) {
	c, err := u.Sink.NewCommitter(ctx)
	return uploader{c}, err
}

func (u uploader) Commit(ctx context.Context, all []collect.Committable) error {
	backoff.Sleep(ctx, time.Duration(len(all))*2*time.Second)
	return u.Committer.Commit(ctx, all)
}

func TestStopAfterSteadySendsToASlowSink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := funcsource.New[int64]()
		h := must(runner.Start(t.Context(), "test", func(j *stream.Job) {
			stream.To(stream.From(j, "in", in), "out", uploads{collect.NewExactlyOnce[int64]()})
		}, inDirectory(t.TempDir(), []runner.Option{runner.WithOption("execution.checkpointing.interval", "1s")})...))
		expect.NoError(t, h.WaitRunning(t.Context()))
		expect.NoError(t, in.Send(t.Context(), 0))
		backoff.Sleep(t.Context(), 4*time.Second) // The first commit sets the pace, and checkpoints without output follow.
		for n := range int64(20) {
			began := time.Now()
			expect.NoError(t, in.Send(t.Context(), n))
			if waited := time.Since(began); waited > 4*time.Second || n < 2 && waited > 0 {
				t.Errorf("send %d has waited for %v, want at most two commits, and none at first", n, waited)
			}
			backoff.Sleep(t.Context(), 200*time.Millisecond)
		}
		began := time.Now()
		expect.NoError(t, h.Stop(t.Context()))
		if took := time.Since(began); took > 8*time.Second {
			t.Errorf("the stop took %v, want at most four commits", took)
		}
	})
}

// Only the first two records cause an upload, so the checkpoints of the others add no commit.
func TestSendDuringTwoSlowCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := funcsource.New[int64]()
		h := must(runner.Start(t.Context(), "test", func(j *stream.Job) {
			few := stream.Filter(stream.From(j, "in", in), func(n int64) bool { return n < 2 })
			stream.To(few, "out", uploads{collect.NewExactlyOnce[int64]()})
		}, inDirectory(t.TempDir(), []runner.Option{runner.WithOption("execution.checkpointing.interval", "300ms")})...))
		expect.NoError(t, h.WaitRunning(t.Context()))
		for n := range int64(10) {
			began := time.Now()
			expect.NoError(t, in.Send(t.Context(), n))
			if waited := time.Since(began); waited > 100*time.Millisecond {
				t.Errorf("send %d has waited for %v", n, waited)
			}
			backoff.Sleep(t.Context(), 500*time.Millisecond)
		}
		expect.NoError(t, h.Stop(t.Context()))
	})
}

//go:build long

package eventtime

import (
	"context"
	"log/slog"
	"slices"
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

// startWithoutRestarts starts a job that does not restart. It has one subtask and no periodic checkpoints unless opts say otherwise.
func startWithoutRestarts(t *testing.T, build func(*stream.Job), dir string, opts ...runner.Option) *runner.Handle {
	t.Helper()
	defaults := []runner.Option{
		runner.WithOption("execution.fail-if-interrupted", "false"), // The tests stop bounded sources early.
		runner.WithParallelism(1), runner.WithLogger(slog.New(slog.DiscardHandler)), runner.WithOption("restart-strategy.type", "none"),
		runner.WithOption("execution.checkpointing.dir", dir), runner.WithOption("execution.checkpointing.interval", "1h"),
	}
	h, err := runner.Start(t.Context(), "test", build, append(defaults, opts...)...)
	expect.NoError(t, err)
	return h
}

func TestStopDuringTheLoadOfTables(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int64
		h := startWithoutRestarts(t, func(j *stream.Job) {
			rows := table.Latest(stream.KeyBy(stream.From(j, "in", datagen.Source(1e8, same)), same), "rows")
			table.Serve(table.JoinOn(rows, rows, "join", func(n int64) (int64, bool) { return n, true }, func(a, _ int64) int64 {
				backoff.Sleep(t.Context(), 5*time.Millisecond)
				calls.Add(1)
				return a
			}), "served", nil)
		}, checkpoint.Memory, runner.WithParallelism(8))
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
			h := startWithoutRestarts(t, func(j *stream.Job) {
				upload := writeahead.Idempotent(codec.Int64(), func(ctx context.Context, b *writeahead.Batch[int64]) error {
					backoff.Sleep(ctx, 3*time.Second)
					return b.Records(ctx, func(int64, int64) error { return nil })
				})
				stream.To(stream.From(j, "in", datagen.Source(100, same, datagen.Rate(10))), "upload", upload)
			}, t.TempDir(),
				runner.WithOption("execution.checkpointing.interval", "1s"),
				runner.WithOption("execution.checkpointing.commit-pace", mode),
				runner.WithLogger(slog.New(slog.NewTextHandler(&log, nil))),
			)
			expect.NoError(t, h.Wait())
			if paced := strings.Contains(log.String(), "follow the commits"); paced != want {
				t.Errorf("%s: the checkpoints follow the commits: %t, want %t", mode, paced, want)
			}
		})
	}
}

// uploadSink is an exactly-once sink whose commit takes took(n) for n checkpoints with output.
type uploadSink struct {
	*collect.Sink[int64]
	took func(n int) time.Duration
}

type uploadWriter struct {
	connector.Committer[collect.Committable]
	took func(n int) time.Duration
}

func (l uploadSink) NewCommitter(ctx connector.CommitterContext) (connector.Committer[collect.Committable], error) {
	c, err := l.Sink.NewCommitter(ctx)
	return uploadWriter{c, l.took}, err
}

func (l uploadWriter) Commit(ctx context.Context, all []collect.Committable) error {
	if len(all) > 0 {
		backoff.Sleep(ctx, l.took(len(all)))
	}
	return l.Committer.Commit(ctx, all)
}

// uploads returns a sink that needs each to commit the records of each checkpoint.
func uploads(each time.Duration) uploadSink {
	return uploadSink{collect.NewExactlyOnce[int64](), func(n int) time.Duration { return time.Duration(n) * each }}
}

func TestStopAfterSteadySendsToASlowSink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := funcsource.New[int64]()
		h := startWithoutRestarts(t, func(j *stream.Job) {
			stream.To(stream.From(j, "in", in), "out", uploads(2*time.Second))
		}, t.TempDir(), runner.WithOption("execution.checkpointing.interval", "1s"))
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

// sendInRounds sends one record, and then rounds of records in a row. The commits end before each round. It returns
// the longest wait of each round.
func sendInRounds(t *testing.T, to func(stream.Stream[int64]), rounds ...int) (longest []time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		in := funcsource.New[int64]()
		interval := runner.WithOption("execution.checkpointing.interval", "10s")
		build := func(j *stream.Job) { to(stream.From(j, "in", in)) }
		h := startWithoutRestarts(t, build, t.TempDir(), interval)
		expect.NoError(t, h.WaitRunning(t.Context()))
		expect.NoError(t, in.Send(t.Context(), 0))
		const untilCommitted = 3 * time.Minute
		for _, sends := range rounds {
			backoff.Sleep(t.Context(), untilCommitted)
			var wait time.Duration
			for n := range int64(sends) {
				began := time.Now()
				expect.NoError(t, in.Send(t.Context(), n))
				wait = max(wait, time.Since(began))
			}
			longest = append(longest, wait)
		}
		backoff.Sleep(t.Context(), untilCommitted)
		expect.NoError(t, h.Stop(t.Context()))
	})
	return longest
}

const (
	slowCommit = 20 * time.Second
	// limitedWait is the limit of 5 s, and a margin for the checkpoint.
	limitedWait = 5100 * time.Millisecond
)

func TestSendBesideASinkWithOneSlowCommitForAll(t *testing.T) {
	out := uploadSink{collect.NewExactlyOnce[int64](), func(int) time.Duration { return slowCommit }}
	waits := sendInRounds(t, func(s stream.Stream[int64]) { stream.To(s, "out", out) }, 8, 8)
	if slices.Max(waits) > limitedWait {
		t.Errorf("the longest waits are %v, want at most 5s", waits)
	}
}

func TestSendWaitsInFullOnceCommitsAreMeasuredToAddUp(t *testing.T) {
	out := uploads(slowCommit)
	waits := sendInRounds(t, func(s stream.Stream[int64]) { stream.To(s, "out", out) }, 4, 4)
	if waits[0] > limitedWait || waits[1] <= limitedWait {
		t.Errorf("the longest waits are %v, want at most 5s, and then more", waits)
	}
}

func TestSendWaitsInFullForAWriteAheadSink(t *testing.T) {
	out := writeahead.Idempotent(codec.Int64(), func(ctx context.Context, b *writeahead.Batch[int64]) error {
		backoff.Sleep(ctx, slowCommit)
		return b.Records(ctx, func(int64, int64) error { return nil })
	}, writeahead.MaxBacklog(10)) // The writer must not be what delays the sender.
	waits := sendInRounds(t, func(s stream.Stream[int64]) { stream.To(s, "out", out) }, 4)
	if waits[0] <= limitedWait {
		t.Errorf("the longest wait is %v, want a whole commit", waits[0])
	}
}

// Only the first two records cause an upload, so the checkpoints of the others add no commit.
func TestSendDuringTwoSlowCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := funcsource.New[int64]()
		h := startWithoutRestarts(t, func(j *stream.Job) {
			few := stream.Filter(stream.From(j, "in", in), func(n int64) bool { return n < 2 })
			stream.To(few, "out", uploads(2*time.Second))
		}, t.TempDir(), runner.WithOption("execution.checkpointing.interval", "300ms"))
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

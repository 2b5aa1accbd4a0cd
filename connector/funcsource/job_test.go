//go:build long

package funcsource_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/funcsource"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/storage/location"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/savepoint"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// summing is a job that adds up its records. Only requests cause its checkpoints.
type summing struct {
	*testing.T
	source *funcsource.Source[int]
	dir    string
	// exactlyOnce adds such a sink.
	exactlyOnce bool
}

func newSumming(t *testing.T) summing {
	return summing{T: t, source: funcsource.New[int](), dir: t.TempDir()}
}

const never = 1000 * time.Hour

func (s summing) startWith(source testSource, opts ...runner.Option) *runner.Handle {
	s.Helper()
	h, err := runner.Start(s.Context(), "sum", func(j *stream.Job) {
		j.Parallelism(2)
		j.Checkpoints(checkpoint.Options{Dir: s.dir, Interval: never})
		byKey := stream.KeyBy(stream.From(j, "in", source), func(int) int { return 0 })
		sink := collect.New[int]()
		if s.exactlyOnce {
			sink = collect.NewExactlyOnce[int]()
		}
		stream.To(stream.Reduce(byKey, "sum", func(a, b int) int { return a + b }), "out", sink)
	}, opts...)
	want(s.T, "the error of Start", err, nil)
	s.Cleanup(func() { h.Cancel(); _ = h.Wait() })
	return h
}

func (s summing) start(opts ...runner.Option) *runner.Handle { return s.startWith(s.source, opts...) }

// sendWhenReady repeats a Send until the job has seen the record.
func sendWhenReady(h *runner.Handle, source *funcsource.Source[int], n int) error {
	for {
		err := source.Send(context.Background(), n)
		if !errors.Is(err, state.ErrNotReady) {
			return err
		}
		select {
		case <-h.Done():
			return errors.Join(err, h.Wait())
		default:
		}
	}
}

// add sends n, and checks the sum.
func (s summing) add(h *runner.Handle, n, sum int) {
	s.Helper()
	want(s.T, "the error of Send", sendWhenReady(h, s.source, n), nil)
	got, _, err := runner.Value[int](s.Context(), h, "sum", "value", 0)
	want(s.T, "the error of the read", err, nil)
	want(s.T, "sum", got, sum)
}

func (s summing) stop(h *runner.Handle) {
	s.Helper()
	want(s.T, "the error of Stop", h.Stop(s.Context()), nil)
}

// A stop leaves no sender in doubt, and a cancellation loses no confirmed record.
func TestConfirmedRecordsSurviveStopsAndCancellations(t *testing.T) {
	t.Parallel()
	s := newSumming(t)
	var confirmed, doubtful atomic.Int64
	for round := range 8 {
		h := s.start()
		want(t, "the error of the first Send", sendWhenReady(h, s.source, 0), nil)
		sum, _, err := runner.Value[int](t.Context(), h, "sum", "value", 0)
		if least := confirmed.Load(); err != nil || int64(sum) < least || int64(sum) > least+doubtful.Swap(0) {
			t.Fatalf("round %d: the sum is %d after %d confirmed records; error: %v", round, sum, least, err)
		}
		confirmed.Store(int64(sum))
		var senders, begun sync.WaitGroup
		for range 16 {
			begun.Add(1)
			senders.Go(func() {
				done := sync.OnceFunc(begun.Done)
				defer done()
				err := s.source.Send(t.Context(), 1)
				for ; err == nil; err = s.source.Send(t.Context(), 1) {
					confirmed.Add(1)
					done()
				}
				if !errors.Is(err, state.ErrNotReady) {
					doubtful.Add(1)
				}
			})
		}
		begun.Wait()
		if round%4 == 3 {
			h.Cancel()
			expect.ErrorIs(t, h.Wait(), context.Canceled)
			senders.Wait()
			continue
		}
		s.stop(h)
		senders.Wait()
		want(t, "senders in doubt after a stop", doubtful.Load(), 0)
	}
}

func TestAStopAcknowledgesItsFinalSnapshot(t *testing.T) {
	t.Parallel()
	for range 20 {
		var acked atomic.Bool
		seen, paused := collect.New[int](), make(chan struct{})
		source := funcsource.Receive(func(ctx context.Context, emit funcsource.Emit[int]) error {
			<-paused
			err := emit(func(context.Context) error { acked.Store(true); return nil }, 1)
			<-ctx.Done()
			return err
		})
		h, err := runner.Start(t.Context(), "stop", func(j *stream.Job) {
			j.Checkpoints(checkpoint.Options{Dir: checkpoint.Memory, Interval: never, MinPause: never})
			stream.To(stream.From(j, "in", source), "out", seen)
		})
		want(t, "the error of Start", err, nil)
		_, err = h.Checkpoint(t.Context()) // The minimum pause now rules out any other checkpoint.
		close(paused)
		want(t, "the checkpoint's error", err, nil)
		want(t, "the error of the wait", seen.Wait(t.Context(), 1), nil)
		want(t, "the error of Stop", h.Stop(t.Context()), nil)
		want(t, "acknowledged", acked.Load(), true)
	}
}

func TestAnOlderSnapshotNeedsAcceptLoss(t *testing.T) {
	t.Parallel()
	for _, exactlyOnce := range []bool{false, true} {
		s := newSumming(t)
		s.exactlyOnce = exactlyOnce
		h := s.start()
		s.add(h, 1, 1)
		older, err := h.Savepoint(t.Context(), t.TempDir())
		want(t, "the savepoint's error", err, nil)
		s.add(h, 10, 11)
		newest, err := h.StopWithSavepoint(t.Context(), t.TempDir())
		want(t, "the stop's error", err, nil)

		const id = 2
		flag := fmt.Sprint("--accept-loss ", id)
		expect.Error(t, s.start(runner.WithRestore(older)).Wait(), "cannot read them again", flag)
		expect.Error(t, s.start(runner.WithRestore(older), runner.WithRewind(), runner.WithAcceptLoss(id+1)).Wait(), flag)

		moved := newSumming(t)
		expect.Error(t, moved.start(runner.WithRestore(older)).Wait(), "is not the snapshot of a stop", flag)
		moved.add(moved.start(runner.WithRestore(newest)), 100, 111)

		accepted := []runner.Option{runner.WithRestore(older), runner.WithRewind(), runner.WithAcceptLoss(id)}
		h = s.start(accepted...)
		s.add(h, 100, 101)
		s.stop(h)
		s.add(s.start(accepted...), 1000, 1101) // A supervisor repeats the flags.
	}
}

func TestADamagedSnapshotIsNotReplacedByAnOlderOne(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(checkpoints []string) error{
		"permanently lost": func(all []string) error { return os.WriteFile(filepath.Join(all[1], "_metadata"), []byte("{"), 0o600) },
		"--accept-loss 1":  func(all []string) error { return os.RemoveAll(all[1]) },
		"records no attempt": func(all []string) error {
			return errors.Join(os.RemoveAll(all[0]), os.RemoveAll(all[1]), os.RemoveAll(filepath.Join(all[0], "..", "ledger")))
		},
		"no older snapshot": func(all []string) error { return errors.Join(os.RemoveAll(all[0]), os.RemoveAll(all[1])) },
	} {
		s := newSumming(t)
		h := s.start()
		s.add(h, 1, 1)
		s.add(h, 10, 11)
		h.Cancel()
		expect.ErrorIs(t, h.Wait(), context.Canceled)
		all, _ := filepath.Glob(filepath.Join(s.dir, "sum", "chk-*"))
		receipts, _ := filepath.Glob(filepath.Join(s.dir, "sum", "acknowledged", "*"))
		if len(receipts) != 2 || !strings.HasSuffix(receipts[1], "-1-2") {
			t.Fatalf("got the receipts %v, want those of checkpoints 1 and 2", receipts)
		}
		want(t, "the error of the damage", damage(all), nil)
		expect.Error(t, s.start().Wait(), "start refused", name, "a start from scratch permanently loses them all")
		h = s.start(runner.WithFresh())
		s.add(h, 5, 5)
		s.stop(h)
		s.add(s.start(), 5, 10)
	}
}

func TestUndoingAFreshStartNeedsTheNewestSnapshot(t *testing.T) {
	t.Parallel()
	s := newSumming(t)
	h := s.start()
	for i := range 4 {
		s.add(h, 1, i+1)
	}
	s.stop(h)
	receipts, _ := filepath.Glob(filepath.Join(s.dir, "sum", "acknowledged", "*"))
	want(t, "receipts", len(receipts), 2)
	h = s.start(runner.WithFresh())
	want(t, "the error of the start", h.WaitRunning(t.Context()), nil)
	h.Cancel()
	expect.ErrorIs(t, h.Wait(), context.Canceled)
	expect.Error(t, s.start(runner.WithRestore(filepath.Join(s.dir, "sum", "chk-3"))).Wait(), "--accept-loss 3")
	s.add(s.start(runner.WithRestore(filepath.Join(s.dir, "sum", "chk-5"))), 1, 5)
}

// The edited savepoint has the identity of the final snapshot, which is still in the job's directory.
func TestAnEditOfTheFinalSnapshotApplies(t *testing.T) {
	t.Parallel()
	s := newSumming(t)
	h := s.start()
	s.add(h, 1, 1)
	s.stop(h)
	final, err := savepoint.Open(t.Context(), s.dir)
	want(t, "the error of Open", err, nil)
	w, edited := savepoint.From(final), filepath.Join(t.TempDir(), "edited")
	want(t, "the error of the edit", errors.Join(w.Drop("sum"), w.Write(t.Context(), edited)), nil)
	h = s.start(runner.WithRestore(edited))
	want(t, "the error of the start", h.WaitRunning(t.Context()), nil)
	h.Cancel() // No checkpoint follows, so the next start chooses between the two again.
	expect.ErrorIs(t, h.Wait(), context.Canceled)
	expect.Error(t, recovery.Dispose(t.Context(), location.NewOpener(), edited), "a restart of job sum resumes from it")
	s.add(s.start(), 10, 10)
	want(t, "the error of Dispose after a checkpoint", recovery.Dispose(t.Context(), location.NewOpener(), edited), nil)
}

func TestSyncWaitsForAsynchronousCalls(t *testing.T) {
	t.Parallel()
	source := funcsource.New[int]()
	view := table.NewView[int, int]()
	answer := make(chan struct{})
	h, err := runner.Start(t.Context(), "sync", func(j *stream.Job) {
		j.Checkpoints(checkpoint.Options{Dir: checkpoint.Memory, Interval: never})
		slow := stream.AsyncMap(stream.From(j, "in", source), "slow", func(_ context.Context, n int) (int, error) { <-answer; return n, nil })
		table.Serve(table.Latest(stream.KeyBy(slow, func(n int) int { return n }), "latest"), "view", view)
	})
	want(t, "the error of Start", err, nil)
	want(t, "the error of Send", sendWhenReady(h, source, 7), nil)
	close(answer)
	want(t, "the error of Sync", view.Sync(t.Context()), nil)
	row, _, err := view.Get(t.Context(), 7)
	want(t, "the errors of Get and Stop", errors.Join(err, h.Stop(t.Context())), nil)
	want(t, "row", row, 7)
}

func TestGoldenSavepoint(t *testing.T) {
	t.Parallel()
	s := newSumming(t)
	path := golden.Copy(t, "testdata/v1", func() string {
		writer := summing{T: t, source: funcsource.New[int](), dir: checkpoint.Memory}
		h := writer.start()
		writer.add(h, 7, 7)
		path, err := h.Savepoint(t.Context(), t.TempDir())
		want(t, "the savepoint's error", err, nil)
		return path
	})
	expect.Error(t, s.start(runner.WithRestore(path)).Wait(), "--accept-loss 2")
	s.add(s.start(runner.WithRestore(path), runner.WithAcceptLoss(2)), 1, 8)
}

func TestAStandbyTakesNoRecords(t *testing.T) {
	expect.SkipWithoutLocks(t)
	t.Parallel()
	leader := newSumming(t)
	h := leader.start()
	leader.add(h, 1, 1)
	standby := summing{T: t, source: funcsource.New[int](), dir: leader.dir}
	waiting := standby.start(runner.WithStandby())
	expect.ErrorIs(t, standby.source.Send(t.Context(), 10), state.ErrNotReady)
	leader.stop(h)
	standby.add(waiting, 100, 101)
}

// Subtasks without the split do not hold back event time, and neither does a source that has become idle.
func TestEventTimeAdvancesBesideAnIdleSource(t *testing.T) {
	t.Parallel()
	active := funcsource.New[int]()
	quiet := funcsource.Receive(newQueue().receive, funcsource.RedeliveryDelay(0))
	fired := collect.New[int]()
	h, err := runner.Start(t.Context(), "time", func(j *stream.Job) {
		j.Parallelism(3)
		j.Checkpoints(checkpoint.Options{Dir: checkpoint.Memory, Interval: never})
		times := watermark.Monotonous(func(n int) time.Time { return time.UnixMilli(int64(n)) })
		both := stream.Union(stream.From(j, "active", active, times), stream.From(j, "quiet", quiet, times.Idle(20*time.Millisecond)))
		windows := stream.Aggregate(stream.KeyBy(both, func(n int) int { return n }), "windows", window.Tumbling(time.Second), agg.Count[int](),
			func(key int, _ window.Span, _ int64) int { return key })
		stream.To(windows, "out", fired)
	})
	want(t, "the error of Start", err, nil)
	want(t, "the errors of Send", errors.Join(sendWhenReady(h, active, 1000), sendWhenReady(h, active, 3000)), nil)
	want(t, "the error of the wait", fired.Wait(t.Context(), 1), nil)
	want(t, "the error of Stop", h.Stop(t.Context()), nil)
	want(t, "fired", fired.Values(), []int{1000})
}

//go:build long

package funcsink

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// The job has no checkpoints, its input does not end, and its batch never fills.
func TestJobFlushesAfterTheBatchDelay(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var got []int
	errWritten := connector.Fatal(errors.New("the batch has arrived"))
	err := runner.Run(ctx, "delay", func(job *stream.Job) {
		job.Parallelism(1)
		numbers := stream.From(job, "numbers", datagen.Source(1<<40, func(i int64) int { return int(i) }, datagen.Rate(1000)))
		stream.To(stream.Filter(numbers, func(n int) bool { return n == 2 }), "out", New(func(_ context.Context, batch []int) error {
			got = batch
			return errWritten
		}, BatchDelay(10*time.Millisecond)))
	})
	wantError(t, err, true, "the batch has arrived")
	want(t, "batch", got, []int{2})
}

func TestJobFlushesAtTheEndOfTheInput(t *testing.T) {
	t.Parallel()
	s := &service{}
	err := runner.Run(t.Context(), "end", func(job *stream.Job) {
		job.Parallelism(1)
		stream.To(stream.From(job, "numbers", datagen.FromSlice([]int{1, 2, 3})), "out", New(s.write, BatchDelay(0)))
	})
	want(t, "error", err, nil)
	want(t, "batches", s.batches, [][]int{{1, 2, 3}})
}

// The service stores some batches and then reports a failure, which restarts the job.
func TestWriteAheadJobIsExactAcrossRestarts(t *testing.T) {
	t.Parallel()
	const records = 1000
	s, calls := &service{}, 0
	write := func(ctx context.Context, batch []int) error {
		err := s.write(ctx, batch)
		calls++
		if slices.Contains([]int{3, 5, 40}, calls) {
			return errDown
		}
		return err
	}
	err := runner.Run(t.Context(), "exact", func(job *stream.Job) {
		job.Parallelism(2)
		job.Checkpoints(checkpoint.Options{Interval: 20 * time.Millisecond, Dir: checkpoint.Memory})
		job.Restarts(checkpoint.FixedDelay{Attempts: 3, Delay: time.Millisecond})
		numbers := stream.From(job, "numbers", datagen.Source(records, func(i int64) int { return int(i) }, datagen.Rate(5000)))
		stream.To(numbers, "out", WriteAhead(codec.Int(), write, BatchSize(10), Retries(0)))
	})
	want(t, "error", err, nil)
	got, _ := s.read()
	all := make([]int, records)
	for i := range all {
		all[i] = i
	}
	want(t, "records", got, all)
	if repeated := len(s.keys) - len(s.stored); repeated < 3 {
		t.Errorf("%d batches were repeated, want at least 3", repeated)
	}
}

// The function of a write-ahead sink runs in the committer, not in a subtask.
func TestWriteAheadJobWarnsOfDeadLetters(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	write := func(_ context.Context, batch []int) error {
		if i := slices.Index(batch, 7); i >= 0 {
			return Reject(i, errDown)
		}
		return nil
	}
	discard := DeadLetter(func(context.Context, *connector.RecordError) error { return nil })
	options := local.Options{Logger: slog.New(slog.NewTextHandler(&log, nil)), Checkpoint: checkpoint.Options{Interval: time.Hour, Dir: t.TempDir()}}
	jobtest.Run(t, options, func(job *stream.Job) {
		stream.To(stream.FromSlice(job, "numbers", []int{6, 7, 8}), "out", WriteAhead(codec.Int(), write, discard))
	})
	for _, part := range []string{"records were skipped", "operator=out", "total=1", errDown.Error()} {
		if !strings.Contains(log.String(), part) {
			t.Errorf("the log lacks %q:\n%s", part, &log)
		}
	}
}

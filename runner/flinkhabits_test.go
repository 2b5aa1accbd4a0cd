//go:build long

package runner_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

func endlessNumbers(j *stream.Job) stream.Stream[int64] {
	return stream.From(j, "in", datagen.Source(-1, func(i int64) int64 { return i }, datagen.Rate(500)))
}

// summing returns a job that emits the sums of 0 to n.
func summing(out *collect.Sink[int64], options ...checkpoint.Options) func(*stream.Job) {
	return func(j *stream.Job) {
		for _, o := range options {
			j.Checkpoints(o)
		}
		keyed := stream.KeyBy(endlessNumbers(j), func(int64) int64 { return 0 })
		stream.To(stream.Reduce(keyed, "sum", func(a, b int64) int64 { return a + b }), "out", out)
	}
}

func TestSavepointsOfAJobWithoutCheckpoints(t *testing.T) {
	for _, backend := range []string{"heap", "lsm"} {
		out, dir := collect.New[int64](), t.TempDir()
		run := func(out *collect.Sink[int64], opts ...runner.Option) *watchedJob {
			before := out.Len()
			j := startWatched(t, summing(out), append(opts, runner.WithOption("state.backend.type", backend))...)
			j.await(func() bool { return out.Len() > before+2 })
			return j
		}
		first := run(out)
		running, err := first.Savepoint(t.Context(), dir)
		expect.NoError(t, err)
		stopped, err := first.StopWithSavepoint(t.Context(), dir)
		expect.NoError(t, err)
		_, err = run(out, runner.WithRestore(stopped)).DrainWithSavepoint(t.Context(), dir)
		expect.NoError(t, err)
		for n, sum := range out.Values() {
			if want := int64(n * (n + 1) / 2); sum != want {
				t.Fatalf("%s: sum %d is %d, want %d", backend, n, sum, want)
			}
		}
		if files, _ := os.ReadDir(dir); len(files) != 3 {
			t.Errorf("%s: got %v, want three savepoints", backend, files)
		}

		copied := collect.New[int64]()
		j := run(copied, runner.WithRestore(running), runner.WithOption("execution.checkpointing.dir", t.TempDir()))
		expect.NoError(t, j.Stop(t.Context()))
		if sum := copied.Values()[0]; slices.Index(out.Values(), sum) < 3 {
			t.Errorf("%s: a copy with checkpoints begins with the sum %d", backend, sum)
		}
	}
}

func TestRunsWithoutCheckpointsShareADirectoryOfSavepoints(t *testing.T) {
	dir := t.TempDir()
	for range 3 {
		j := startWatched(t, summing(collect.New[int64]()))
		_, err := j.Savepoint(t.Context(), dir)
		expect.NoError(t, err)
		_, err = j.StopWithSavepoint(t.Context(), dir)
		expect.NoError(t, err)
		j.wantWarnings(0, "another attempt")
	}
	if files, _ := os.ReadDir(dir); len(files) != 6 {
		t.Errorf("got %v, want six savepoints", files)
	}
}

func TestAStopIntoAWrongDirectoryKeepsAJobWithoutCheckpoints(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	expect.NoError(t, os.WriteFile(file, nil, 0o600))
	j := startWatched(t, summing(collect.New[int64]()))
	_, err := j.StopWithSavepoint(t.Context(), file)
	expect.Error(t, err, "savepoint to")
	_, err = j.StopWithSavepoint(t.Context(), t.TempDir())
	expect.NoError(t, err)
}

func TestADryRunTakesNoSavepoint(t *testing.T) {
	dir := t.TempDir()
	j := startWatched(t, summing(collect.New[int64]()), runner.WithOption("execution.dry-run.dir", dir+"/results"))
	_, err := j.Savepoint(t.Context(), dir)
	expect.Error(t, err, "a dry run takes no savepoint")
	_, err = j.StopWithSavepoint(t.Context(), dir)
	expect.Error(t, err, "a dry run takes no savepoint")
}

// Flink's setters add up. The second call here only changes and adds options, and the third turns checkpoints off.
func TestACallOfCheckpointsThatDiscardsOptionsIsReported(t *testing.T) {
	j := startWatched(t, summing(collect.New[int64](),
		checkpoint.Options{Interval: time.Second},
		checkpoint.Options{Interval: time.Minute, Dir: checkpoint.Memory},
		checkpoint.Options{Timeout: time.Minute}))
	j.wantWarnings(1, "flinkhabits_test.go")
	j.wantWarnings(1, "discards the earlier Interval, Dir;")
}

func TestRestartPrefersTheCheckpointToALaterSavepoint(t *testing.T) {
	var fail atomic.Bool
	var last, resumed atomic.Int64
	j := startWatched(t, func(j *stream.Job) {
		j.Checkpoints(checkpoint.Options{Dir: t.TempDir()})
		j.Restarts(checkpoint.FixedDelay{Attempts: 1, Delay: time.Millisecond})
		stream.To(stream.TryMap(endlessNumbers(j), func(n int64) (int64, error) {
			if n <= last.Swap(n) {
				resumed.Store(n)
			}
			if fail.Swap(false) {
				return n, errors.New("planned failure")
			}
			return n, nil
		}), "out", connector.Discard[int64]())
	})
	j.await(func() bool { return last.Load() > 0 })
	_, err := j.Checkpoint(t.Context())
	expect.NoError(t, err)
	saved := last.Load() + 10
	j.await(func() bool { return last.Load() >= saved })
	_, err = j.Savepoint(t.Context(), t.TempDir())
	expect.NoError(t, err)
	fail.Store(true)
	j.await(func() bool { return resumed.Load() > 0 })
	if resumed.Load() >= saved {
		t.Errorf("the job resumed at record %d, but its checkpoint is before %d", resumed.Load(), saved)
	}
}

func TestFlinksKeysNameTheirCounterparts(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config.yaml")
	const keys = "pipeline.name: orders\npipeline.watermark-alignment.allow-unaligned-source-splits: true\n"
	expect.NoError(t, os.WriteFile(file, []byte(keys), 0o600))
	_, err := runner.Start(t.Context(), "job", summing(collect.New[int64]()), runner.WithConfigFile(file))
	expect.Error(t, err, "runner.Main", "AlignUnalignedSplits")
}

//go:build long

package async_test

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/goldenjob"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/runner/embedded"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
)

// calling returns a job that calls a service for the numbers below n.
func calling(s *service, n int64, key func(int64) int64, out *collect.Sink[int64], opts ...stream.Option) func(*stream.Job) {
	return func(j *stream.Job) {
		stream.To(stream.KeyedAsyncMap(stream.KeyBy(inOrder(j, n), key), "lookup", s.call, opts...), "out", out)
	}
}

func gaugeOf(s embedded.Status, name string) int64 {
	for _, o := range s.Operators {
		if i := slices.IndexFunc(o.Gauges, func(g embedded.Gauge) bool { return g.Name == name }); i >= 0 {
			return o.Gauges[i].Value
		}
	}
	return -1
}

func TestAllKeysFailingCausesBackPressure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const total, maxWaiting, limit = 100_000, 500, 20
		s, out := downForAll(fails), collect.NewExactlyOnce[int64]()
		r := start(t, local.Options{}, calling(s, total, itself, out,
			stream.AsyncRetryLater(time.Hour, maxWaiting), stream.AsyncLimit(limit), everySecond))
		var read []int64
		for range 5 {
			r.checkpoint()
			elapse(t, time.Second)
			read = append(read, r.Status().RecordsIn)
		}
		waiting := gaugeOf(r.Status(), "asyncWaitingRecords")
		if waiting < maxWaiting || waiting > maxWaiting+2*limit || read[4] != read[1] || read[4] == total {
			t.Errorf("%d records wait, and the source has read %v", waiting, read)
		}
		if retries := r.operator("lookup").Counters["asyncRetries"]; retries < 4*waiting {
			t.Errorf("%d retries", retries)
		}
		r.wantWarning("as many records wait for a retry as stream.AsyncRetryLater allows")
		equal(t, "problems, which fail probes", r.Status().Problems)
		s.repair()
		r.finish()
		wantNumbers(t, out.Values(), total)
	})
}

func TestEndOfTheInputWaitsForWaitingRecordsAndAStopKeepsThem(t *testing.T) {
	for _, mode := range []stream.RuntimeMode{stream.Streaming, stream.Batch} {
		virtual(t, fmt.Sprint(mode), func(t *testing.T) {
			s, out := downFor(fails, 0, 1, 2, 3), collect.NewExactlyOnce[int64]()
			o := local.Options{Parallelism: 2, RuntimeMode: mode, Checkpoint: checkpoint.Options{Dir: t.TempDir(), Interval: time.Second}}
			job := calling(s, 100, lastDigit, out, forAnHour)
			wantGauges := func(r *running, age time.Duration) {
				t.Helper()
				status := r.Status()
				equal(t, "gauges", []int64{
					gaugeOf(status, "asyncWaitingKeys"), gaugeOf(status, "asyncWaitingRecords"), gaugeOf(status, "asyncOldestWaitingMillis") / 1000,
				}, 4, 40, int64(age.Seconds()))
			}
			r := start(t, o, job)
			elapse(t, 30500*ms)
			r.wantLogged(slog.LevelInfo, "the input has ended, and the job waits for the outcomes")
			wantGauges(r, 30*time.Second)
			if n := r.Status().Checkpoints; mode == stream.Streaming && (n < 25 || out.Len() != 60) {
				t.Errorf("%d checkpoints have published %d results", n, out.Len())
			}
			r.Suspend()
			r.promptly("the stop", r.wait)

			elapse(t, time.Minute)
			o.Parallelism = 3
			r = start(t, o, job)
			wantGauges(r, 90*time.Second)
			s.repair()
			r.finish()
			wantOrderOfEachKey(t, out.Values(), upTo(100))
		})
	}
}

func TestDrainWaitsForWaitingRecordsWithinTheStopTimeout(t *testing.T) {
	for _, maxWaiting := range []int{50, 1_000_000} {
		virtual(t, fmt.Sprint(maxWaiting), func(t *testing.T) {
			s, out, in := downFor(fails, 1), collect.NewExactlyOnce[int64](), streamtest.NewSource[int64](t)
			o := local.Options{StopTimeout: time.Minute, Checkpoint: checkpoint.Options{Dir: t.TempDir(), Interval: time.Second}}
			job := func(j *stream.Job) {
				results := stream.KeyedAsyncMap(byLastDigit(in.Stream(j, "in")), "lookup", s.call, stream.AsyncRetryLater(time.Hour, maxWaiting))
				stream.To(results, "out", out)
			}
			r := start(t, o, job)
			in.Push(upTo(1000)...)
			elapse(t, 5*time.Second)
			begin := time.Now()
			_, _ = r.DrainWithSavepoint(t.Context(), t.TempDir()) // The error of the job has the cause.
			expect.Error(t, r.wait(), "records waiting for a retry", "plain stop", errTransient.Error())
			if d := time.Since(begin); !errors.Is(r.err, embedded.ErrStopStalled) || d < time.Minute || d > 70*time.Second {
				t.Errorf("the drain has ended after %v with %v", d, r.err)
			}

			r = start(t, o, job)
			time.AfterFunc(30*time.Second, s.repair)
			elapse(t, 5*time.Second)
			_, err := r.DrainWithSavepoint(t.Context(), t.TempDir())
			expect.NoError(t, err)
			r.finish()
			wantOrderOfEachKey(t, out.Values(), upTo(max(int64(out.Len()), 500))) // A drain leaves the rest unread.
		})
	}
}

func TestIncrementalCheckpointsWriteTheChangesOfAHotKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const backlog = 30_000
		s, out, in := downForAll(fails), collect.NewExactlyOnce[int64](), streamtest.NewSource[int64](t)
		o := local.Options{Checkpoint: checkpoint.Options{Dir: t.TempDir(), Interval: time.Hour, Incremental: true}}
		job := func(j *stream.Job) {
			oneKey := stream.KeyBy(in.Stream(j, "in"), func(int64) int64 { return 0 })
			stream.To(stream.KeyedAsyncMap(oneKey, "lookup", s.call, forAnHour), "out", out)
		}
		r := start(t, o, job)
		written := func(records []int64) int64 {
			in.Push(records...)
			elapse(t, 10*time.Second)
			r.checkpoint()
			return r.Status().LastCheckpoint.Bytes
		}
		all := upTo(backlog + 10)
		whole := written(all[:backlog])
		s.mu.Lock()
		s.broken = func(v int64) function { return map[bool]function{true: fails}[v >= 10] }
		s.mu.Unlock()
		if changes := written(all[backlog:]); changes > whole/20 {
			t.Errorf("a checkpoint has written %d bytes after %d", changes, whole)
		}
		r.cancel()
		<-r.done
		s.repair()
		in.End()
		start(t, o, job).finish()
		if !slices.Equal(out.Values(), all) {
			t.Errorf("%d results are not the records in their order", out.Len())
		}
	})
}

func startRun(t *testing.T, dir string, build func(*stream.Job), opts ...runner.Option) *runner.Handle {
	t.Helper()
	opts = append(opts, runner.WithLogger(slog.New(slog.DiscardHandler)), runner.WithOption("execution.checkpointing.dir", dir))
	job, err := runner.Start(t.Context(), "test", build, opts...)
	expect.NoError(t, err)
	t.Cleanup(func() { <-job.Done() })
	return job
}

func TestStopReportsNoPublishedTimeWhileRecordsWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, dir, in := downFor(fails, 1), t.TempDir(), streamtest.NewSource[int64](t)
		stopAfter := func(records ...int64) (time.Time, error) {
			job := startRun(t, dir, func(j *stream.Job) {
				timed := in.Stream(j, "in", watermark.Monotonous(time.UnixMilli))
				stream.To(stream.KeyedAsyncMap(byLastDigit(timed), "lookup", s.call, forAnHour), "out", collect.New[int64]())
			}, runner.WithParallelism(1))
			in.Push(records...)
			elapse(t, time.Minute)
			expect.NoError(t, job.Stop(t.Context()))
			return job.PublishedUntil()
		}
		_, err := stopAfter(1, 2, 3)
		expect.Error(t, err, `records wait for a retry in operator "lookup"`)
		s.repair()
		if _, err := stopAfter(4); strings.Contains(fmt.Sprint(err), "wait for a retry") {
			t.Errorf("without waiting records: %v", err)
		}
	})
}

func TestScheduledRunLeavesWaitingRecordsToTheNextRun(t *testing.T) {
	t.Parallel()
	s, out, in, dir := downFor(fails, 1, 2), collect.NewExactlyOnce[int64](), t.TempDir(), t.TempDir()
	lines := strings.ReplaceAll(strings.Trim(fmt.Sprint(upTo(100)), "[]"), " ", "\n") + "\n"
	path := filepath.Join(in, "numbers")
	expect.NoError(t, os.WriteFile(path, []byte(lines), 0o600))
	expect.NoError(t, os.Chtimes(path, time.Unix(1e9, 0), time.Unix(1e9, 0)))
	run := func(results int) {
		t.Helper()
		job := startRun(t, dir, func(j *stream.Job) {
			read := stream.From(j, "in", file.Source(in, file.JSONLines[int64](), file.Watch(time.Second)))
			stream.To(stream.KeyedAsyncMap(byLastDigit(read), "lookup", s.call, forAnHour,
				stream.AsyncLimit(1), stream.AsyncRetry{Delay: ms, MaxDelay: 50 * ms}), "out", out)
		}, runner.WithParallelism(1), runner.WithOption("execution.until-caught-up", "true"),
			runner.WithOption("execution.checkpointing.interval", "1h"))
		expect.NoError(t, job.Wait())
		equal(t, "results", []int{out.Len()}, results)
	}
	run(80)
	run(80)
	s.repair()
	run(100)
	wantOrderOfEachKey(t, out.Values(), upTo(100))
}

// The savepoints have 20 waiting records of two keys, and 10 records in the queue.
func TestStoredWaitingRecordsOpen(t *testing.T) {
	const century = 100 * 365 * 24 * time.Hour
	job := func(s *service, gate *jobtest.Gate, out *collect.Sink[int64]) func(*stream.Job) {
		var items []jobtest.Item[int64]
		for v := range int64(200) {
			if v == 100 {
				items = append(items, jobtest.Hold[int64](gate))
			}
			if lastDigit(v) < 3 {
				items = append(items, jobtest.R(v, v))
			}
		}
		return func(j *stream.Job) {
			stream.To(stream.KeyedAsyncMap(byLastDigit(jobtest.Script(j, "in", items...)), "lookup", s.call,
				stream.AsyncRetryLater(century, 1000), longTimeout), "out", out)
		}
	}
	take := func(o local.Options) string {
		retried, calls := make(chan struct{}), 0
		s := &service{broken: func(v int64) function {
			calls++
			if calls == 7 {
				close(retried)
			}
			return map[int64]function{0: fails, 1: fails, 2: until(nil)}[v]
		}}
		return goldenjob.Stop(t, o, retried, job(s, jobtest.NewGate(), collect.New[int64]()))
	}
	goldenjob.Restores(t, "testdata/waiting1", take, func(t *testing.T, o local.Options) {
		synctest.Test(t, func(t *testing.T) { // Its clock begins long before the stored timers.
			elapse(t, century/2)
			gate, out := jobtest.NewGate(), collect.New[int64]()
			gate.Open()
			jobtest.Run(t, o, job(&service{}, gate, out))
			wantOrderOfEachKey(t, out.Values(), slices.DeleteFunc(upTo(200), func(v int64) bool { return lastDigit(v) >= 3 }))
		})
	})
}

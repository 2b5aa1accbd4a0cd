//go:build long

package async_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/runner/embedded"
	"github.com/weirstream/weir/savepoint"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// The jobs of this file run in virtual time, so durations are exact values.

// prompt bounds the duration of a snapshot or a stop.
const prompt = time.Second

func virtual(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}

func elapse(t *testing.T, d time.Duration) {
	backoff.Sleep(t.Context(), d)
	synctest.Wait()
}

func numbers(j *stream.Job, n int64) stream.Stream[int64] {
	return stream.From(j, "numbers", datagen.Source(n, func(i int64) int64 { return i }))
}

// wantNumbers expects each number below n exactly once.
func wantNumbers(t *testing.T, got []int64, n int64) {
	t.Helper()
	slices.Sort(got)
	if int64(len(got)) != n || n > 0 && (got[n-1] != n-1 || len(slices.Compact(got)) != int(n)) {
		t.Errorf("got %d results; want each number below %d once", len(got), n)
	}
}

// until returns a function that hangs until release is closed or its context ends.
func until(release <-chan struct{}) function {
	return func(ctx context.Context, v int64) (int64, error) {
		select {
		case <-release:
			return v, nil
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}

func takes(d time.Duration) function {
	return func(ctx context.Context, v int64) (int64, error) { return v, streamtest.Sleep(ctx, d) }
}

var longTimeout = stream.AsyncTimeout(24 * time.Hour)

// running is a job that runs until the test ends.
type running struct {
	*local.Job
	t      *testing.T
	cancel context.CancelFunc
	done   chan struct{}
	err    error

	mu  sync.Mutex
	log strings.Builder
}

func start(t *testing.T, o local.Options, build func(*stream.Job)) *running {
	t.Helper()
	r := &running{t: t, done: make(chan struct{})}
	if o.Checkpoint.Dir == "" {
		o.Checkpoint = checkpoint.Options{Dir: checkpoint.Memory, Interval: 1000 * time.Hour}
	}
	if o.Restart == nil {
		o.Restart = checkpoint.None{}
	}
	o.StateBackend, o.Logger = local.Heap, slog.New(slog.NewTextHandler(r, nil))
	r.Job = jobtest.Job(t, o, build)
	ctx, cancel := context.WithCancel(t.Context())
	r.cancel = cancel
	go func() {
		defer close(r.done)
		r.err = r.Run(ctx)
	}()
	t.Cleanup(func() { cancel(); <-r.done })
	synctest.Wait()
	return r
}

func (r *running) Write(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.log.Write(p)
}

func (r *running) wantWarning(text string) {
	r.t.Helper()
	r.wantLogged(slog.LevelWarn, text)
}

func (r *running) wantLogged(level slog.Level, text string) {
	r.t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	for line := range strings.Lines(r.log.String()) {
		if strings.Contains(line, "level="+level.String()) && strings.Contains(line, text) {
			return
		}
	}
	r.t.Errorf("no line of the level %v has %q:\n%s", level, text, &r.log)
}

func (r *running) wait() error { <-r.done; return r.err }

func (r *running) finish() {
	r.t.Helper()
	if err := r.wait(); err != nil {
		r.t.Fatal(err)
	}
}

func (r *running) operator(id string) embedded.OperatorStatus {
	operators := r.Status().Operators
	return operators[slices.IndexFunc(operators, func(o embedded.OperatorStatus) bool { return o.ID == id })]
}

func (r *running) promptly(what string, do func() error) {
	r.t.Helper()
	begin := time.Now()
	if err := do(); err != nil {
		r.t.Fatalf("%s: %v", what, err)
	}
	if d := time.Since(begin); d > prompt {
		r.t.Errorf("%s took %v", what, d)
	}
}

func (r *running) checkpoint() {
	r.t.Helper()
	r.promptly("the checkpoint", func() error { _, err := r.Checkpoint(r.t.Context()); return err })
}

func pass(s stream.Stream[int64]) stream.Stream[int64] {
	return stream.Filter(s, func(int64) bool { return true })
}

// shapes are the parts of a job that lead from numbers to an AsyncMap. Each keeps every number once.
var shapes = map[string]func(j *stream.Job, n int64) stream.Stream[int64]{
	"source": numbers,
	"two stages": func(j *stream.Job, n int64) stream.Stream[int64] {
		return pass(stream.Rebalance(pass(stream.Rebalance(numbers(j, n)))))
	},
	"rebalanced": func(j *stream.Job, n int64) stream.Stream[int64] { return stream.Rebalance(numbers(j, n)) },
	"fan-out": func(j *stream.Job, n int64) stream.Stream[int64] {
		return stream.FlatMap(numbers(j, n/500), func(v int64, emit func(int64)) {
			for i := range int64(500) {
				emit(v*500 + i)
			}
		})
	},
	"another AsyncMap": func(j *stream.Job, n int64) stream.Stream[int64] {
		return stream.AsyncMap(numbers(j, n), "first", takes(0), stream.AsyncLimit(10))
	},
}

func TestCheckpointsPassAFullQueueWithoutGrowingIt(t *testing.T) {
	for name, shape := range shapes {
		virtual(t, name, func(t *testing.T) {
			r := start(t, local.Options{Parallelism: 2}, func(j *stream.Job) {
				stream.To(stream.AsyncMap(shape(j, 1e12), "lookup", until(nil), stream.AsyncLimit(5), longTimeout), "out", collect.New[int64]())
			})
			var read []int64
			for range 12 {
				r.checkpoint()
				elapse(t, time.Second)
				read = append(read, r.Status().RecordsIn)
			}
			if read[11] != read[1] {
				t.Errorf("the sources keep reading: %v", read)
			}
			r.cancel()
			r.promptly("canceling", func() error { <-r.done; return nil })
			if !errors.Is(r.err, context.Canceled) {
				t.Errorf("Run returned %v", r.err)
			}
		})
	}
}

func TestSourcesResumeAfterABarrierHasPassedAFullQueue(t *testing.T) {
	for name, shape := range shapes {
		virtual(t, name, func(t *testing.T) {
			release, out := make(chan struct{}), collect.NewExactlyOnce[int64]()
			r := start(t, local.Options{Parallelism: 2}, func(j *stream.Job) {
				stream.To(stream.AsyncMap(shape(j, 5000), "lookup", until(release), stream.AsyncLimit(5), longTimeout), "out", out)
			})
			r.checkpoint()
			r.checkpoint()
			close(release)
			r.finish()
			wantNumbers(t, out.Values(), 5000)
		})
	}
}

// alarm emits each key when the input ends.
type alarm struct{ timers state.Timers }

func (a alarm) Process(*stream.Ctx[int64, int64], int64) error {
	return a.timers.Set(time.UnixMilli(1))
}

func (a alarm) OnTimer(ctx *stream.Ctx[int64, int64], _ time.Time) error {
	ctx.Emit(ctx.Key())
	return nil
}

func TestBarrierDoesNotDrawAllTimersIntoTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const keys = 40_000
		release, out := make(chan struct{}), collect.NewExactlyOnce[int64]()
		r := start(t, local.Options{}, func(j *stream.Job) {
			fired := stream.Process(stream.KeyBy(numbers(j, keys), func(v int64) int64 { return v }), "alarm",
				func(r *state.Registry) alarm { return alarm{state.EventTimers(r)} })
			stream.To(stream.AsyncMap(fired, "lookup", until(release), longTimeout), "out", out)
		})
		r.checkpoint()
		r.checkpoint()
		if n := r.operator("lookup").RecordsIn; n == 0 || n > keys/2 {
			t.Errorf("%d of %d records are queued", n, keys)
		}
		close(release)
		r.finish()
		wantNumbers(t, out.Values(), keys)
	})
}

func TestStopsDoNotWaitForCalls(t *testing.T) {
	for _, mode := range []stream.RuntimeMode{stream.Streaming, stream.Batch} {
		for _, name := range []string{"suspend", "savepoint"} {
			virtual(t, fmt.Sprint(mode, " ", name), func(t *testing.T) {
				out, failures := collect.NewExactlyOnce[int64](), collect.New[failure]()
				job := func(f function) func(*stream.Job) {
					return func(j *stream.Job) {
						s := stream.AsyncMap(numbers(j, 3000), "lookup", f, stream.AsyncLimit(7), stream.AsyncFailuresTo(failed), longTimeout)
						stream.To(s, "out", out)
						stream.To(stream.SideOutput(s, failed), "failures", failures)
					}
				}
				o := local.Options{Parallelism: 2, RuntimeMode: mode, Checkpoint: checkpoint.Options{Dir: t.TempDir(), Interval: time.Hour}}
				r := start(t, o, job(func(ctx context.Context, v int64) (int64, error) {
					if v%100 == 99 {
						return until(nil)(ctx, v)
					}
					return takes(ms)(ctx, v)
				}))
				elapse(t, time.Minute)
				r.promptly("the stop", func() error {
					if name == "suspend" {
						r.Suspend()
					} else if _, err := r.StopWithSavepoint(t.Context(), t.TempDir()); err != nil {
						return err
					}
					return r.wait()
				})
				equal(t, "results before the stop", []int{out.Len()}, 2*99)
				o.Parallelism = 3
				start(t, o, job(takes(ms))).finish()
				wantNumbers(t, out.Values(), 3000)
				equal(t, "failures", failures.Values())
			})
		}
	}
}

func TestDrainWaitsForTheOutcomes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := collect.NewExactlyOnce[int64]()
		r := start(t, local.Options{}, func(j *stream.Job) {
			s := stream.AsyncMap(numbers(j, 1e12), "lookup", until(nil), stream.AsyncLimit(10), stream.AsyncFailuresTo(failed))
			stream.To(s, "out", collect.New[int64]())
			stream.To(stream.Map(stream.SideOutput(s, failed), func(f failure) int64 { return f.Record }), "failures", out)
		})
		r.checkpoint()
		read := r.Status().RecordsIn
		if _, err := r.DrainWithSavepoint(t.Context(), t.TempDir()); err != nil {
			t.Fatal(err)
		}
		r.finish()
		wantNumbers(t, out.Values(), read)
	})
}

func TestCheckpointsPassWhileTheEndOfTheInputWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release, out := make(chan struct{}), collect.NewExactlyOnce[int64]()
		r := start(t, local.Options{}, func(j *stream.Job) {
			stream.To(stream.AsyncMap(numbers(j, 3), "lookup", until(release), longTimeout), "out", out)
		})
		elapse(t, time.Minute)
		r.checkpoint()
		close(release)
		r.finish()
		equal(t, "results", out.Values(), 0, 1, 2)
	})
}

func TestCallsThatIgnoreTheirContextAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release, failures := make(chan struct{}), collect.New[failure]()
		r := start(t, local.Options{}, func(j *stream.Job) {
			s := stream.AsyncMap(numbers(j, 1e12), "lookup", func(_ context.Context, v int64) (int64, error) { <-release; return v, nil },
				stream.AsyncLimit(3), stream.AsyncFailuresTo(failed))
			stream.To(s, "out", collect.New[int64]())
			stream.To(stream.SideOutput(s, failed), "failures", failures)
		})
		elapse(t, time.Minute)
		equal(t, "failures", []int{failures.Len()}, 3)
		r.wantWarning("an asynchronous call has not returned after its timeout")
		if p := r.Status().Problems; len(p) != 1 || p[0].Operator != "lookup" || !strings.Contains(p[0].Message, "must return when its context ends") {
			t.Errorf("problems: %v", p)
		}
		r.checkpoint()
		r.Suspend()
		if err := r.wait(); !errors.Is(err, embedded.ErrStopStalled) {
			t.Errorf("Run returned %v", err)
		}
		r.wantWarning("the subtask cannot end until its canceled calls return")
		close(release)
		elapse(t, time.Minute)
	})
}

func TestRetriesAreLoggedAndAnOutageIsAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var up atomic.Bool
		r := start(t, local.Options{}, func(j *stream.Job) {
			stream.To(stream.AsyncMap(numbers(j, 3), "lookup", func(_ context.Context, v int64) (int64, error) {
				if up.Load() {
					return v, nil
				}
				return 0, errors.New(`Get "https://user:hunter2@example.com": refused`)
			}, stream.AsyncRetry{Attempts: 100}), "out", collect.New[int64]())
		})
		elapse(t, 5*time.Second)
		r.wantWarning("asynchronous calls failed and were retried")
		if p := r.Status().Problems; len(p) != 1 || p[0].Kind != embedded.Retrying {
			t.Errorf("problems: %v", p)
		}
		up.Store(true)
		r.finish()
		if log := r.log.String(); strings.Contains(log, "hunter2") {
			t.Errorf("the log has a password:\n%s", log)
		}
	})
}

func TestWaitingForCallsIsBusyTimeAndReachesTheRate(t *testing.T) {
	for name, opt := range map[string]stream.Option{"ordered": stream.Named("lookup"), "unordered": stream.AsyncUnordered()} {
		virtual(t, name, func(t *testing.T) {
			out := collect.New[int64]()
			r := start(t, local.Options{Checkpoint: checkpoint.Options{Dir: checkpoint.Memory, Interval: 200 * ms}}, func(j *stream.Job) {
				stream.To(stream.AsyncMap(numbers(j, 1e12), "lookup", takes(50*ms), stream.AsyncLimit(1000), opt), "out", out)
			})
			elapse(t, time.Second)
			equal(t, "results", []int{out.Len()}, 20_000)
			tasks := r.Status().Tasks // lookup, numbers
			if tasks[0].Busy < 900*ms || tasks[1].BackPressured < 800*ms {
				t.Errorf("load: %+v", tasks)
			}
		})
	}
}

func TestBackPressureCausesNoTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := collect.New[int64]()
		r := start(t, local.Options{}, func(j *stream.Job) {
			s := stream.AsyncMap(numbers(j, 300), "lookup", takes(10*ms), stream.AsyncTimeout(20*ms))
			stream.To(stream.Filter(s, func(int64) bool { return backoff.Sleep(t.Context(), 200*ms) }), "out", out)
		})
		elapse(t, 5*time.Second)
		r.checkpoint() // It passes between the results that the slow operator takes.
		r.finish()
		wantNumbers(t, out.Values(), 300)
	})
}

func TestIdlenessIsHeldBackLikeAWatermark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release, never := make(chan struct{}), jobtest.NewGate()
		r := start(t, local.Options{}, func(j *stream.Job) {
			quiet := jobtest.Splits(j, "quiet", time.Second, []jobtest.Item[int64]{jobtest.R[int64](1, 10), jobtest.WM[int64](20), jobtest.Hold[int64](never)})
			ahead := jobtest.Script(j, "ahead", jobtest.WM[int64](1000), jobtest.Hold[int64](never))
			stream.To(stream.Union(stream.AsyncMap(quiet, "lookup", until(release), longTimeout), ahead), "out", collect.New[int64]())
		})
		elapse(t, time.Minute)
		equal(t, "watermarks", []int64{r.operator("lookup").Watermark, r.operator("out").Watermark}, math.MinInt64, math.MinInt64)
		close(release)
		elapse(t, time.Second)
		equal(t, "watermarks", []int64{r.operator("lookup").Watermark, r.operator("out").Watermark}, 20, 1000)
	})
}

func TestRegionRestartOpensTheGateOfItsSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release, out := make(chan struct{}), collect.New[int64]()
		var crashed atomic.Bool
		r := start(t, local.Options{Parallelism: 2, Restart: checkpoint.FixedDelay{Attempts: 1, Delay: time.Second}}, func(j *stream.Job) {
			stream.To(stream.AsyncMap(numbers(j, 3000), "lookup", func(ctx context.Context, v int64) (int64, error) {
				if _, err := until(release)(ctx, v); err != nil || v == 0 && !crashed.Swap(true) {
					return 0, errPermanent
				}
				return v, nil
			}, stream.AsyncLimit(1), longTimeout), "out", out)
		})
		r.checkpoint()
		close(release)
		r.finish()
		wantNumbers(t, out.Values(), 3000) // A restart of the other region would repeat results.
		equal(t, "restarts", []int{r.Status().Restarts}, 1)
	})
}

func TestSurvivesCrashesAndRescaling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := streamtest.Survives(t, func(j *stream.Job) stream.Stream[int64] {
			return stream.AsyncMap(numbers(j, 400), "lookup", func(ctx context.Context, v int64) (int64, error) {
				return takes(time.Duration(v%7)*time.Second)(ctx, v)
			}, stream.AsyncLimit(4), stream.AsyncUnordered())
		}, streamtest.Parallelism(3), streamtest.AfterCheckpoint(2).Then(1), streamtest.AtRecord(120).Then(4), streamtest.AtRandom(1))
		wantNumbers(t, got, 400)
	})
}

func TestGoldenSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate, out := jobtest.NewGate(), collect.New[int64]()
		job := func(f function) func(*stream.Job) {
			return func(j *stream.Job) {
				in := jobtest.Script(j, "in", jobtest.R[int64](1, 10), jobtest.R[int64](2, 20), jobtest.R[int64](3, 30), jobtest.WM[int64](15), jobtest.Hold[int64](gate))
				stream.To(stream.AsyncMap(in, "lookup", f), "out", out)
			}
		}
		copied := golden.Copy(t, "testdata/queue1", func() string {
			r := start(t, local.Options{}, job(until(nil)))
			path, err := r.StopWithSavepoint(t.Context(), t.TempDir())
			if err := errors.Join(err, r.wait()); err != nil {
				t.Fatal(err)
			}
			return path
		})
		s, err := savepoint.Open(t.Context(), copied)
		if err != nil {
			t.Fatal(err)
		}
		for name, want := range map[string]string{"records": "[1 2 3]", "event-times": "[10 20 30]"} {
			var values []any
			for e, err := range s.Entries(t.Context(), "lookup", name) {
				if err != nil {
					t.Fatal(err)
				}
				values = append(values, e.Value)
			}
			equal(t, name, []string{fmt.Sprint(values)}, want)
		}
		r := start(t, local.Options{Parallelism: 2, RestorePath: copied, Checkpoint: checkpoint.Options{Dir: t.TempDir(), Interval: time.Hour}}, job(takes(ms)))
		elapse(t, time.Second)
		equal(t, "watermark", []int64{r.operator("out").Watermark}, 15)
		gate.Open()
		r.finish()
		var got []string
		for _, record := range out.Records() {
			got = append(got, fmt.Sprint(record.Value, "@", record.Time))
		}
		slices.Sort(got)
		equal(t, "results", got, "1@10", "2@20", "3@30")
	})
}

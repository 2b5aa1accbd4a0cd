//go:build long

package eventtime

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

const ms = time.Millisecond

func simulate(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}

// elapse moves the simulated clock.
func elapse(t *testing.T, d time.Duration) { backoff.Sleep(t.Context(), d) }

type overloadedJob struct {
	*local.Job
	t    *testing.T
	done chan struct{}
	err  error
}

// startOverloaded runs a job with a checkpoint every second, until the test ends.
func startOverloaded(t *testing.T, parallelism int, build func(*stream.Job)) *overloadedJob {
	r := &overloadedJob{t: t, done: make(chan struct{})}
	r.Job = jobtest.Job(t, local.Options{
		Parallelism: parallelism, StateBackend: local.Heap, Restart: checkpoint.None{}, Logger: slog.New(slog.DiscardHandler),
		Checkpoint: checkpoint.Options{Dir: checkpoint.Memory, Interval: time.Second},
	}, build)
	go func() {
		defer close(r.done)
		r.err = r.Run(t.Context())
	}()
	t.Cleanup(func() { <-r.done })
	return r
}

func (r *overloadedJob) stopWithin(limit time.Duration) {
	r.t.Helper()
	began := time.Now()
	r.Suspend()
	<-r.done
	if took := time.Since(began); r.err != nil || took > limit {
		r.t.Errorf("the stop took %v and ended with %v, want at most %v", took, r.err, limit)
	}
}

// wantRate expects the sinks to get at least this many records per second during the next d.
func (r *overloadedJob) wantRate(d time.Duration, least float64) {
	r.t.Helper()
	before := r.Status().RecordsOut
	elapse(r.t, d)
	rate := float64(r.Status().RecordsOut-before) / d.Seconds()
	r.t.Logf("%.0f records per second, want at least %.0f", rate, least)
	if rate < least {
		r.t.Fail()
	}
}

func endlessNumbers(j *stream.Job, opts ...datagen.Option) numbers {
	return stream.From(j, "in", datagen.Source(-1, func(i int64) int64 { return i }, opts...), watermark.Monotonous(time.UnixMilli))
}

type passThrough struct{}

func (passThrough) Process(c *stream.Ctx[int64, int64], v int64) error { c.Emit(v); return nil }

// shuffled adds fast stages, each with other keys.
func shuffled(s numbers, stages int) numbers {
	for i := range int64(stages) {
		keyed := stream.KeyBy(s, func(v int64) int64 { return v + i<<40 })
		s = stream.Process(keyed, fmt.Sprint("stage", i), func(*state.Registry) passThrough { return passThrough{} })
	}
	return s
}

// slowSink calls write with the size of each batch.
type slowSink struct {
	connector.Sink[int64, connector.NoCommit]
	connector.Writer[int64, connector.NoCommit]
	write func(records int)
}

func toSlowSink(s numbers, write func(records int)) {
	stream.To(s, "out", slowSink{Sink: connector.Discard[int64](), write: write})
}

func (s slowSink) NewWriter(c connector.SinkContext) (_ connector.Writer[int64, connector.NoCommit], err error) {
	s.Writer, err = s.Sink.NewWriter(c)
	return s, err
}

func (s slowSink) Write(vals []int64, _ []int64) error { s.write(len(vals)); return nil }

// publishing adds a write-ahead sink that calls publish with the size of each checkpoint.
func publishing(s numbers, id string, publish func(records int)) {
	stream.To(s, id, writeahead.Idempotent(codec.Int64(), func(ctx context.Context, b *writeahead.Batch[int64]) error {
		n := 0
		err := b.Encoded(ctx, func([]byte, int64) error { n++; return nil })
		publish(n)
		return err
	}))
}

func TestDepthDoesNotDelayBarriers(t *testing.T) {
	for _, parallelism := range []int{2, 16} {
		simulate(t, fmt.Sprint(parallelism), func(t *testing.T) {
			job := startOverloaded(t, parallelism, func(j *stream.Job) {
				slow := stream.Map(shuffled(endlessNumbers(j), 16), func(v int64) int64 { elapse(t, 5*ms); return v })
				toSlowSink(slow, func(int) {})
			})
			job.wantRate(5*time.Second, 0.7*200*float64(parallelism))
			job.stopWithin(2 * time.Second)
		})
	}
}

func TestCostlyCallsGetFullBatches(t *testing.T) {
	for _, c := range []struct {
		parallelism int
		call        time.Duration
		share       float64
	}{{2, 20 * ms, 0.9}, {1, 500 * ms, 0.2}, {2, 500 * ms, 0.6}, {16, 500 * ms, 0.5}} {
		simulate(t, fmt.Sprint(c), func(t *testing.T) {
			job := startOverloaded(t, c.parallelism, func(j *stream.Job) { toSlowSink(shuffled(endlessNumbers(j), 2), func(int) { elapse(t, c.call) }) })
			elapse(t, 10*time.Second)
			job.wantRate(50*c.call, c.share*1024*float64(c.parallelism)/c.call.Seconds())
			job.stopWithin(time.Second + 10*c.call)
		})
	}
}

// pausingFunction takes 200 ms for one record in 500, like a sink with a buffer.
type pausingFunction struct {
	t *testing.T
	n int
}

func (f *pausingFunction) Process(c *stream.Ctx[int64, int64], v int64) error {
	f.n++
	if f.n%500 == 0 {
		elapse(f.t, 200*ms)
	}
	c.Emit(v)
	return nil
}

func TestPausesOfOneSubtaskDoNotStopTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		job := startOverloaded(t, 4, func(j *stream.Job) {
			keyed := stream.KeyBy(endlessNumbers(j), func(v int64) int64 { return v })
			toSlowSink(stream.Process(keyed, "pauses", func(*state.Registry) *pausingFunction { return &pausingFunction{t: t} }), func(int) {})
		})
		job.wantRate(30*time.Second, 0.8*4*2500)
		job.stopWithin(2 * time.Second)
	})
}

func TestFanOutBeforeACostlyCallTakesShortSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		job := startOverloaded(t, 1, func(j *stream.Job) {
			toSlowSink(stream.FlatMap(endlessNumbers(j), func(v int64, emit func(int64)) {
				for range 500 {
					emit(v)
				}
			}), func(int) { elapse(t, 100*ms) })
		})
		job.wantRate(time.Minute, 7000)
		job.stopWithin(time.Second)
	})
}

func TestLowTrafficKeepsQueuesShortForASuddenSlowdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cost atomic.Int64
		job := startOverloaded(t, 16, func(j *stream.Job) {
			toSlowSink(shuffled(endlessNumbers(j, datagen.Rate(20_000)), 2), func(n int) { elapse(t, time.Duration(int64(n)*cost.Load())) })
		})
		job.wantRate(2*time.Second, 19_000)
		cost.Store(int64(5 * ms))
		elapse(t, time.Second)
		job.stopWithin(5 * time.Second)
	})
}

func TestCheckpointsFollowSlowCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var commit, commits atomic.Int64
		commit.Store(int64(3 * time.Second))
		job := startOverloaded(t, 2, func(j *stream.Job) {
			publishing(endlessNumbers(j, datagen.Rate(1000)), "out", func(int) {
				elapse(t, time.Duration(commit.Load()))
				commits.Add(1)
			})
		})
		elapse(t, 20*time.Second)
		job.wantRate(30*time.Second, 900)

		commit.Store(0)
		elapse(t, 5*time.Second)
		commits.Store(0)
		elapse(t, 10*time.Second)
		if n := commits.Load(); n < 9 {
			t.Errorf("a sink that is fast again has %d commits in 10 intervals", n)
		}

		commit.Store(int64(3 * time.Second))
		elapse(t, 30*time.Second)
		job.stopWithin(8 * time.Second)
	})
}

func TestLogStaysBoundedAtADestinationOfALowerRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var published atomic.Int64
		job := startOverloaded(t, 1, func(j *stream.Job) {
			limited := stream.Map(endlessNumbers(j), func(v int64) int64 { elapse(t, 10*ms); return v })
			publishing(limited, "out", func(n int) {
				elapse(t, time.Duration(n)*50*ms)
				published.Add(int64(n))
			})
		})
		for range 300 {
			elapse(t, time.Second)
			if n := job.Status().RecordsOut - published.Load(); n > 900 {
				t.Fatalf("the log holds %d records, and an interval has 100", n)
			}
		}
		if n := published.Load(); n < 5000 {
			t.Errorf("%d of 6,000 possible records are published", n)
		}
	})
}

func TestStuckSinkLetsAnotherSinkPublish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var commits atomic.Int64
		startOverloaded(t, 1, func(j *stream.Job) {
			s := endlessNumbers(j, datagen.Rate(100))
			publishing(stream.Filter(s, func(v int64) bool { return v == 0 }), "stuck", func(int) { elapse(t, 10*time.Second) })
			publishing(s, "out", func(int) { commits.Add(1) })
		})
		elapse(t, 20*time.Second)
		if n := commits.Load(); n < 19 {
			t.Errorf("the healthy sink has %d commits in 20 intervals", n)
		}
	})
}

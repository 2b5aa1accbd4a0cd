//go:build long

package starts

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// A record of these tests is a minute of 2026-03-01, which is also its event time.
func at(minute int) time.Time { return time.Date(2026, 3, 1, 0, minute, 0, 0, time.UTC) }

func minuteText(minute int) string { return at(minute).Format(time.RFC3339) }

func startAt(minute int) runner.Option {
	return runner.WithOption("execution.start-at", minuteText(minute))
}

func publishFrom(minute int) runner.Option {
	return runner.WithOption("execution.publish-from", minuteText(minute))
}

// minuteLogic turns the input of a job into its results.
type minuteLogic func(stream.Stream[int]) stream.Stream[string]

func aggregateMinutes(w window.Assigner, a agg.Aggregator[int, int64, int64], opts ...stream.Option) minuteLogic {
	return func(in stream.Stream[int]) stream.Stream[string] {
		return stream.Aggregate(stream.KeyBy(in, func(int) int { return 0 }), "windows", w, a, func(_ int, w window.Span, n int64) string {
			return fmt.Sprintf("%s=%d", time.UnixMilli(w.Start).UTC().Format("15:04"), n)
		}, opts...)
	}
}

func hourly(opts ...stream.Option) minuteLogic {
	return aggregateMinutes(window.Tumbling(time.Hour), agg.Count[int](), opts...)
}

func passOn(in stream.Stream[int]) stream.Stream[string] { return stream.Map(in, minuteText) }

func await(t *testing.T, what string, condition func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for !condition() {
		if !backoff.Sleep(ctx, 5*time.Millisecond) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

func wantResults(t *testing.T, got []string, want ...string) {
	t.Helper()
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("results %q, want %q", got, want)
	}
}

// jobLog collects a log. It is safe for concurrent use.
type jobLog struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (o *jobLog) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

func (o *jobLog) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

func (o *jobLog) want(t *testing.T, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(o.String(), part) {
			t.Errorf("the output lacks %q:\n%s", part, o)
		}
	}
}

// startWithRequestedCheckpoints runs a job that takes checkpoints only on request.
func startWithRequestedCheckpoints(t *testing.T, build func(*stream.Job), dir string, log *jobLog, opts ...runner.Option) *runner.Handle {
	t.Helper()
	h, err := runner.Start(t.Context(), "job", build, append([]runner.Option{
		runner.WithParallelism(2), runner.WithLogger(slog.New(slog.NewTextHandler(log, nil))), runner.WithOption("restart-strategy.type", "none"),
		checkpointsIn(dir), runner.WithOption("execution.checkpointing.interval", "5 min"),
		runner.WithOption("execution.checkpointing.min-pause", "5 min"),
	}, opts...)...)
	expect.NoError(t, err)
	t.Cleanup(func() { <-h.Done() })
	return h
}

// minuteJob is a job with its input and output in memory.
type minuteJob struct {
	t     *testing.T
	logic minuteLogic
	dir   string
	in    *streamtest.Source[int]
	out   *collect.Sink[string]
	log   jobLog
}

func newMinuteJob(t *testing.T, l minuteLogic, minutes ...int) *minuteJob {
	f := &minuteJob{t: t, logic: l, dir: t.TempDir(), in: streamtest.NewSource[int](t), out: collect.NewExactlyOnce[string]()}
	f.in.Push(minutes...)
	return f
}

func (f *minuteJob) build(j *stream.Job) { f.withIDs("in", "out")(j) }

func (f *minuteJob) withIDs(source, sink string) func(*stream.Job) {
	return func(j *stream.Job) {
		stream.To(f.logic(f.in.Stream(j, source, watermark.Bounded(disorder, at).MaxAhead(century))), sink, f.out)
	}
}

const disorder = 5 * time.Minute

// start must run in a synctest bubble. It returns when the job has processed its input.
func (f *minuteJob) start(opts ...runner.Option) *runner.Handle {
	f.t.Helper()
	h := startWithRequestedCheckpoints(f.t, f.build, f.dir, &f.log, opts...)
	backoff.Sleep(f.t.Context(), time.Second)
	return h
}

// push adds input, and advances the bubble's clock so that the job processes the input.
func (f *minuteJob) push(minutes ...int) {
	f.in.Push(minutes...)
	backoff.Sleep(f.t.Context(), time.Second)
}

// run starts and stops the job, and returns the report of the stop.
func (f *minuteJob) run(opts ...runner.Option) (time.Time, error) {
	f.t.Helper()
	h := f.start(opts...)
	expect.NoError(f.t, h.Stop(f.t.Context()))
	return h.PublishedUntil()
}

func (f *minuteJob) wantHandover(minute int, opts ...runner.Option) {
	f.t.Helper()
	if until, err := f.run(opts...); err != nil || !until.Equal(at(minute)) {
		f.t.Errorf("the stop reports %v, %v; want %v", until, err, at(minute))
	}
}

// century lets the dates of these tests count on the virtual clock, which begins in the year 2000.
const century = 100 * 365 * 24 * time.Hour

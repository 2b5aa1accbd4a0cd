//go:build long

package eventtime

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/savepoint"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
)

const downtimeTTL = 10 * time.Minute

func eventNow(key string) event { return event{Key: key, At: time.Now().UnixMilli()} }

var boundedEvents = watermark.Bounded(5*time.Second, event.time)

// filler is the key of the records that make up a backlog.
const filler = "filler"

// backlogOf returns records that throughFillers takes the time d to pass.
func backlogOf(d time.Duration) []event {
	return slices.Repeat([]event{eventNow(filler)}, int(d/time.Second))
}

// throughFillers takes a second for each filler, and drops it.
func throughFillers(in events) events {
	return stream.Filter(in, func(e event) bool {
		if e.Key == filler {
			<-time.After(time.Second)
		}
		return e.Key != filler
	}, stream.Parallelism(1))
}

// downtimeJob is a job through all its starts.
type downtimeJob struct {
	*testing.T
	in      *streamtest.Source[event]
	build   func(*stream.Job) stream.Stream[string]
	options []runner.Option
	out     *collect.Sink[string]
	running *runner.Handle
}

// inEachDowntimeSetting runs a story on each backend.
func inEachDowntimeSetting(t *testing.T, story func(*downtimeJob)) {
	for name, keys := range map[string][]string{
		"heap":        nil,
		"incremental": {"execution.checkpointing.incremental=true"},
		"lsm":         {"state.backend.type=lsm", "state.backend.lsm.dir=" + t.TempDir()},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				story(newDowntimeJob(t, append(keys, "execution.checkpointing.dir="+t.TempDir())...))
			})
		})
	}
}

func newDowntimeJob(t *testing.T, keys ...string) *downtimeJob {
	l := &downtimeJob{T: t, in: streamtest.NewSource[event](t), out: collect.New[string]()}
	log := slog.NewTextHandler(failingLog{t}, &slog.HandlerOptions{Level: slog.LevelWarn})
	l.options = []runner.Option{runner.WithParallelism(2), runner.WithLogger(slog.New(log))}
	for _, pair := range append(keys, "execution.checkpointing.interval=1h", "restart-strategy.type=none", "pipeline.max-parallelism=4") {
		key, value, _ := strings.Cut(pair, "=")
		l.options = append(l.options, runner.WithOption(key, value))
	}
	return l
}

// failingLog fails the test for each line.
type failingLog struct{ t *testing.T }

func (f failingLog) Write(line []byte) (int, error) {
	f.t.Errorf("the job has logged %s", line)
	return len(line), nil
}

// start starts the job, and gives it the time to read all but fillers.
func (l *downtimeJob) start(opts ...runner.Option) {
	l.Helper()
	build := func(j *stream.Job) { stream.To(l.build(j), "out", l.out) }
	h, err := runner.Start(l.Context(), "job", build, slices.Concat(l.options, opts)...)
	expect.NoError(l, err)
	l.Cleanup(func() { h.Cancel(); _ = h.Wait() }) // A cancellation is an error.
	l.running = h
	pass(10 * time.Second)
}

// push writes records to the source of a running job.
func (l *downtimeJob) push(records ...event) {
	l.in.Push(records...)
	pass(time.Second)
}

func (l *downtimeJob) stop() {
	l.Helper()
	expect.NoError(l, l.running.Stop(l.Context()))
}

func (l *downtimeJob) savepoint() string {
	l.Helper()
	path, err := l.running.Savepoint(l.Context(), l.TempDir())
	expect.NoError(l, err)
	return path
}

// wantKeys compares the keys of the state "seen" of the operator "op" in a savepoint.
func (l *downtimeJob) wantKeys(path string, want ...string) {
	l.Helper()
	s, err := savepoint.Open(l.Context(), path)
	expect.NoError(l, err)
	var got []string
	for e, err := range s.Entries(l.Context(), "op", "seen") {
		expect.NoError(l, err)
		got = append(got, fmt.Sprint(e.Key))
	}
	l.compare("the stored keys", got, want)
}

// want compares all results so far, in any order.
func (l *downtimeJob) want(want ...string) {
	l.Helper()
	l.compare("the results", l.out.Values(), want)
}

func (l *downtimeJob) compare(what string, got, want []string) {
	l.Helper()
	if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		l.Errorf("%s are %q, want %q", what, got, want)
	}
}

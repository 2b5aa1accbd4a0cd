package runner

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	consolesink "github.com/weirstream/weir/connector/console"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/funcsink"
	"github.com/weirstream/weir/stream"
)

// ticks is a slow source of n numbers. It is unbounded if n is -1.
func ticks(j *stream.Job, n int64) stream.Stream[int64] {
	return stream.From(j, "numbers", datagen.Source(n, func(i int64) int64 { return i }, datagen.Rate(100)))
}

// buildEndless is buildPipe with an unbounded source.
func buildEndless(j *stream.Job) { stream.To(ticks(j, -1), "nowhere", connector.Discard[int64]()) }

func TestDirectoryImpliesAnInterval(t *testing.T) {
	for _, tc := range []struct {
		flags    string
		code     checkpoint.Options
		interval time.Duration
		restarts bool
	}{
		{flags: ""},
		{flags: "--checkpoint-dir /d", interval: 10 * time.Second},
		{code: checkpoint.Options{Dir: "/d"}, interval: 10 * time.Second},
		{code: checkpoint.Options{Dir: "/d", MinPause: time.Minute}, interval: time.Minute},
		{flags: "--checkpoint-dir /d -Drestart-strategy.type=fixed-delay", interval: 10 * time.Second, restarts: true},
		{flags: "--checkpoint-dir /d --checkpoint-interval 10s", interval: 10 * time.Second, restarts: true},
		{flags: "--checkpoint-dir /d", code: checkpoint.Options{Interval: time.Second}, interval: time.Second, restarts: true},
		{flags: "--checkpoint-dir /d --checkpoint-interval 0"},
		{flags: "--checkpoint-interval -1", code: checkpoint.Options{Dir: "/d", Interval: time.Second}},
	} {
		maker, made := fake(finish)
		h := newHarness(func(j *stream.Job) { j.Checkpoints(tc.code); buildEndless(j) }, maker)
		if code := h.run(strings.Fields("run -q " + tc.flags)); code != exitDone || h.err.Len() > 0 {
			t.Fatalf("%+v: exit code %d:\n%s", tc, code, &h.err)
		}
		o := made().opts
		if restarts := o.Restart != (checkpoint.None{}); o.Checkpoint.Interval != tc.interval || restarts != tc.restarts {
			t.Errorf("%+v: the interval is %v, and the restart strategy %v", tc, o.Checkpoint.Interval, o.Restart)
		}
	}
}

func TestUnboundedJobThatWritesElsewhereNeedsADirectory(t *testing.T) {
	call := func(n int64) func(*stream.Job) {
		return func(j *stream.Job) {
			stream.To(ticks(j, n), "api", funcsink.New(func(context.Context, []int64) error { return nil }))
		}
	}
	local := func(j *stream.Job) {
		in := ticks(j, -1)
		stream.Print(in, "")
		stream.To(in, "console", consolesink.Sink[int64](io.Discard, ""))
		stream.To(in, "memory", collect.New[int64]())
		stream.To(in, "nowhere", connector.Discard[int64]())
	}
	once := func(j *stream.Job) { stream.To(ticks(j, -1), "once", collect.NewExactlyOnce[int64]()) }
	const refusal = `sink "api" writes to another system, and the job is unbounded and has no checkpoint directory`
	for _, tc := range []struct {
		build func(*stream.Job)
		args  string
		code  int
		// want is a part of the only error message, or empty if there is none.
		want string
	}{
		{call(-1), "run -q", exitUsage, refusal},
		{call(-1), "graph", exitDone, refusal},
		{call(-1), "run -q --checkpoint-dir /d", exitDone, ""},
		{call(-1), "run -q --checkpoint-interval 0", exitDone, ""},
		{call(-1), "run -q --checkpoint-interval 1s", exitUsage, "there is no directory to write to"},
		{call(-1), "run --log-level error -q -Dexecution.dry-run.dir=" + t.TempDir(), exitDone, ""},
		{call(3), "run -q", exitDone, ""},
		{local, "run -q", exitDone, ""},
		{once, "run -q", exitUsage, "needs checkpoints: set --checkpoint-dir, or"},
		{once, "run -q --checkpoint-dir /d", exitDone, ""},
		{once, "run -q --checkpoint-dir /d --checkpoint-interval 0", exitUsage, "an interval above 0"},
	} {
		maker, _ := fake(finish)
		h := newHarness(tc.build, maker)
		code := h.run(strings.Fields(tc.args))
		messages := strings.Count(h.err.String(), "\n")
		if code != tc.code || !strings.Contains(h.err.String(), tc.want) || messages != min(len(tc.want), 1) {
			t.Errorf("%s: exit code %d, want %d and %q:\n%s", tc.args, code, tc.code, tc.want, &h.err)
		}
	}
}

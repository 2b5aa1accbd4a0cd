//go:build long

package join_test

import (
	"context"
	"fmt"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// stamper adds the event time to each result, and marks those at or before the watermark.
type stamper struct{}

func (stamper) Process(ctx *stream.Ctx[stream.NoKey, string], s string) error {
	s = timed(s, ctx.Millis())
	if ctx.Millis() <= ctx.Watermark() {
		s += " late"
	}
	ctx.Emit(s)
	return nil
}

// tableJob is a left latest join whose second stream uses NoEventTime. It runs in virtual time.
type tableJob struct {
	*local.Job
	t     *testing.T
	a, b  *streamtest.Source[rec]
	first []watermark.Strategy[rec]
	out   *collect.Sink[string]
	dir   string
	done  chan error
}

func startTableJob(t *testing.T, first ...watermark.Strategy[rec]) *tableJob {
	j := &tableJob{
		t: t, a: streamtest.NewSource[rec](t), b: streamtest.NewSource[rec](t), first: first,
		out: collect.New[string](), dir: t.TempDir(), done: make(chan error, 1),
	}
	j.run()
	return j
}

func (j *tableJob) run() {
	o := local.Options{Parallelism: 1, StateBackend: local.Heap, Checkpoint: checkpoint.Options{Dir: j.dir, Interval: time.Hour}}
	job := jobtest.Job(j.t, o, func(job *stream.Job) {
		c := connect(j.a.Stream(job, "a", j.first...), j.b.Stream(job, "b", watermark.NoEventTime[rec]()))
		results := latest(true, time.Hour, stream.WaitForValue(time.Minute))(c)
		stream.To(stream.ProcessUnkeyed(results, "stamp", func(*state.Registry) stamper { return stamper{} }), "out", j.out)
	})
	ctx, cancel := context.WithCancel(j.t.Context())
	j.t.Cleanup(func() { cancel(); synctest.Wait() })
	j.Job = job
	go func() { j.done <- job.Run(ctx) }()
	j.expectAfter(time.Second)
}

func (j *tableJob) restart() {
	j.Suspend()
	check(j.t, <-j.done)
	j.out = collect.New[string]()
	j.run()
}

// expectAfter lets time pass, and compares all results of the current run.
func (j *tableJob) expectAfter(d time.Duration, want ...string) {
	j.t.Helper()
	backoff.Sleep(j.t.Context(), d)
	synctest.Wait()
	if got := j.out.Values(); !slices.Equal(got, want) {
		j.t.Errorf("got %q, want %q", got, want)
	}
}

func (j *tableJob) expectFinalWatermark(want bool) {
	j.t.Helper()
	for _, o := range j.Status().Operators {
		if o.ID == "stamp" && (o.Watermark == math.MaxInt64) != want {
			j.t.Errorf("the watermark after the join is %d; want the final one: %t", o.Watermark, want)
		}
	}
}

func TestRecordsWaitForATableWithoutEventTime(t *testing.T) {
	for _, tableEnds := range []bool{false, true} {
		t.Run(fmt.Sprint("tableEnds=", tableEnds), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				j := startTableJob(t)
				j.a.PushAt(at(5), r("a", 5), r("b", 5), rec{2, "alone", 5})
				j.a.Watermark(at(10))
				j.a.End()
				j.expectAfter(time.Second)
				if tableEnds {
					j.restart()
				}
				j.b.Push(r("v", 0))
				joined := []string{"a5+v0 @11", "b5+v0 @11"}
				j.expectAfter(time.Second, joined...)
				j.expectFinalWatermark(false)
				wait := time.Minute
				if tableEnds {
					j.b.End()
					wait = time.Second
				}
				j.expectAfter(wait, append(joined, "alone+- @11")...)
				j.expectFinalWatermark(true)
			})
		})
	}
}

func TestLatestJoinOfTwoStreamsWithoutEventTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := startTableJob(t, watermark.NoEventTime[rec]())
		j.a.PushAt(at(5), r("a", 5), rec{2, "alone", 5})
		j.expectAfter(time.Second)
		j.restart()
		j.expectFinalWatermark(true)
		j.b.Push(r("v", 0))
		j.expectAfter(time.Second, "a5+v0 @5 late")
		j.a.End()
		j.b.End()
		j.expectAfter(time.Second, "a5+v0 @5 late", "alone+- @5 late")
		check(t, <-j.done)
	})
}

func TestEventTimeJoinsRefuseAStreamWithoutEventTime(t *testing.T) {
	with, without := watermark.Monotonous(rec.time), watermark.NoEventTime[rec]()
	for want, s := range map[string][2]watermark.Strategy[rec]{
		"the first stream uses watermark.NoEventTime":  {without, with},
		"the second stream uses watermark.NoEventTime": {with, without},
		"all its sources use watermark.NoEventTime":    {without, without},
	} {
		for _, join := range []joiner{interval("inner", 0, ms), temporal(false, ms)} {
			j, source := stream.NewJob("test"), datagen.FromSlice([]rec{})
			stream.Print(join(connect(stream.From(j, "a", source, s[0]), stream.From(j, "b", source, s[1]))), "out")
			_, err := j.Build()
			expectError(t, err, want)
		}
	}
}

func TestOnlyEventTimeWindowJoinsRefuseAStreamWithoutEventTime(t *testing.T) {
	with, without := watermark.Monotonous(rec.time), watermark.NoEventTime[rec]()
	for name, s := range map[string][2]watermark.Strategy[rec]{"first": {without, with}, "second": {with, without}} {
		build := func(w window.Assigner) error {
			j, source := stream.NewJob("test"), datagen.FromSlice([]rec{})
			stream.Print(stream.WindowJoin(connect(stream.From(j, "a", source, s[0]), stream.From(j, "b", source, s[1])), "join", w, inner), "out")
			_, err := j.Build()
			return err
		}
		expectError(t, build(window.Tumbling(ms)), "the "+name+" stream uses watermark.NoEventTime")
		check(t, build(window.Tumbling(ms, window.ProcessingTime())))
	}
}

// At the snapshot, only the subtask with the waiting record holds the final watermark back.
func TestAWaitingRecordIsNotLateAfterRescaling(t *testing.T) {
	for _, mode := range []checkpoint.Mode{checkpoint.ExactlyOnce, checkpoint.AtLeastOnce} {
		t.Run(fmt.Sprint(mode), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := streamtest.NewSource[rec](t)
				out := collect.New[string]()
				dir := t.TempDir()
				done := make(chan error, 1)
				started := jobtest.NewGate() // If a ended before b has started, the join would never reach 5000.
				run := func(parallelism int) *local.Job {
					o := local.Options{
						Parallelism: parallelism, StateBackend: local.Heap,
						Checkpoint: checkpoint.Options{Dir: dir, Interval: time.Hour, Mode: mode},
					}
					job := jobtest.Job(t, o, func(j *stream.Job) {
						a := jobtest.Script(j, "a", jobtest.Hold[rec](started), jobtest.R(r("a", 5), 5), jobtest.WM[rec](5000))
						results := latest(true, time.Hour, stream.WaitForValue(time.Minute))(connect(a, b.Stream(j, "b", watermark.NoEventTime[rec]())))
						stream.To(stream.ProcessUnkeyed(results, "stamp", func(*state.Registry) stamper { return stamper{} }), "out", out)
					})
					go func() { done <- job.Run(t.Context()) }()
					backoff.Sleep(t.Context(), time.Second)
					started.Open()
					backoff.Sleep(t.Context(), time.Second)
					return job
				}
				run(2).Suspend()
				check(t, <-done)
				for _, o := range run(3).Status().Operators {
					if o.ID == "stamp" && o.Watermark != 5000 {
						t.Errorf("the watermark after the join is %d, want the restored one, 5000", o.Watermark)
					}
				}
				b.Push(r("v", 0))
				b.End()
				check(t, <-done)
				if got, want := out.Values(), []string{"a5+v0 @5001"}; !slices.Equal(got, want) {
					t.Errorf("got %q, want %q", got, want)
				}
			})
		})
	}
}

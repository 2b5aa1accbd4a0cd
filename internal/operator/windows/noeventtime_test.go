//go:build long

package windows_test

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/windowtest"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// lateMarker removes the key and the bounds from a result, and marks it if it is late.
type lateMarker struct{}

func (lateMarker) Process(ctx *stream.Ctx[stream.NoKey, string], s string) error {
	s = s[strings.LastIndex(s, "["):]
	if ctx.Millis() <= ctx.Watermark() {
		s += " late"
	}
	ctx.Emit(s)
	return nil
}

// untimedJob has windows over a source without event time, and optionally a source with event time.
// It runs in virtual time.
type untimedJob struct {
	*local.Job
	t              *testing.T
	untimed, timed *streamtest.Source[rec]
	w              window.Assigner
	opts           []stream.Option
	out            *collect.Sink[string]
	dir            string
	done           chan error
}

func (j *untimedJob) run() {
	o := local.Options{Parallelism: 1, StateBackend: local.Heap, Checkpoint: checkpoint.Options{Dir: j.dir, Interval: time.Hour}}
	job := jobtest.Job(j.t, o, func(job *stream.Job) {
		in := j.untimed.Stream(job, "untimed", watermark.NoEventTime[rec]())
		if j.timed != nil {
			in = stream.Union(in, j.timed.Stream(job, "timed"))
		}
		results := windowtest.AggregateFixed(in, "windows", j.w, j.opts...)
		stream.To(stream.ProcessUnkeyed(results, "mark", func(*state.Registry) lateMarker { return lateMarker{} }), "out", j.out)
	})
	ctx, cancel := context.WithCancel(j.t.Context())
	j.t.Cleanup(func() { cancel(); synctest.Wait() })
	j.Job = job
	go func() { j.done <- job.Run(ctx) }()
	j.settle()
}

func (j *untimedJob) settle() {
	backoff.Sleep(j.t.Context(), time.Second)
	synctest.Wait()
}

func (j *untimedJob) push(id int64) {
	j.untimed.PushAt(time.UnixMilli(5), rec{Key: "k", ID: id})
	j.settle()
}

// expectOneResult sends three records, and ends the input in one of three ways.
func (j *untimedJob) expectOneResult(ending string) {
	j.untimed.PushAt(time.UnixMilli(5), rec{Key: "k", ID: 1})
	j.run()
	want := "[1 2 3] late" // No operator in event time can follow.
	if j.timed != nil {
		want = "[1 2 3]"
		j.timed.Watermark(time.UnixMilli(100))
		j.settle()
		j.timed.End()
		j.settle()
	}
	j.push(2)
	if ending == "restore" {
		j.Suspend()
		check(j.t, <-j.done)
		j.run()
	}
	j.push(3)
	for _, o := range j.Status().Operators {
		if o.ID == "mark" && (o.Watermark == math.MaxInt64) != (j.timed == nil) {
			j.t.Errorf("the watermark after the windows is %d", o.Watermark)
		}
	}
	if got := j.out.Values(); len(got) > 0 {
		j.t.Errorf("got %q before the end of the input", got)
	}
	if ending == "drain" {
		_, err := j.DrainWithSavepoint(j.t.Context(), j.t.TempDir())
		check(j.t, err)
	} else {
		j.untimed.End()
	}
	check(j.t, <-j.done)
	if got := j.out.Values(); !slices.Equal(got, []string{want}) {
		j.t.Errorf("got %q, want %q", got, want)
	}
}

func TestWindowsStayOpenUntilASourceWithoutEventTimeEnds(t *testing.T) {
	for _, c := range []struct {
		w    window.Assigner
		opts []stream.Option
	}{
		{window.Count(5, window.EmitPartialAtEnd()), nil},
		{window.Tumbling(time.Hour, window.ProcessingTime()), nil},
		{window.Global(), []stream.Option{stream.Trigger(window.EventTimeTrigger())}},
		{window.Global(), []stream.Option{stream.Trigger(window.EarlyProcessingTime(time.Hour))}},
	} {
		for _, union := range []bool{false, true} {
			for _, ending := range []string{"end", "drain", "restore"} {
				t.Run(fmt.Sprintf("%v,union=%t,%s", c.w, union, ending), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						j := &untimedJob{
							t: t, untimed: streamtest.NewSource[rec](t), w: c.w, opts: c.opts,
							out: collect.New[string](), dir: t.TempDir(), done: make(chan error, 1),
						}
						if union {
							j.timed = streamtest.NewSource[rec](t)
						}
						j.expectOneResult(ending)
					})
				})
			}
		}
	}
}

func TestEarlyEventTimeNeedsASourceWithEventTime(t *testing.T) {
	build := func(op operator, w window.Assigner, trigger window.Trigger, union bool) error {
		j := stream.NewJob("test")
		in := streamtest.NewSource[rec](t).Stream(j, "untimed", watermark.NoEventTime[rec]())
		if union {
			in = stream.Union(in, streamtest.NewSource[rec](t).Stream(j, "timed"))
		}
		stream.To(op(in, "windows", w, stream.Trigger(trigger)), "out", collect.New[string]())
		_, err := j.Build()
		return err
	}
	early := window.EarlyEventTime(90 * time.Second)
	eachOperator(t, func(t *testing.T, op operator) {
		for _, w := range []window.Assigner{window.Global(), window.Tumbling(time.Hour, window.ProcessingTime())} {
			for _, trigger := range []window.Trigger{early, window.Purging(early)} {
				expectError(t, build(op, w, trigger, false), "operators.go:", "all its sources use watermark.NoEventTime", `give source "untimed" a strategy`)
				check(t, build(op, w, trigger, true))
			}
			check(t, build(op, w, window.EarlyProcessingTime(time.Second), false))
			check(t, build(op, w, untilLogout{early}, false)) // It also fires for records.
		}
	})
}

func TestNoResultIsRaisedToTheHighestTime(t *testing.T) {
	h := newRig(t, windowtest.AggregateFixed, window.Count(1))
	h.watermark(math.MaxInt64 - 1)
	h.push(1, 5)
	h.expectTimed("k[1]@5")
}

// The source with event time has ended before the snapshot, so it sends only the final watermark after
// the restore.
func TestTheWatermarkBeforeAHeldFinalOneIsSentAfterARestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		untimed := streamtest.NewSource[rec](t)
		dir := t.TempDir()
		done := make(chan error, 1)
		// The final watermark of the untimed source must arrive first, or event time would never be 100.
		gate := jobtest.NewGate()
		for _, parallelism := range []int{1, 1, 2} {
			o := local.Options{Parallelism: parallelism, StateBackend: local.Heap, Checkpoint: checkpoint.Options{Dir: dir, Interval: time.Hour}}
			job := jobtest.Job(t, o, func(j *stream.Job) {
				in := stream.Union(untimed.Stream(j, "untimed", watermark.NoEventTime[rec]()), jobtest.Script(j, "timed", jobtest.Hold[rec](gate), jobtest.WM[rec](100)))
				stream.To(windowtest.AggregateFixed(in, "windows", window.Count(5)), "out", collect.New[string]())
			})
			go func() { done <- job.Run(t.Context()) }()
			backoff.Sleep(t.Context(), time.Second)
			gate.Open()
			backoff.Sleep(t.Context(), time.Second)
			for _, op := range job.Status().Operators {
				if op.ID == "out" && op.Watermark != 100 {
					t.Errorf("parallelism %d: the watermark after the windows is %d, want 100", parallelism, op.Watermark)
				}
			}
			job.Suspend()
			check(t, <-done)
		}
	})
}

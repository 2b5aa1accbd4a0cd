//go:build long

package windows_test

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/testutil/windowtest"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

type (
	windowCtx = stream.Ctx[string, string]
	// idFunction is a window function of the ids of the records.
	idFunction = stream.WindowProcessor[string, []int64, string]
	plain      func(*windowCtx, window.Firing, []int64) error
	ofRecords  struct{ ids idFunction }
)

func (p plain) ProcessWindow(c *windowCtx, f window.Firing, ids []int64) error { return p(c, f, ids) }
func (p plain) construct(*state.Registry) idFunction                           { return p }

func (o ofRecords) ProcessWindow(c *windowCtx, f window.Firing, all iter.Seq[rec]) error {
	return o.ids.ProcessWindow(c, f, windowtest.IDsOf(slices.Collect(all)))
}

// withContext returns the counterparts of windowtest.AggregateFixed and windowtest.Apply.
func withContext(construct func(*state.Registry) idFunction) []operator {
	return []operator{
		func(in stream.Stream[rec], id string, w window.Assigner, opts ...stream.Option) stream.Stream[string] {
			return stream.ProcessWindow(stream.KeyBy(in, windowtest.KeyOf), id, w, windowtest.IDSet{}, construct, opts...)
		},
		func(in stream.Stream[rec], id string, w window.Assigner, opts ...stream.Option) stream.Stream[string] {
			f := func(r *state.Registry) ofRecords { return ofRecords{construct(r)} }
			return stream.ProcessWindow(stream.KeyBy(in, windowtest.KeyOf), id, w, stream.AllRecords[rec](), f, opts...)
		},
	}
}

var labeled = withContext(plain(func(c *windowCtx, f window.Firing, ids []int64) error {
	c.Emit(fmt.Sprint(f.Timing, ids))
	return nil
}).construct)

// numbered counts the results of each key in keyed state.
var numbered = withContext(func(r *state.Registry) idFunction {
	count := state.ValueIn[int64](r, "count")
	return plain(func(c *windowCtx, f window.Firing, ids []int64) error {
		n, err := count.Get()
		c.Emit(fmt.Sprint(n+1, " ", windowtest.SortedResult(c.Key(), f.Window, ids)))
		return errors.Join(err, count.Set(n+1))
	})
})

var everySecond = stream.Trigger(window.EarlyProcessingTime(time.Second))

// apache/beam#31153, confluentinc/ksql#1030: consumers must know which result of a window is the final one.
func TestFinalResultCanBeToldFromAnEarlyOne(t *testing.T) {
	for _, op := range labeled {
		for _, w := range []window.Assigner{window.Tumbling(10 * ms), window.Session(9 * ms)} {
			for _, opts := range [][]stream.Option{nil, {everySecond}} {
				h := newRig(t, op, w, append(opts, stream.AllowedLateness(20*ms))...)
				h.push(1, 1)
				h.watermark(1)
				h.AdvanceClock(time.Second)
				if opts != nil {
					h.expectTimed("early [1]@9")
				}
				h.push(2, 1)
				h.watermark(15)
				h.push(3, 1)
				h.End()
				h.expectTimed("on time [1 2]@9", "late [1 2 3]@9")
			}
		}
	}
}

func TestTimingWithoutEventTime(t *testing.T) {
	wallClock := window.Tumbling(time.Hour, window.ProcessingTime())
	for _, w := range []window.Assigner{wallClock, window.Global()} {
		h := newRig(t, labeled[0], w, everySecond, stream.SkipUnchanged())
		h.push(1, 1)
		h.AdvanceClock(5 * time.Second)
		h.End()
		h.Expect("early [1]", "on time [1]")
	}
	for _, w := range []window.Assigner{wallClock, window.Count(1)} {
		h := newRig(t, labeled[1], w)
		h.push(1, 1)
		h.End()
		h.Expect("on time [1]")
	}
}

func TestOpenWindowsGainAContextWhoseStateOutlivesThem(t *testing.T) {
	for i, before := range []operator{windowtest.AggregateFixed, windowtest.Apply} {
		for _, w := range []window.Assigner{window.Tumbling(10 * ms), window.Session(10 * ms)} {
			h := newRig(t, before, w)
			h.push(1, 0)
			h = h.successor(numbered[i], w)
			h.push(2, 0)
			h.watermark(15)
			h.Expect("1 k[0,10)[1 2]")
			h.Restore(h.Snapshot(), streamtest.Parallelism(3), streamtest.Backend(stream.LSM))
			h.push(3, 20)
			h.watermark(50)
			h.Expect("2 k[20,30)[3]")
			if n, _ := streamtest.Value[int64](h.Harness, "count", "k"); n != 2 {
				t.Errorf("the state is %d, want 2", n)
			}
		}
	}
}

var sideTag = stream.NewTag[string]("side")

// hooked uses all that a window function can have besides keyed state.
type hooked struct {
	seen   state.OperatorList[int64]
	count  func(int64)
	unsent []int64
	closed *int
}

func (f *hooked) Open(r *stream.Runtime) error {
	f.count = r.Counter("firings")
	return nil
}

func (f *hooked) ProcessWindow(c *windowCtx, _ window.Firing, ids []int64) error {
	f.count(1)
	stream.EmitTo(c, sideTag, fmt.Sprint(c.Key(), c.Watermark()))
	for _, id := range ids {
		c.Emit(fmt.Sprint(id))
	}
	f.unsent = append(f.unsent, ids...)
	return nil
}

func (f *hooked) Snapshot() error {
	for _, id := range f.unsent {
		f.seen.Add(id)
	}
	f.unsent = nil
	return nil
}

func (f *hooked) EndInput(c *windowCtx) error {
	c.Emit(fmt.Sprint(f.seen.Get()))
	return nil
}

func (f *hooked) Close() error {
	*f.closed++
	return nil
}

func TestWindowFunctionHasHooksSideOutputsAndMetrics(t *testing.T) {
	for w, watermark := range map[window.Assigner]string{window.Tumbling(10 * ms): "k12", window.Count(2): "k3"} {
		closed := 0
		op := withContext(func(r *state.Registry) idFunction {
			return &hooked{seen: state.OperatorListIn[int64](r, "seen"), closed: &closed}
		})[0]
		h := newRig(t, op, w)
		side := streamtest.Side(h.Harness, sideTag)
		h.watermark(3)
		h.Restore(h.Snapshot())
		h.push(1, 5)
		h.push(2, 5)
		h.watermark(12)
		h.Expect("1", "2")
		side.Expect(watermark)
		if n := h.Counter("firings"); n != 1 || closed != 1 {
			t.Errorf("%v: %d firings and %d calls of Close, want 1 and 1", w, n, closed)
		}
		h.Restore(h.Snapshot())
		h.End()
		h.Expect("[1 2]")
	}
}

func TestWindowFunctionCanFail(t *testing.T) {
	failing := plain(func(*windowCtx, window.Firing, []int64) error { return errors.New("no rate") })
	for _, op := range withContext(failing.construct) {
		for _, w := range []window.Assigner{window.Tumbling(10 * ms), window.Sliding(10*ms, 5*ms), window.Session(ms)} {
			h := newRig(t, op, w)
			h.push(1, 1)
			expectError(t, h.Try(func() { h.watermark(20) }), `operator "windows"`, "key k", "window [19", "no rate")
		}
	}
}

func TestMistakesInTheResultsOfWindows(t *testing.T) {
	declaring := func(declare func(*state.Registry)) operator {
		return withContext(func(r *state.Registry) idFunction {
			declare(r)
			return &hooked{}
		})[0]
	}
	collected := func(in stream.Stream[rec], id string, w window.Assigner, opts ...stream.Option) stream.Stream[string] {
		ids := agg.Collect(func(r rec) int64 { return r.ID })
		return stream.Aggregate(stream.KeyBy(in, windowtest.KeyOf), id, w, ids, windowtest.Result, opts...)
	}
	type options = []stream.Option
	fixed, tumbling, session := windowtest.AggregateFixed, window.Tumbling(ms), window.Session(ms)
	for _, c := range []struct {
		op   operator
		w    window.Assigner
		opts options
		want string
	}{
		{withContext(nil)[0], tumbling, nil, "its constructor is nil"},
		{withContext(func(*state.Registry) idFunction { return nil })[0], tumbling, nil, "its constructor returns nil"},
		{declaring(func(r *state.Registry) { state.EventTimers(r) }), tumbling, nil, "cannot have timers"},
		{declaring(func(r *state.Registry) { state.ValueIn[int64](r, "windows") }), session, nil, "declared twice"},
		{labeled[1], window.Assigner{}, options{minus, stream.EmitEmptyWindows(ms)}, "no window is given"},
		{fixed, tumbling, options{stream.SkipUnchanged()}, "these windows have none"},
		{fixed, session, options{stream.EmitEmptyWindows(ms)}, "exist only where records are"},
		{fixed, tumbling, options{stream.EmitEmptyWindows(0)}, "must be a positive"},
		{fixed, tumbling, options{stream.EmitEmptyWindows(time.Hour)}, "more than 100000 results"},
		{collected, tumbling, options{stream.EmitEmptyWindows(ms)}, "no result for an empty window"},
		{fixed, window.Count(2), options{latestByKey}, "LatestBy is an option of event-time windows"},
		{windowtest.Apply, tumbling, options{latestByKey}, "windows with an aggregator"},
		{fixed, tumbling, options{stream.LatestBy[rec, string](nil)}, "the function of LatestBy is nil"},
		{fixed, tumbling, options{retractPart}, "the results have the type string"},
		{fixed, tumbling, options{minus, stream.Trigger(window.Purging(window.CountTrigger(1)))}, "the trigger purges"},
		{fixed, session, options{minus, stream.Trigger(window.CountTrigger(2))}, "sessions must fire at their end"},
	} {
		err := pipelineError(func(in stream.Stream[rec]) stream.Stream[string] { return c.op(in, "w", c.w, c.opts...) })
		expectError(t, err, c.want)
	}
}

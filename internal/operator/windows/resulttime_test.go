//go:build long

package windows_test

import (
	"math"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/testutil/windowtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// raisingWindows are the kinds of windows whose results are raised above the watermark. None fires
// before its third record, a second on the clock or the end of the input.
var raisingWindows = []struct {
	w    window.Assigner
	opts []stream.Option
}{
	{window.Count(3), nil},
	{window.Count(5, window.EmitPartialAtEnd()), nil},
	{window.Global(), []stream.Option{stream.Trigger(window.EventTimeTrigger())}},
	{window.Global(), []stream.Option{stream.Trigger(window.Purging(window.EarlyProcessingTime(time.Second)))}},
	{window.Tumbling(time.Second, window.ProcessingTime()), nil},
	{window.Session(time.Second, window.ProcessingTime()), nil},
}

// A window downstream restores its watermark, so an earlier result would be late for it.
func TestResultsStayAfterTheRestoredWatermark(t *testing.T) {
	for _, c := range raisingWindows {
		for _, lower := range []bool{false, true} {
			h := newRig(t, windowtest.AggregateFixed, c.w, c.opts...)
			h.push(1, 5)
			h.push(2, 5)
			h.watermark(5000)
			h.Rescale(2)
			if lower {
				h.watermark(60)
			}
			h.Rescale(1)
			h.push(3, 50)
			h.AdvanceClock(time.Second)
			h.End()
			if got := h.TakeRecords(); len(got) != 1 || got[0].Time.UnixMilli() != 5001 {
				t.Errorf("%v, lower watermark %t: got %v, want one result at 5001 ms", c.w, lower, got)
			}
		}
	}
}

func TestWatermarkIsStoredUntilTheInputHasEnded(t *testing.T) {
	for _, c := range raisingWindows {
		s := newSubtask(t, windowtest.AggregateFixed, c.w, c.opts...)
		stored := func() *int64 {
			part, err := s.op.Snapshot(&stage.Barrier{})
			check(t, err)
			part.Keyed.Release()
			return part.Watermark
		}
		s.send([]rec{{ID: 1}}, []int64{5})
		s.advance(100)
		s.op.(stage.EndAware).InputsEnded()
		_, err := s.op.Advance(math.MaxInt64, 0)
		check(t, err)
		if wm := stored(); wm == nil || *wm != 100 {
			t.Errorf("%v: a snapshot during the final advance lacks the watermark 100", c.w)
		}
		s.advance(math.MaxInt64)
		check(t, s.op.EndInput())
		if wm := stored(); wm != nil {
			t.Errorf("%v: a snapshot after the end has the watermark %d", c.w, *wm)
		}
	}
}

//go:build long

package windows_test

import (
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testutil/windowtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

func batches(size int, wait time.Duration) stream.Option {
	return stream.Trigger(window.BatchTrigger(size, wait))
}

func TestBatchEndsAtItsSizeOrDeadline(t *testing.T) {
	eachOperator(t, func(t *testing.T, op operator) {
		h := newRig(t, op, window.Global(), batches(3, 10*ms))
		h.Push(rec{Key: "k", ID: 1}, rec{Key: "k", ID: 2})
		h.AdvanceClock(7 * ms)
		h.Push(rec{Key: "k", ID: 3}, rec{Key: "k", ID: 4})
		h.Expect("k[1 2 3]")
		h.AdvanceClock(9 * ms) // The deadline of the first batch passes.
		h.Push(rec{Key: "k", ID: 5})
		h.Rescale(2)
		h.Expect()
		h.AdvanceClock(ms)
		h.Expect("k[4 5]")
		h.expectTimers(stream.EventTime, 0)
		h.expectTimers(stream.ProcessingTime, 0)
		h.Push(rec{Key: "k", ID: 6})
		h.End()
		h.Expect("k[6]")
	})
}

func TestBatchEndsWithItsWindow(t *testing.T) {
	h := newRig(t, windowtest.Apply, window.Session(5*ms), batches(5, time.Hour), stream.AllowedLateness(time.Second))
	h.push(1, 0)
	h.push(2, 8)
	h.push(3, 4)
	h.watermark(12)
	h.Expect()
	h.watermark(13)
	h.push(4, 1)
	h.Expect("k[0,13)[1 2 3]", "k[0,13)[4]")
}

func TestBatchLimitsMayChange(t *testing.T) {
	h := newRig(t, windowtest.Apply, window.Global(), batches(5, time.Hour))
	h.push(1, 0)
	h = h.successor(windowtest.Apply, window.Global(), batches(2, time.Second))
	h.push(2, 0)
	h.push(3, 0)
	h.AdvanceClock(time.Second)
	h.Expect("k[1 2]", "k[3]")
}

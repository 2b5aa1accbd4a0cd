package aggregates

import (
	"testing"
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func TestC22LateRecordsOfDedupeStayLate(t *testing.T) {
	tag := stream.NewTag[bid]("late")
	h := streamtest.New(t, func(in bids) bids { return inEventTime(in, time.Second, stream.LateTo(tag)) }, streamtest.Timestamps(bid.time))
	late := streamtest.Side(h, tag)
	first := bid{Key: "a", At: 1000}
	h.Push(first)
	h.Watermark(time.UnixMilli(5000))
	h.Rescale(2)
	h.Push(first)
	h.Expect(first)
	late.Expect(first)
}

func TestDedupeForgetsKeysThatNeverReturn(t *testing.T) {
	h := streamtest.New(t, func(in bids) bids { return inEventTime(in, time.Second) }, streamtest.Timestamps(bid.time))
	h.Push(bid{Key: "a", At: -1500}, bid{Key: "a", At: 1000})
	h.Watermark(time.UnixMilli(1998))
	h.Push(bid{Key: "a", At: 1999})
	h.Expect(bid{Key: "a", At: -1500}, bid{Key: "a", At: 1000})
	h.Watermark(time.UnixMilli(1999))
	if keys := streamtest.Keys[string](h, "passed"); keys != nil || streamtest.Timers(h, stream.EventTime, "a") != nil {
		t.Errorf("state or timers remain: %v", keys)
	}
}

func TestDedupeInEventTimeNeedsTimestamps(t *testing.T) {
	h := streamtest.New(t, func(in bids) bids { return inEventTime(in, time.Second) })
	wantError(t, h.Try(func() { h.Push(bid{Key: "a"}) }), "no timestamp", "watermark.Bounded")
}

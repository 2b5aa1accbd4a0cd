package dedupe_test

import (
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

type bid struct {
	Key string
	At  int64
}

type bids = stream.Stream[bid]

func (b bid) key() string     { return b.Key }
func (b bid) time() time.Time { return time.UnixMilli(b.At) }

func inEventTime(in bids, ttl time.Duration, opts ...stream.Option) bids {
	return stream.Dedupe(stream.KeyBy(in, bid.key), "in-event-time", ttl, append(opts, stream.DedupeInEventTime())...)
}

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
	expect.Error(t, h.Try(func() { h.Push(bid{Key: "a"}) }), "no timestamp", "watermark.Bounded")
}

func TestDedupeWithLatenessPassesFirstRecordsOfOpenWindows(t *testing.T) {
	h := streamtest.New(t, func(in bids) stream.Stream[int64] {
		unique := inEventTime(in, time.Second, stream.AllowedLateness(time.Minute))
		return stream.Aggregate(stream.KeyBy(unique, func(bid) string { return "all" }), "count", window.Tumbling(time.Minute), agg.Count[bid](),
			func(_ string, _ window.Span, n int64) int64 { return n })
	}, streamtest.Timestamps(bid.time))
	h.Push(bid{Key: "a"})
	h.Watermark(time.UnixMilli(59_998))
	h.Rescale(2)
	h.Push(bid{Key: "a"}, bid{Key: "b"}, bid{Key: "b"})
	h.Watermark(time.UnixMilli(59_999)) // The lateness does not delay the window.
	h.Expect(2)
	h.Watermark(time.UnixMilli(60_999))
	if keys := streamtest.Keys[string](h, "passed"); keys != nil || h.Late() != 0 {
		t.Errorf("the keys %v remain, and %d records were late", keys, h.Late())
	}
}

func TestDedupeRefusesAnInvalidLateness(t *testing.T) {
	for lateness, want := range map[time.Duration]string{-time.Second: "negative", time.Microsecond: "whole number", time.Second: "add DedupeInEventTime"} {
		j := stream.NewJob("job")
		stream.Dedupe(stream.KeyBy(stream.FromSlice(j, "in", []bid{}), func(b bid) string { return b.Key }), "dedupe", time.Hour, stream.AllowedLateness(lateness))
		_, err := j.Build()
		expect.Error(t, err, want)
	}
}

func TestLateRecordPassesWhileACopyWouldBeRemembered(t *testing.T) {
	h := streamtest.New(t, func(in bids) bids { return inEventTime(in, time.Second) }, streamtest.Timestamps(bid.time))
	h.Watermark(time.UnixMilli(5000))
	inTime, tooLate := bid{Key: "a", At: 4002}, bid{Key: "b", At: 4001}
	h.Push(inTime, inTime, tooLate)
	h.Expect(inTime)
	h.Watermark(time.UnixMilli(5001))
	h.Push(inTime)
	h.Expect()
	if late, duplicates := h.Late(), h.Counter("duplicatesDropped"); late != 2 || duplicates != 1 {
		t.Errorf("%d records were late and %d duplicates, want 2 and 1", late, duplicates)
	}
}

// A backlog is read in no time, and its second split repeats the first.
func TestDistantRecordsAreNoDuplicatesOnTheWallClock(t *testing.T) {
	h := streamtest.New(t, func(in bids) bids { return stream.Dedupe(stream.KeyBy(in, bid.key), "dedupe", time.Second) },
		streamtest.Timestamps(bid.time))
	distinct := []bid{{"a", 1e12}, {"a", 1e12 + 1001}, {"a", 1e12 - 1001}}
	h.Push(distinct...)
	h.Rescale(2)
	h.Push(distinct...)
	h.Push(bid{"a", 1e12 + 2001}, bid{"a", 1e12 - 2001})
	h.Expect(distinct...)
	h.AdvanceClock(time.Second)
	h.Push(distinct[0])
	h.Expect(distinct[0])
}

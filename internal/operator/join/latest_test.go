package join_test

import (
	"testing"
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func latest(isLeft bool, ttl time.Duration, opts ...stream.Option) joiner {
	opts = append([]stream.Option{stream.DeleteWhen(rec.deleted)}, opts...)
	return func(c inputs) stream.Stream[string] {
		if isLeft {
			return stream.LeftLatestJoin(c, "join", ttl, left, opts...)
		}
		return stream.LatestJoin(c, "join", ttl, inner, opts...)
	}
}

func expectCounter(t *testing.T, h *harness, name string, want int64) {
	t.Helper()
	if got := h.Counter(name); got != want {
		t.Errorf("%s is %d, want %d", name, got, want)
	}
}

func TestRecordWaitsForTheFirstValue(t *testing.T) {
	h := start(t, latest(false, time.Minute))
	h.Push(r("a", 20), r("a", 5), rec{2, "alone", 5})
	h.Watermark(at(10))
	h.AdvanceClock(time.Minute - ms)
	h.Rescale(2)
	h.PushSecond(r("v", 99), r("v", 1))
	h.Push(r("a", 30))
	expect(t, h, "a20+v99 @20", "a5+v99 @11", "a30+v1 @30")
	expectCounter(t, h, "resultTimesRaised", 1)
	for _, domain := range []stream.TimeDomain{stream.EventTime, stream.ProcessingTime} {
		if got := streamtest.Timers(h, domain, int64(1)); got != nil {
			t.Errorf("a key without waiting records has the timers %v", got)
		}
	}
	expectCounter(t, h, "recordsUnmatched", 0)
	h.AdvanceClock(ms)
	expectCounter(t, h, "recordsUnmatched", 1)
	expectKeys(t, h, []string{"waiting"})
}

func TestLeftLatestJoinDoesNotWaitByDefault(t *testing.T) {
	h := start(t, latest(true, time.Minute))
	h.Watermark(at(10))
	h.PushAt(time.Time{}, r("a", 1))
	h.PushSecondAt(time.Time{}, r("v", 2))
	h.PushAt(time.Time{}, r("a", 3))
	for i, got := range h.TakeRecords() {
		if want := []string{"a1+-", "a3+v2"}[i]; got.Value != want || !got.Time.IsZero() {
			t.Errorf("got %v, want %s without an event time", got, want)
		}
	}
}

func TestValuesOfKeysThatNeverReturnAreRemoved(t *testing.T) {
	h := start(t, latest(true, time.Minute), streamtest.MaxParallelism(1))
	h.PushSecond(rec{2, "gone", 0})
	h.AdvanceClock(time.Minute)
	for range 50 {
		h.PushSecond(r("v", 0))
	}
	expectKeys(t, h, []string{"latest"}, 1)
}

func TestWaitEndsWithTheInput(t *testing.T) {
	h := start(t, latest(true, stream.KeepForever, stream.WaitForValue(time.Hour)))
	h.Push(r("a", 1), r("a", 20))
	h.Watermark(at(10))
	h.EndFirst()
	expect(t, h)
	h.EndSecond()
	expect(t, h, "a1+- @11", "a20+- @20")
	expectCounter(t, h, "processingTimersDropped", 0)
}

func TestResultFollowsTheRestoredWatermark(t *testing.T) {
	h := start(t, latest(false, time.Hour))
	h.Push(r("a", 1))
	h.Watermark(at(50))
	h.Rescale(2).Watermark(at(5))
	h.Rescale(1).Watermark(at(6))
	h.PushSecond(r("v", 0))
	expect(t, h, "a1+v0 @51")
}

func TestRestoreChangesTheWait(t *testing.T) {
	onBothBackends(t, func(t *testing.T, backend streamtest.Option) {
		waitFor := func(d time.Duration, opts ...streamtest.Option) *harness {
			return start(t, latest(true, time.Hour, stream.WaitForValue(d)), append(opts, backend)...)
		}
		h := waitFor(stream.KeepForever)
		h.Push(r("a", 1))
		h = waitFor(time.Second, streamtest.From(h.Snapshot()))
		short := h.Snapshot()
		h.AdvanceClock(time.Second)
		expect(t, h, "a1+- @1")

		for _, d := range []time.Duration{time.Minute, stream.KeepForever} {
			h = waitFor(d, streamtest.From(short))
			h.AdvanceClock(time.Minute - ms)
			expect(t, h)
			h.PushSecond(r("v", 0))
			expect(t, h, "a1+v0 @1")
		}
	})
}

func TestInvalidLatestJoins(t *testing.T) {
	for want, join := range map[string]joiner{
		"the time to live -1s: it must be at least 1ms": latest(false, -time.Second),
		"WaitForValue -1ms: it must be at least 0s":     latest(false, ms, stream.WaitForValue(-ms)),
		"LateFirstTo is an option of":                   latest(false, ms, keepLate[0]),
		"for which no record is late":                   latest(false, ms, stream.LateTo(lateFirst)),
		"a latest join has no side outputs": func(c inputs) stream.Stream[string] {
			s := latest(false, ms)(c)
			stream.SideOutput(s, lateFirst)
			return s
		},
	} {
		expectError(t, buildError(join), "latest_test.go:", want)
	}
}

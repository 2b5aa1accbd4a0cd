package join_test

import (
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

var temporalStates = []string{"records", "versions"}

func temporal(isLeft bool, retention time.Duration, opts ...stream.Option) joiner {
	opts = append([]stream.Option{stream.DeleteWhen(rec.deleted)}, opts...)
	return func(c inputs) stream.Stream[string] {
		if isLeft {
			return stream.LeftTemporalJoin(c, "join", retention, left, opts...)
		}
		return stream.TemporalJoin(c, "join", retention, inner, opts...)
	}
}

func TestRecordGetsTheVersionOfItsTime(t *testing.T) {
	h := start(t, temporal(true, 10*ms))
	h.Push(r("a", 40), r("a", 39), r("a", 20), r("a", 15), r("a", 14), r("a", 10), r("a", 9))
	h.PushSecond(r("v", 30), r("del", 20), r("v", 15), r("v", 10), r("again", 15))
	h.WatermarkFirst(at(100))
	expect(t, h)
	h.WatermarkSecond(at(15))
	expect(t, h, "a9+- @9", "a10+v10 @10", "a14+v10 @14", "a15+again15 @15")
	h.WatermarkSecond(at(40))
	expect(t, h, "a20+- @20", "a39+v30 @39", "a40+- @40")
	expectKeys(t, h, temporalStates)
}

func TestInnerTemporalJoinCountsUnmatchedRecords(t *testing.T) {
	h := start(t, temporal(false, stream.KeepForever))
	h.Push(r("a", 1), r("a", 1e12))
	h.PushSecond(r("v", 2))
	h.End()
	h.Expect("a1000000000000+v2")
	if h.Counter("recordsUnmatched") != 1 {
		t.Errorf("%d unmatched records, want 1", h.Counter("recordsUnmatched"))
	}
}

func TestLateVersionAppliesToLaterRecords(t *testing.T) {
	h := start(t, temporal(true, time.Hour, keepLate...))
	late := streamtest.Side(h.Harness, lateSecond)
	h.PushSecond(r("v", 1))
	h.Watermark(at(10))
	h.PushSecond(r("v", 5), r("v", 3))
	late.Expect(r("v", 5), r("v", 3))
	h.Push(r("a", 10), r("a", 9))
	expect(t, h, "a10+v5 @10")
	h.PushSecond(r("del", 12))
	h.Watermark(at(20))
	h.PushSecond(r("v", 11)) // It is from before the deletion.
	h.Push(r("a", 20))
	expect(t, h, "a20+- @20")
	if h.Late() != 4 {
		t.Errorf("%d late records, want 4", h.Late())
	}
}

func TestRestoreChangesTheRetention(t *testing.T) {
	onBothBackends(t, func(t *testing.T, backend streamtest.Option) {
		old := start(t, temporal(false, stream.KeepForever), backend)
		old.PushSecond(r("v", 1), rec{2, "gone", 1})
		old.Watermark(at(5))

		h := start(t, temporal(true, 10*ms), backend, streamtest.From(old.Snapshot()))
		h.Push(r("a", 10), r("a", 11))
		short := h.Snapshot()
		h.Watermark(at(11))
		expect(t, h, "a10+v1 @10", "a11+- @11")
		expectKeys(t, h, temporalStates)

		h = start(t, temporal(true, 20*ms), backend, streamtest.From(short))
		h.Watermark(at(20))
		expect(t, h, "a10+v1 @10", "a11+v1 @11")
		expectKeys(t, h, temporalStates, 1, 2)
		h.Watermark(at(21))
		expectKeys(t, h, temporalStates)
	})
}

func TestInvalidTemporalJoins(t *testing.T) {
	for want, join := range map[string]joiner{
		"the retention 0s: it must be at least 1ms, or stream.KeepForever": temporal(false, 0),
		"the function of DeleteWhen is nil":                                temporal(false, ms, stream.DeleteWhen[rec](nil)),
		"but the second stream has the type join_test.rec":                 temporal(false, ms, stream.DeleteWhen(func(string) bool { return false })),
		"ExclusiveLower is an option of interval joins":                    temporal(false, ms, stream.ExclusiveLower()),
	} {
		expectError(t, buildError(join), "temporal_test.go:", want)
	}
	h := start(t, temporal(false, ms))
	expectError(t, h.Try(func() { h.PushAt(time.Time{}, r("a", 0)) }), "first stream: record has no timestamp")
	h = start(t, temporal(false, ms))
	expectError(t, h.Try(func() { h.PushSecondAt(time.Time{}, r("v", 0)) }), "second stream: record has no timestamp")
}

func TestLateRecordGetsTheVersionOfItsTime(t *testing.T) {
	onBothBackends(t, func(t *testing.T, backend streamtest.Option) {
		h := start(t, temporal(true, 30*ms, append(keepLate, stream.AllowedLateness(50*ms))...), backend)
		late := streamtest.Side(h.Harness, lateFirst)
		h.PushSecond(r("v", 10), r("v", 20), r("again", 20), r("del", 25), r("v", 28), r("v", 70))
		h.Watermark(at(65))
		h.Push(r("a", 58), r("a", 57), r("a", 25), r("a", 24), r("a", 15), r("a", 14))
		expect(t, h, "a58+- @58", "a57+v28 @57", "a25+- @25", "a24+again20 @24", "a15+v10 @15")
		late.Expect(r("a", 14))
		h.Watermark(at(149))
		expectKeys(t, h, temporalStates, 1)
		h.Watermark(at(150))
		expectKeys(t, h, temporalStates)
	})
}

func TestRaisedLatenessAdmitsNoRecordWhoseVersionIsGone(t *testing.T) {
	for _, before := range []int64{0, 20} {
		old := start(t, temporal(true, stream.KeepForever, stream.AllowedLateness(time.Duration(before)*ms)))
		old.PushSecond(r("v", 10), r("v", 100-before))
		old.Watermark(at(100))
		h := start(t, temporal(true, stream.KeepForever, append(keepLate, stream.AllowedLateness(time.Hour))...), streamtest.From(old.Snapshot()))
		late := streamtest.Side(h.Harness, lateFirst)
		h.Watermark(at(200))
		h.Rescale(2)
		h.Push(r("a", 99-before), r("a", 100-before))
		h.Expect(inner(r("a", 100-before), r("v", 100-before)))
		late.Expect(r("a", 99-before))
	}
}

func TestRequestRemovesTheVersionsUpToItsTime(t *testing.T) {
	forget := stream.ForgetWhen(func(v rec) bool { return strings.HasPrefix(v.Name, "forget") })
	onBothBackends(t, func(t *testing.T, backend streamtest.Option) {
		h := start(t, temporal(true, stream.KeepForever, forget, stream.AllowedLateness(50*ms)), backend)
		h.Push(r("a", 30), r("a", 21), r("forget", 20), r("a", 19))
		h.PushSecond(r("v", 10), r("v", 30))
		h.Watermark(at(40))
		expect(t, h, "a19+v10 @19", "forget20+- @20", "a21+- @21", "a30+v30 @30")
		h.Push(r("a", 15))
		expect(t, h, "a15+- @15")

		h.Watermark(at(1000))
		h.Push(r("forget", 35)) // It is beyond the allowed lateness.
		expect(t, h, "forget35+- @35")
		expectKeys(t, h, temporalStates)
	})
	h := start(t, temporal(false, time.Hour, forget))
	h.Push(r("forget", 20))
	h.End()
	h.Expect()
	if h.Counter("forgetRequests") != 1 || h.Counter("recordsUnmatched") != 0 {
		t.Error("an inner join does not count a request as such")
	}
}

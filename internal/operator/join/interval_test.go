package join_test

import (
	"errors"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

var intervalStates = []string{"first", "second"}

func interval(kind string, lower, upper time.Duration, opts ...stream.Option) joiner {
	return func(c inputs) stream.Stream[string] {
		switch kind {
		case "left":
			return stream.LeftIntervalJoin(c, "join", lower, upper, left, opts...)
		case "right":
			return stream.RightIntervalJoin(c, "join", lower, upper, right, opts...)
		case "full":
			return stream.FullIntervalJoin(c, "join", lower, upper, full, opts...)
		}
		return stream.IntervalJoin(c, "join", lower, upper, inner, opts...)
	}
}

func TestJ01IntervalJoinBounds(t *testing.T) {
	rights := []rec{r("r", 7), r("r", 8), r("r", 9), r("r", 10), r("r", 11), r("r", 12), {2, "other", 10}}
	all := []string{"l10+r8 @10", "l10+r9 @10", "l10+r10 @10", "l10+r11 @11"}
	for _, c := range []struct {
		opts []stream.Option
		want []string
	}{
		{nil, all},
		{[]stream.Option{stream.ExclusiveLower()}, all[1:]},
		{[]stream.Option{stream.ExclusiveUpper()}, all[:3]},
		{[]stream.Option{stream.ExclusiveLower(), stream.ExclusiveUpper()}, all[1:3]},
	} {
		h := start(t, interval("inner", -2*ms, ms, c.opts...))
		h.Push(r("l", 10))
		h.PushSecond(rights...)
		expect(t, h, c.want...)

		h = start(t, interval("inner", -2*ms, ms, c.opts...))
		h.PushSecond(rights...)
		h.Push(r("l", 10))
		expect(t, h, c.want...)
	}
	expectError(t, buildError(interval("inner", ms, -2*ms)), "interval_test.go:", "the lower bound 1ms is after the upper bound -2ms")
}

func TestJ03RecordAtTheWatermarkIsNotLate(t *testing.T) {
	h := start(t, interval("inner", -2*ms, ms, keepLate...))
	late := streamtest.Side(h.Harness, lateFirst)
	h.PushSecond(r("r", 9))
	h.Watermark(at(10))
	h.Push(r("l", 10), r("l", 9))
	expect(t, h, "l10+r9 @10")
	late.Expect(r("l", 9))
	if h.Late() != 1 {
		t.Errorf("%d late records, want 1", h.Late())
	}
	h.Watermark(at(11)) // As in Flink, r9 leaves.
	h.Push(r("l", 11))
	expect(t, h)
}

func TestJ03OuterJoinWaitsForAPartnerAtTheWatermark(t *testing.T) {
	h := start(t, interval("left", 0, 5*ms))
	h.Push(r("a", 10), rec{2, "alone", 10})
	h.Watermark(at(15))
	expect(t, h)
	h.PushSecond(r("b", 15))
	expect(t, h, "a10+b15 @15")
	h.Watermark(at(16))
	expect(t, h, "alone+- @16")
	h.End()
	expect(t, h)
}

func TestC22LateRecordStaysLateAfterARestore(t *testing.T) {
	h := start(t, interval("full", 0, 5*ms))
	h.Push(r("a", 1))
	h.Watermark(at(9))
	expect(t, h, "a1+- @7")
	h.Rescale(3)
	h.PushSecond(r("b", 3))
	h.End()
	expect(t, h)
	if h.Late() != 1 {
		t.Errorf("%d late records, want 1", h.Late())
	}
}

func TestUnmatchedRecordsAreEmittedInTimeOrder(t *testing.T) {
	h := start(t, interval("full", 0, 0))
	h.Push(r("a", 5), rec{2, "x", 2}, r("a", 1))
	h.PushSecond(rec{2, "y", 4}, r("b", 3))
	h.End()
	expect(t, h, "a1+- @2", "x+- @3", "-+b3 @4", "-+y @5", "a5+- @6")
}

func TestWindowAfterAnIntervalJoin(t *testing.T) {
	h := start(t, func(c inputs) stream.Stream[string] {
		all := stream.KeyBy(interval("left", 0, 5*ms)(c), func(string) int64 { return 0 })
		return stream.Aggregate(all, "count", window.Tumbling(10*ms), agg.Count[string](), func(_ int64, _ window.Span, n int64) string {
			return timed("results", n)
		})
	})
	h.Push(rec{2, "alone", 4}, r("a", 8))
	h.Watermark(at(9))
	h.PushSecond(r("b", 9)) // Its result is at the watermark, which has closed the window.
	h.End()
	expect(t, h, "results @1 @19")
	if h.Late() != 1 {
		t.Errorf("%d late records, want 1", h.Late())
	}
}

func TestIntervalJoinAtTheEndsOfTime(t *testing.T) {
	const low, high = math.MinInt64 + 1, math.MaxInt64 - 1
	h := start(t, interval("full", -time.Hour, time.Hour))
	h.Push(rec{1, "low", low}, rec{1, "high", high}, rec{2, "alone", high})
	h.PushSecond(rec{1, "low", low}, rec{1, "high", high})
	h.End()
	h.Expect("low+low", "high+high", "alone+-")
	expectKeys(t, h, intervalStates)
}

func TestAKeyHasOneTimer(t *testing.T) {
	h := start(t, interval("inner", 0, 100*ms))
	h.Push(r("a", 30), r("a", 20), r("a", 40))
	h.PushSecond(r("b", 500), r("b", 110))
	if got := streamtest.Timers(h, stream.EventTime, int64(1)); len(got) != 1 || got[0].UnixMilli() != 110 {
		t.Errorf("the timers are %v, want one at 110 ms", got)
	}
}

// countingCodec counts the records that it encodes and decodes.
type countingCodec struct {
	codec.Codec[rec]
	encoded, decoded *int
}

func (c countingCodec) Append(dst []byte, v rec) ([]byte, error) {
	*c.encoded++
	if v.Name == "bad" {
		return dst, errors.New("the codec refuses it")
	}
	return c.Codec.Append(dst, v)
}

func (c countingCodec) Decode(src []byte) (rec, error) {
	*c.decoded++
	return c.Codec.Decode(src)
}

// The second search moves the key from the log to the store.
func TestOnlyPartnersAreDecodedAndOnlyOnceInEachPlace(t *testing.T) {
	var encoded, decoded int
	h := start(t, interval("inner", 0, 0, stream.RecordCodec[rec](countingCodec{codec.JSON[rec](), &encoded, &decoded})))
	for i := range int64(200) {
		h.Push(r("a", i))
	}
	h.PushSecond(r("b", 150), r("c", 150))
	h.Watermark(at(100))
	h.PushSecond(r("d", 150))
	expect(t, h, "a150+b150 @150", "a150+c150 @150", "a150+d150 @150")
	if encoded != 203 || decoded != 2 {
		t.Errorf("%d records were encoded and %d decoded, want 203 and 2", encoded, decoded)
	}
	expectError(t, h.Try(func() { h.Push(rec{7, "bad", 200}) }), `operator "join"`, "key 7", "the codec refuses it")
}

func TestJoinFunctionMayKeepAndChangeItsPointer(t *testing.T) {
	var kept []*rec
	h := start(t, func(c inputs) stream.Stream[string] {
		return stream.LeftIntervalJoin(c, "join", 0, 9*ms, func(a rec, b *rec) string {
			kept = append(kept, b)
			b.Name += a.Name
			return b.Name
		})
	})
	h.PushSecond(r("b", 9))
	h.Push(r("a", 1), r("a", 2))
	h.PushSecond(r("b", 8))
	want := []string{"b9a1", "b9a2", "b8a1", "b8a2"}
	h.Expect(want...)
	if !slices.EqualFunc(kept, want, func(b *rec, name string) bool { return b.Name == name }) {
		t.Errorf("the kept records have changed: %v", kept)
	}
}

func TestIntervalJoinRefusesAnotherKind(t *testing.T) {
	h := start(t, interval("inner", 0, 5*ms))
	h.Push(r("a", 1))
	for _, other := range []joiner{interval("left", 0, 6*ms), interval("right", 0, 5*ms)} {
		err := restoreError(t, h, other)
		expectError(t, err, "inner interval join [0s, 5ms]", "the kind of an interval join cannot change")
		if !errors.Is(err, state.ErrIncompatible) {
			t.Errorf("%v is not ErrIncompatible", err)
		}
	}
}

// TestStoredRecordsAreMigrated also covers records without pointers, and records that cannot be shared.
func TestStoredRecordsAreMigrated(t *testing.T) {
	type plain struct {
		Key int64
		N   [1]int64 // A number could be taken for the renamed field At.
	}
	type listed struct{ Numbers []int64 }
	old := streamtest.NewConnected(t, func(a, b stream.Stream[rec]) stream.Stream[string] {
		first := stream.Map(a, func(v rec) plain { return plain{v.Key, [1]int64{7}} })
		second := stream.Map(b, func(v rec) listed { return listed{[]int64{v.At}} })
		c := stream.Connect(stream.KeyBy(first, func(v plain) int64 { return v.Key }), stream.KeyBy(second, func(listed) int64 { return 1 }))
		return stream.IntervalJoin(c, "join", 0, 5*ms, func(a plain, b listed) string {
			b.Numbers[0] += a.N[0]
			return timed("sum", b.Numbers[0])
		})
	}, streamtest.Timestamps(rec.time))
	old.PushSecond(r("b", 3))
	old.Push(r("a", 1), r("a", 2))
	old.Expect("sum @10", "sum @10")

	h := start(t, interval("inner", 0, 5*ms, stream.MigrateRecords(func(v listed) (rec, error) { return r("old", v.Numbers[0]), nil })),
		streamtest.From(old.Snapshot()))
	h.Push(r("a", 0))
	h.PushSecond(r("b", 7)) // Its partner has kept only the field Key.
	expect(t, h, "a0+old3 @3", "+b7 @7")
}

func TestIntervalJoinNeedsEventTimes(t *testing.T) {
	h := start(t, interval("inner", 0, ms))
	expectError(t, h.Try(func() { h.PushSecondAt(time.Time{}, r("b", 0)) }), "second stream: record has no timestamp", "watermark.Bounded", "zero time.Time")
}

func TestInvalidIntervalJoins(t *testing.T) {
	for want, join := range map[string]joiner{
		"no millisecond is between 0s and 0s":              interval("left", 0, 0, stream.ExclusiveUpper()),
		"the upper bound 1.5ms: it must be a whole number": interval("inner", 0, 1500*time.Microsecond),
		"use LateFirstTo and LateSecondTo":                 interval("inner", 0, 0, stream.LateTo(lateFirst)),
		"the tag of LateSecondTo has the type string":      interval("inner", 0, 0, stream.LateSecondTo(stream.NewTag[string]("late"))),
		"LateFirstTo: a tag needs a name":                  interval("inner", 0, 0, stream.LateFirstTo(stream.NewTag[rec](""))),
		"is an option of windows":                          interval("inner", 0, 0, stream.AllowedLateness(ms)),
		"the join function is nil": func(c inputs) stream.Stream[string] {
			return stream.FullIntervalJoin[int64, rec, rec, string](c, "join", 0, 0, nil)
		},
		`nothing is emitted to tag "late-second"`: func(c inputs) stream.Stream[string] {
			s := interval("inner", 0, 0, keepLate[0])(c)
			stream.SideOutput(s, lateSecond)
			return s
		},
	} {
		expectError(t, buildError(join), "interval_test.go:", want)
	}
}

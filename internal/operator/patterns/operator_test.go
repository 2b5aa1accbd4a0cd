//go:build long

package patterns_test

import (
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/operator/patterns/matcher"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/patterntest"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

var aThenB = pattern.Begin("a", isA).FollowedBy("b", isB)

func TestWithinExcludesItsEnd(t *testing.T) {
	h := patterntest.NewHarness(t, aThenB.Within(3*time.Millisecond), true)
	h.PushKinds(1, "aaxb")
	h.Watermark(at(3))
	equal(t, "timed out early", h.TakeTimedOut())
	h.Watermark(at(4))
	equal(t, "timed out", h.TakeTimedOut(), "a1 @4")
	equal(t, "matches", h.TakeMatches(), "a2 b4 @4")
	h.ExpectNoState()
}

func TestEqualTimesAreMatchedInOrderOfArrival(t *testing.T) {
	h := patterntest.NewHarness(t, pattern.Begin("a", isA).Next("b", isB), false)
	h.PushAt(at(-5), event{ID: 1, Kind: 1}, event{ID: 2}, event{ID: 3, Kind: 1})
	h.PushAt(at(-6), event{ID: 4})
	h.Watermark(at(-5))
	equal(t, "matches", h.TakeMatches(), "a4 b1 @-5", "a2 b3 @-5")
}

func TestOnlyCapturedRecordsAreKept(t *testing.T) {
	h := patterntest.NewHarness(t, aThenB.Within(time.Second), false)
	h.PushKinds(1, "xaxxc")
	h.Watermark(at(4))
	if got := streamtest.Map[matcher.RecordID, event](h.Harness, "captured records", 0); len(got) != 1 || got[matcher.RecordID{Time: 2}].ID != 2 {
		t.Errorf("got the records %v, want only record 2", got)
	}
	if timers := streamtest.Timers(h.Harness, stream.EventTime, 0); len(timers) != 1 {
		t.Errorf("got the timers %v, want one", timers)
	}
	h.Watermark(at(1002))
	h.ExpectNoState()
}

func TestC22LateRecordStaysLateAfterRestore(t *testing.T) {
	h := streamtest.New(t, func(in stream.Stream[event]) stream.Stream[string] { return patterntest.Matched(in, aThenB) })
	h.Watermark(at(10))
	h.Rescale(3)
	h.PushAt(at(10), event{})
	h.PushAt(at(11), event{Kind: 1})
	h.End()
	h.Expect()
	if h.Late() != 1 {
		t.Errorf("%d late records, want 1", h.Late())
	}
}

func TestRecordWithoutEventTimeFailsTheJob(t *testing.T) {
	h := patterntest.NewHarness(t, aThenB, false)
	expect.Error(t, h.Try(func() { h.Push(event{}) }), "no event time", "watermark.Bounded")
}

func TestLimitOfPartialMatches(t *testing.T) {
	h := streamtest.New(t, func(in stream.Stream[event]) stream.Stream[string] {
		return patterntest.Matched(in, aThenB, stream.MaxPartialMatches(2))
	})
	h.PushAt(at(1), event{Key: 7}, event{Key: 7}, event{Key: 8})
	h.Watermark(at(1))
	h.PushAt(at(2), event{Key: 7})
	expect.Error(t, h.Try(h.End), "key 7", "3 partial matches", "the limit of 2", "stream.MaxPartialMatches", "stream.ShedTo")
}

func TestHeldMatchIsEmittedAtTheEndOfTheInput(t *testing.T) {
	h := patterntest.NewHarness(t, aThenB.Where(func(_ event, earlier pattern.Captures[event]) bool {
		return earlier.First("a").ID == 2
	}).SkipPastLast(), false)
	h.PushKinds(1, "aab")
	h.Watermark(at(50))
	h.Expect()
	h.Rescale(2).End()
	equal(t, "matches", h.TakeMatches(), "a2 b3 @51")
	h.ExpectNoState()
}

func TestDeadlineBeyondTheLastTime(t *testing.T) {
	h := patterntest.NewHarness(t, aThenB.Within(time.Hour), true)
	h.PushAt(at(math.MaxInt64-5), event{ID: 1})
	h.End()
	equal(t, "timed out", h.TakeTimedOut(), "a1 @9223372036854775807")
	h.ExpectNoState()
}

func TestRestoreWithAChangedPattern(t *testing.T) {
	h := patterntest.NewHarness(t, aThenB.Within(time.Second), false)
	h.PushKinds(1, "a")
	h.Watermark(at(1))
	snapshot := h.Snapshot()
	for _, p := range []pattern.Pattern[event]{aThenB.Within(time.Minute).SkipPastLast(), aThenB.Times(2).Within(time.Second)} {
		changed := patterntest.NewHarness(t, p, false, streamtest.From(snapshot))
		err := changed.Try(changed.End)
		expect.Error(t, err, "the pattern has changed", "rebuild the state", p.String(), "Within(1s)")
		if !errors.Is(err, state.ErrIncompatible) {
			t.Errorf("%v does not wrap ErrIncompatible", err)
		}
	}
	h = patterntest.NewHarness(t, pattern.Begin("a", isA).FollowedBy("b", isC).Within(time.Second), false, streamtest.From(snapshot))
	h.PushKinds(2, "bc")
	h.End()
	h.Expect("a1 b3")
}

func TestRecordCodec(t *testing.T) {
	with := func(opts ...stream.Option) func(stream.Stream[event]) stream.Stream[string] {
		return func(in stream.Stream[event]) stream.Stream[string] { return patterntest.Matched(in, aThenB, opts...) }
	}
	h := streamtest.New(t, with(stream.RecordCodec(codec.JSON[event]())))
	h.PushAt(at(1), event{ID: 1})
	h.Watermark(at(1))
	if got := streamtest.Map[matcher.RecordID, event](h, "captured records", 0, state.Codec(codec.JSON[event]())); len(got) != 1 {
		t.Errorf("got the records %v, want one in JSON", got)
	}
}

func TestMigrateRecords(t *testing.T) {
	type old struct{ Number int }
	before := streamtest.New(t, func(in stream.Stream[old]) stream.Stream[string] {
		return stream.Match(stream.KeyBy(in, func(old) int { return 0 }), "match",
			pattern.Begin("a", pattern.Any[old]).FollowedBy("b", pattern.Any), func(int, pattern.Match[old]) string { return "" })
	})
	before.PushAt(at(1), old{1})
	before.PushAt(at(2), old{2})
	before.Watermark(at(1))
	h := streamtest.New(t, func(in stream.Stream[event]) stream.Stream[string] {
		return patterntest.Matched(in, aThenB, stream.MigrateRecords(func(o old) (event, error) { return event{ID: o.Number, Kind: o.Number - 1}, nil }))
	}, streamtest.From(before.Snapshot()))
	h.End()
	h.Expect("a1 b2")
}

func TestWholeJobSurvivesCrashesAndBatchMode(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	var items []jobtest.Item[event]
	for i := range int64(600) {
		items = append(items, jobtest.R(event{Key: r.IntN(5), ID: int(i), Kind: r.IntN(3)}, 100+i-r.Int64N(90)))
		if i%7 == 0 {
			items = append(items, jobtest.WM[event](i))
		}
	}
	p := pattern.Begin("a", isA).Times(2).NotFollowedBy("c", isC).FollowedBy("b", isB).Within(40 * time.Millisecond).SkipPastLast()
	build := func(job *stream.Job) stream.Stream[string] {
		return patterntest.Matched(jobtest.Script(job, "in", items...), p)
	}
	got := streamtest.Survives(t, build, streamtest.AtRecord(200).Then(3), streamtest.AtRecord(200).Then(2))
	batch := streamtest.Run(t, func(job *stream.Job) stream.Stream[string] {
		job.RuntimeMode(stream.Batch)
		return build(job)
	})
	if len(got) == 0 {
		t.Error("no matches")
	}
	equal(t, "batch mode", slices.Sorted(slices.Values(batch)), slices.Sorted(slices.Values(got))...)
}

//go:build long

package patterns_test

import (
	"math/rand/v2"
	"testing"

	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/patterntest"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func byID(a, b event) int { return a.ID - b.ID }

func TestBreakTiesMakesResultsIndependentOfArrival(t *testing.T) {
	p := pattern.Begin("a", isA).Next("b", isB).Next("c", isC).BreakTies(byID)
	for seed := range uint64(40) {
		r := rand.New(rand.NewPCG(seed, 3))
		backend := stream.Heap
		if seed%10 == 0 {
			backend = stream.LSM
		}
		h := patterntest.NewHarness(t, p, false, streamtest.Backend(backend))
		for _, id := range r.Perm(6) {
			h.PushAt(at(5), event{ID: id, Kind: id % 3})
			if r.IntN(8) == 0 {
				h.Rescale(1 + r.IntN(3))
			}
		}
		h.Watermark(at(5))
		h.Expect("a0 b1 c2", "a3 b4 c5")
		h.ExpectNoState()
	}
}

func TestBreakTiesKeepsTheOrderOfEqualRecords(t *testing.T) {
	h := patterntest.NewHarness(t, pattern.Begin("a", isA).Next("b", isB).BreakTies(patterntest.CompareEvents), false)
	for id := range 100 {
		h.PushAt(at(1), event{ID: id, Kind: 1 - id%2})
	}
	h.End()
	h.Expect("a99 b0")
}

func TestJobWithStateCanGainBreakTies(t *testing.T) {
	p := aThenB.FollowedBy("c", isC)
	h := patterntest.NewHarness(t, p, false)
	h.PushKinds(1, "a")
	h.Watermark(at(1))
	h.PushAt(at(2), event{ID: 3, Kind: 2})
	h = patterntest.NewHarness(t, p.BreakTies(byID), false, streamtest.From(h.Snapshot()))
	h.PushAt(at(2), event{ID: 2, Kind: 1})
	h.End()
	h.Expect("a1 b2 c3")
}

func TestTiesOfOneKeyTakeFewComparisons(t *testing.T) {
	comparisons := func(n int) (calls int) {
		h := patterntest.NewHarness(t, pattern.Begin("a", isA).Next("b", isB).BreakTies(func(a, b event) int {
			calls++
			return byID(a, b)
		}), false, streamtest.Parallelism(1))
		for _, id := range rand.New(rand.NewPCG(1, 1)).Perm(n) {
			h.PushAt(at(1), event{ID: id, Kind: id % 2})
		}
		h.End()
		if got := len(h.Take()); got != n/2 {
			t.Errorf("%d records give %d matches", n, got)
		}
		return calls
	}
	if small, large := comparisons(1000), comparisons(10_000); large > 20*small {
		t.Errorf("ten times the records raise the comparisons from %d to %d", small, large)
	}
}

func TestPanicOfBreakTiesFailsTheJob(t *testing.T) {
	h := patterntest.NewHarness(t, aThenB.BreakTies(func(_, _ event) int { panic("no order") }), false)
	h.PushAt(at(1), event{}, event{})
	expect.Error(t, h.Try(h.End), "no order", `"match"`, "key 0")
}

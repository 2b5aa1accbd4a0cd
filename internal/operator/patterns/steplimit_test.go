//go:build long

package patterns_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testutil/patterntest"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func TestPartialMatchTimesOutWhenNoStepIsLeft(t *testing.T) {
	p := aThenB.Optional().StepWithin(2*time.Millisecond).FollowedBy("c", isC).StepWithin(5 * time.Millisecond)
	h := patterntest.NewHarness(t, p, true)
	h.PushKinds(1, "axb")
	h.Watermark(at(5))
	equal(t, "timed out early", h.TakeTimedOut())
	h.Watermark(at(6))
	equal(t, "timed out", h.TakeTimedOut(), "a1 @6")
	h.ExpectNoState()
}

func TestFinalNotFollowedByCompletesAtTheEarlierLimit(t *testing.T) {
	p := aThenB.NotFollowedBy("c", isC).StepWithin(3 * time.Millisecond).Within(6 * time.Millisecond)
	h := patterntest.NewHarness(t, p, true)
	h.PushKinds(1, "ab")
	h.PushKinds(11, "axxxb")
	h.Watermark(at(17))
	equal(t, "matches", h.TakeMatches(), "a1 b2 @5", "a11 b15 @17")
	equal(t, "timed out", h.TakeTimedOut())
	h.ExpectNoState()
}

// The partial matches continue in the reverse order of their first records, so their stored group is not sorted by
// last record.
func TestJobWithStateCanGainAndLoseALimit(t *testing.T) {
	const n = 100
	p := aThenB.Where(func(e event, earlier pattern.Captures[event]) bool {
		return e.ID+earlier.First("a").ID == 2*n+1
	}).FollowedBy("c", isC)
	for _, backend := range []stream.StateBackend{stream.Heap, stream.LSM} {
		h := patterntest.NewHarness(t, p, false, streamtest.Backend(backend))
		h.PushKinds(1, strings.Repeat("a", n)+strings.Repeat("b", n)+strings.Repeat("x", 20))
		h.Watermark(at(220))

		h = patterntest.NewHarness(t, p.StepWithin(118*time.Millisecond), true,
			streamtest.From(h.Snapshot()), streamtest.Backend(backend))
		h.Watermark(at(221))
		equal(t, "overdue at the restore", h.TakeTimedOut(), "a98 b103 @221", "a99 b102 @221", "a100 b101 @221")
		var want []string
		for b := 104; b < 2*n; b++ {
			want = append(want, fmt.Sprintf("a%d b%d @%d", 2*n+1-b, b, b+118))
		}
		h.Rescale(2).Watermark(at(317))
		equal(t, "timed out", h.TakeTimedOut(), want...)

		h = patterntest.NewHarness(t, p, false, streamtest.From(h.Snapshot()), streamtest.Backend(backend))
		h.PushKinds(1000, "c")
		h.End()
		h.Expect("a1 b200 c1000")
		h.ExpectNoState()
	}
}

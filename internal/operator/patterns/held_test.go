//go:build long

package patterns_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/patterntest"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// In heldMatch, the partial match a1 never ends, and holds back the match a2 b3.
var heldMatch = aThenB.Where(func(_ event, earlier pattern.Captures[event]) bool { return earlier.First("a").ID == 2 }).SkipPastLast()

func TestHeldMatchFollowsTheRestoredWatermark(t *testing.T) {
	h := patterntest.NewHarness(t, heldMatch, false)
	h.PushKinds(1, "aab")
	h.Watermark(at(50))
	h.Rescale(2).Watermark(at(5))
	h.Rescale(1).Watermark(at(6))
	h.End()
	equal(t, "matches", h.TakeMatches(), "a2 b3 @51")
}

func TestHeldMatchesSurviveACheckpointDuringTheFinalAdvance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const keys = 5000
		var items []jobtest.Item[event]
		for key := range keys {
			items = append(items, jobtest.R(event{Key: key, ID: 1}, 1), jobtest.R(event{Key: key, ID: 2}, 2), jobtest.R(event{Key: key, ID: 3, Kind: 1}, 3))
		}
		items = append(items, jobtest.WM[event](60_000))
		out, emitted := collect.NewExactlyOnce[int64](), 0
		build := func(j *stream.Job) {
			slow := stream.Map(patterntest.Matched(jobtest.Script(j, "in", items...), heldMatch), func(s string) string {
				backoff.Sleep(t.Context(), time.Millisecond)
				emitted++
				return s
			})
			stream.To(stream.AggregateAll(slow, "count", window.Tumbling(time.Second), agg.Count[string](),
				func(_ window.Span, n int64) int64 { return n }), "out", out)
		}
		o := local.Options{Parallelism: 1, StateBackend: local.Heap, Checkpoint: checkpoint.Options{Dir: t.TempDir(), Interval: time.Hour}}
		job, done := jobtest.Job(t, o, build), make(chan error)
		ctx, crash := context.WithCancel(t.Context())
		go func() { done <- job.Run(ctx) }()
		backoff.Sleep(ctx, 500*time.Millisecond)
		_, err := job.Checkpoint(ctx)
		crash()
		<-done
		if err != nil {
			t.Fatal(err)
		}

		emitted = 0
		jobtest.Run(t, o, build)
		if emitted == 0 || emitted == keys {
			t.Errorf("%d of %d matches follow the checkpoint; want some", emitted, keys)
		}
		if got := out.Values(); len(got) != 1 || got[0] != keys {
			t.Errorf("the windows count %v matches, want [%d]", got, keys)
		}
	})
}

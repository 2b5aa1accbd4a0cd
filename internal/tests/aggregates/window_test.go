//go:build long

package aggregates

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

// Sliding windows merge the accumulators of Fields and Top in state memory.
func TestFieldsInSlidingWindows(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 5))
	h := streamtest.New(t, func(in bids) bids {
		return stream.Aggregate(byKey(in), "stats", window.Sliding(40*time.Millisecond, 10*time.Millisecond), statsOf(),
			func(key string, w window.Span, s stats) bid { return statsNote(fmt.Sprint(key, w.End), s) })
	}, streamtest.Timestamps(bid.time), streamtest.MaxParallelism(4))
	windows := map[string][]bid{}
	for i := range int64(300) {
		b := bid{string(rune('a' + r.IntN(3))), r.Int64N(5), fmt.Sprintf("%*d", r.IntN(200), i), i + r.Int64N(30)}
		for end := b.At/10*10 + 10; end <= b.At+40; end += 10 {
			key := fmt.Sprint(b.Key, end)
			windows[key] = append(windows[key], b)
		}
		h.Push(b)
		h.Watermark(time.UnixMilli(i))
		if i == 200 {
			h.Restore(h.Snapshot(), streamtest.Parallelism(2), streamtest.Backend(stream.LSM))
		}
	}
	h.End()
	var want []bid
	for key, all := range windows {
		want = append(want, statsNote(key, expectedStats(all)))
	}
	wantSame(t, h.Take(), want...)
}

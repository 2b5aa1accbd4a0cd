//go:build long

package nexmark

import (
	"maps"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// A small version of query 7: the highest bid of each second, at any parallelism.
func TestHighestBids(t *testing.T) {
	c := Config{Events: 50_000, OutOfOrder: 200}
	g := generator(t, c)
	highest := map[int64]int64{}
	for i := range c.Events {
		if e := g.Event(i); e.Kind == BidEvent {
			highest[e.Millis()/1000] = max(highest[e.Millis()/1000], e.Bid.Price)
		}
	}
	for _, p := range []int{1, 3} {
		out := collect.New[[2]int64]()
		jobtest.Run(t, local.Options{Parallelism: p}, func(j *stream.Job) {
			events := stream.From(j, "events", Source(c), watermark.Bounded[Event](20*time.Millisecond, nil))
			bids := stream.Filter(events, func(e Event) bool { return e.Kind == BidEvent })
			all := stream.KeyBy(bids, func(Event) string { return "" })
			stream.To(stream.Aggregate(all, "highest", window.Tumbling(time.Second), agg.Max(func(e Event) int64 { return e.Bid.Price }),
				func(_ string, w window.Span, price int64) [2]int64 { return [2]int64{w.Start / 1000, price} }), "out", out)
		})
		got := map[int64]int64{}
		for _, r := range out.Values() {
			got[r[0]] = r[1]
		}
		if len(highest) != 5 || !maps.Equal(got, highest) {
			t.Errorf("parallelism %d: %v, want %v", p, got, highest)
		}
	}
}

//go:build long

package join_test

import (
	"testing"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/nexmark"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// BenchmarkAuctionsWithBids runs the join of the Nexmark queries 4 and 9 as a job, and
// reports the time per event. The events are generated beforehand, and repeated with later times
// and other keys.
func BenchmarkAuctionsWithBids(b *testing.B) {
	const period = 5000
	g, err := nexmark.New(nexmark.Config{})
	check(b, err)
	events := make([]nexmark.Event, period)
	for i := range events {
		events[i] = g.Event(int64(i))
	}
	source := datagen.Source(int64(b.N), func(i int64) int64 { return i })
	b.ReportAllocs()
	b.ResetTimer()
	jobtest.Run(b, local.Options{Parallelism: 1}, func(j *stream.Job) {
		in := stream.From(j, "events", source, watermark.Bounded(4*time.Second, func(i int64) time.Time { return time.UnixMilli(i / 10) }))
		auctions := stream.FlatMap(in, func(i int64, emit func(nexmark.Auction)) {
			if e := &events[i%period]; e.Kind == nexmark.AuctionEvent {
				a := *e.Auction
				a.ID += i - i%period
				emit(a)
			}
		})
		bids := stream.FlatMap(in, func(i int64, emit func(nexmark.Bid)) {
			if e := &events[i%period]; e.Kind == nexmark.BidEvent {
				bid := e.Bid
				bid.Auction += i - i%period
				emit(bid)
			}
		})
		c := stream.Connect(stream.KeyBy(auctions, func(a nexmark.Auction) int64 { return a.ID }), stream.KeyBy(bids, func(b nexmark.Bid) int64 { return b.Auction }))
		prices := stream.IntervalJoin(c, "join", 0, 340*ms, func(a nexmark.Auction, b nexmark.Bid) int64 { return a.Category + b.Price })
		stream.To(prices, "out", connector.Discard[int64]())
	})
}

//go:build long

package operators

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// bid is the record of the checked-in savepoints of the aggregates, which store its name and its fields. Operators report
// their results in Note. The other tests of aggregates use rec, with the price in N.
type bid struct {
	Key   string
	Price int64
	Note  string
	At    int64
}

type bids = stream.Stream[bid]

func (b bid) amount() int64 { return b.Price }

// score is NaN for a negative price.
func (b bid) score() float64 {
	if b.Price < 0 {
		return math.NaN()
	}
	return float64(b.Price)
}

func bidsByKey(in bids) stream.Keyed[string, bid] {
	return stream.KeyBy(in, func(b bid) string { return b.Key })
}

func higherBid(a, b bid) bid {
	if b.Price > a.Price {
		return b
	}
	return a
}

type bidStats struct {
	Count int64
	Mean  float64
	Best  []bid
}

func bidStatsOf() agg.Aggregator[bid, []byte, bidStats] {
	return agg.Fields(
		agg.Into(func(s *bidStats) *int64 { return &s.Count }, agg.Count[bid]()),
		agg.Into(func(s *bidStats) *float64 { return &s.Mean }, agg.Avg(bid.score)),
		agg.Into(func(s *bidStats) *[]bid { return &s.Best }, agg.Top(1, bid.amount)),
	)
}

func statsNote(key string, s bidStats) bid { return bid{Key: key, Note: fmt.Sprint(s)} }
func topNote(key string, top []bid) bid    { return bid{Key: key, Note: fmt.Sprint(top)} }

func highestBid(in bids, opts ...stream.Option) bids {
	return stream.Reduce(bidsByKey(in), "highest", higherBid, opts...)
}

func bidSummary(in bids, opts ...stream.Option) bids {
	return stream.RunningAggregate(bidsByKey(in), "summary", bidStatsOf(), statsNote, opts...)
}

func topBids(in bids, n int, opts ...stream.Option) bids {
	return stream.RunningTop(bidsByKey(in), "top", n, bid.score, topNote, opts...)
}

func bidsInEventTime(in bids, ttl time.Duration, opts ...stream.Option) bids {
	return stream.Dedupe(bidsByKey(in), "in-event-time", ttl, append(opts, stream.DedupeInEventTime())...)
}

func TestNaNIsCountedOnce(t *testing.T) {
	h := streamtest.New(t, func(in bids) bids { return stream.Union(bidSummary(in), topBids(in, 2)) })
	nan, one := bid{Key: "a", Price: -1}, bid{Key: "a", Price: 1}
	h.Push(nan, one)
	wantSame(t, h.Take(), statsNote("a", bidStats{1, 0, []bid{nan}}), statsNote("a", bidStats{2, 1, []bid{one}}), topNote("a", []bid{one}))
	if n := h.Counter("valuesLeftOut"); n != 2 {
		t.Errorf("%d values left out, want one for each operator", n)
	}
}

// wantSame compares records in any order.
func wantSame[T comparable](t *testing.T, got []T, want ...T) {
	t.Helper()
	order := func(a, b T) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) }
	if !slices.Equal(slices.SortedFunc(slices.Values(got), order), slices.SortedFunc(slices.Values(want), order)) {
		t.Errorf("got  %v\nwant %v", got, want)
	}
}

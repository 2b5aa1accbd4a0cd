//go:build long

package aggregates

import (
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func TestNaNIsCountedOnce(t *testing.T) {
	h := streamtest.New(t, func(in bids) bids { return stream.Union(summary(in), top(in, 2)) })
	nan, one := bid{Key: "a", Price: -1}, bid{Key: "a", Price: 1}
	h.Push(nan, one)
	wantSame(t, h.Take(), statsNote("a", stats{1, 0, []bid{nan}}), statsNote("a", stats{2, 1, []bid{one}}), topNote("a", []bid{one}))
	if n := h.Counter("valuesLeftOut"); n != 2 {
		t.Errorf("%d values left out, want one for each operator", n)
	}
}

// A function that changes a slice in place returns the same bytes as it was given.
func TestReduceStoresChangesBehindPointers(t *testing.T) {
	h := streamtest.New(t, func(in bids) bids {
		lists := stream.KeyBy(stream.Map(in, func(b bid) []int64 { return []int64{b.Price} }), func([]int64) string { return "" })
		sums := stream.Reduce(lists, "sum", func(a, b []int64) []int64 { a[0] += b[0]; return a })
		return stream.Map(sums, func(sum []int64) bid { return bid{Price: sum[0]} })
	})
	h.Push(bid{Price: 1}, bid{Price: 2}, bid{Price: 4})
	h.Expect(bid{Price: 1}, bid{Price: 3}, bid{Price: 7})
}

func TestRecordCodecMayReplaceTheDefault(t *testing.T) {
	json := stream.RecordCodec(codec.JSON[bid]())
	h := streamtest.New(t, func(in bids) bids { return stream.Union(highest(in, json), top(in, 1, json)) })
	two, one := bid{Key: "a", Price: 2}, bid{Key: "a", Price: 1}
	h.Push(two)
	h = streamtest.New(t, func(in bids) bids { return stream.Union(highest(in), top(in, 1)) }, streamtest.From(h.Snapshot()))
	h.Push(one)
	h.Expect(two)
}

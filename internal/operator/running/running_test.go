package running_test

import (
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

type bid struct {
	Key   string
	Price int64
}

type bids = stream.Stream[bid]

func (b bid) key() string  { return b.Key }
func (b bid) price() int64 { return b.Price }

func highest(in bids, opts ...stream.Option) bids {
	higher := func(a, b bid) bid { return bid{a.Key, max(a.Price, b.Price)} }
	return stream.Reduce(stream.KeyBy(in, bid.key), "highest", higher, opts...)
}

// top emits the lowest of the n highest bids.
func top(in bids, n int, opts ...stream.Option) bids {
	last := func(_ string, best []bid) bid { return best[len(best)-1] }
	return stream.RunningTop(stream.KeyBy(in, bid.key), "top", n, bid.price, last, opts...)
}

func TestTopEmitsOnlyWhenItChanges(t *testing.T) {
	h := streamtest.New(t, func(in bids) bids { return top(in, 2) })
	h.Push(bid{"a", 5}, bid{"a", 3}, bid{"a", 1})
	h.Expect(bid{"a", 5}, bid{"a", 3})
	h.Rescale(2)
	h.Push(bid{"a", 2}, bid{"a", 9})
	h.Expect(bid{"a", 5})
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

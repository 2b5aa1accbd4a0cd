//go:build long

package tables

import (
	"flag"
	"math"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/operator/tables/foldtree"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/tabletest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
)

var members = flag.Int64("members", 100_000, "the size of the large group and of the large set of referring rows")

// countingCodec counts each row that is read from state or written to it.
type countingCodec struct {
	codec.Codec[item]
	work *atomic.Int64
}

func (c countingCodec) Append(dst []byte, i item) ([]byte, error) {
	c.work.Add(1)
	return c.Codec.Append(dst, i)
}

func (c countingCodec) Decode(src []byte) (item, error) {
	c.work.Add(1)
	return c.Codec.Decode(src)
}

// countingAggregator counts merges. It hides the retraction, so each change updates the tree.
type countingAggregator struct {
	agg.Aggregator[item, []byte, item]
	work *atomic.Int64
}

func (a countingAggregator) Merge(acc, other *[]byte) error {
	a.work.Add(1)
	return a.Aggregator.Merge(acc, other)
}

// workPerChange returns the work for one change among n orders of one customer, which form one group.
func workPerChange(t *testing.T, n int64, retracts bool) float64 {
	var work atomic.Int64
	inferred, err := codec.For[item]()
	expect.NoError(t, err)
	counted, a := stream.RecordCodec[item](countingCodec{inferred, &work}), tabletest.Totals(item.GetN)
	if !retracts {
		a = countingAggregator{a, &work}
	}
	h := streamtest.NewConnected(t, func(orders, customers stream.Stream[item]) stream.Stream[change] {
		orders = stream.FlatMap(orders, func(i item, emit func(item)) {
			emit(i)
			for id := int64(1); i.Text == "all" && id < n; id++ {
				emit(item{ID: id, Ref: 1, N: id})
			}
		})
		joined := table.JoinOn(tabletest.Latest(orders, "orders"), tabletest.Latest(customers, "customers"), "on", item.Reference, tabletest.Inner, counted)
		return table.Changes(table.GroupBy(joined, "totals", item.GetRef, a, counted), "changes")
	})
	h.PushSecond(item{ID: 1})
	const spare = 50 // Deleting so many of the largest rows makes the operator build its tree.
	h.Push(item{ID: n, Ref: 1, N: n, Text: "all"})
	for id := n; id < n+spare; id++ {
		h.Push(item{ID: id, Ref: 1, N: id})
	}
	for id := n + spare - 1; id >= n; id-- {
		h.Push(item{ID: id, Deleted: true})
	}
	if loaded := work.Swap(0); loaded > 20*n {
		t.Errorf("loading %d rows takes %d steps", n, loaded)
	}
	const rounds = 100
	for i := range int64(rounds) { // Each round deletes the largest row.
		h.Push(item{ID: -i, Ref: 1}, item{ID: 1 + i*n/rounds/2, Ref: 1}, item{ID: n - 1 - i, Deleted: true})
	}
	all := h.Take()
	if last := all[len(all)-1].New; last.ID != n-1 || last.N != n-1-rounds {
		t.Errorf("the group of %d rows ends as %+v", n, last)
	}
	return float64(work.Load()) / (3 * rounds)
}

func TestWorkPerChangeIsLogarithmic(t *testing.T) {
	const few = 1000
	for _, retracts := range []bool{false, true} {
		small, large := workPerChange(t, few, retracts), workPerChange(t, *members, retracts)
		t.Logf("retracts: %t; %.1f steps with %d rows, %.1f with %d", retracts, small, few, large, *members)
		// A tree grows by whole levels, so the bound allows one more.
		if large > small*math.Log(float64(*members*foldtree.Fanout))/math.Log(few) {
			t.Error("the work grows faster than the logarithm")
		}
	}
}

func TestMaxDoesNotFoldItsGroupUnderRandomChanges(t *testing.T) {
	const n, changes = 200, 4000
	calls, random := 0, rand.New(rand.NewPCG(1, 2))
	h := streamtest.New(t, grouped(tabletest.Totals(func(i item) int64 { calls++; return i.N }), item.GetRef))
	for i := range int64(n + changes) {
		h.Push(item{ID: i % n, N: random.Int64N(1 << 40)})
	}
	if perChange := 4; calls > perChange*(n+changes) { // Sum and Max each see the old and the new row.
		t.Errorf("the aggregator has read %d rows for %d changes", calls, n+changes)
	}
}

func TestDistinctCountReadsOnlyTheChangedRows(t *testing.T) {
	const n, changes = 2000, 200
	calls := 0
	h := streamtest.New(t, grouped(agg.Fields(agg.Into(func(i *item) *int64 { return &i.N }, agg.DistinctExact(func(i item) int64 { calls++; return i.N }))), item.GetRef))
	for i := range int64(n + changes) {
		h.Push(item{ID: i % n, N: i / 2})
	}
	if all := h.Take(); all[len(all)-1].New.N != n/2 || calls != n+2*changes {
		t.Errorf("the result is %v, and the aggregator has read %d rows", all[len(all)-1].New, calls)
	}
}

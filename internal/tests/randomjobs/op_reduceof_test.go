//go:build long

package randomjobs

import (
	"fmt"
	"math/big"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// reduceIDs is the form "ReduceOf" of windows. It collects the ids with a function that changes its first argument.
func (w windows) reduceIDs(s site, opts []stream.Option) records {
	ids := agg.ReduceOf(func(v record) []int64 { return []int64{v.ID} }, func(a, b []int64) []int64 { return append(a, b...) })
	result := func(key int64, span window.Span, r agg.Both[[]int64, *big.Int]) record {
		for _, id := range r.First {
			r.Second.Sub(r.Second, big.NewInt(id))
		}
		if r.Second.Sign() != 0 {
			panic(fmt.Sprintf("the sum of the ids %v is wrong by %v", r.First, r.Second))
		}
		return windowResult(key, span, r.First)
	}
	return stream.Aggregate(byKey(s.in[0]), s.id, w.Assigner, agg.Pair(ids, bigSum()), result, opts...)
}

// bigSum sums the ids in place.
func bigSum() agg.Aggregator[record, agg.Folded[*big.Int], *big.Int] {
	return agg.ReduceOf(func(v record) *big.Int { return big.NewInt(v.ID) }, func(a, b *big.Int) *big.Int { return a.Add(a, b) })
}

// runningBigSum is the form "ReduceOf" of drawRunning.
func runningBigSum(s site, opts []stream.Option) records {
	result := func(key int64, sum *big.Int) record { return numberResult(key, sum.Int64()) }
	return stream.RunningAggregate(byKey(s.in[0]), s.id, bigSum(), result, opts...)
}

//go:build long && unix && !race && !invariants

package growth

import (
	"math/big"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

func reduceOfCases() []growthCase {
	sum := agg.ReduceOf(func(e event) *big.Int { return big.NewInt(e.I) }, func(a, b *big.Int) *big.Int { return a.Add(a, b) })
	return []growthCase{
		{"ReduceOf in one window", spilled, in(live), aggregate(sum, window.Tumbling(forever))},
		{"ReduceOf in merging sessions", heapOnly, in(random), aggregate(sum, window.Session(step))},
		{"running ReduceOf", spilled, in(live), func(in input) output {
			return stream.RunningAggregate(in.keyed(), "op", sum, one[string, *big.Int])
		}},
	}
}

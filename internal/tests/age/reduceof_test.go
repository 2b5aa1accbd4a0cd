//go:build long && cgo && !race

package age

import (
	"math/big"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
	"github.com/weirstream/weir/window"
)

func reduceOfFeatures() []feature {
	sum := agg.ReduceOf(func(r record) *big.Int { return big.NewInt(r.N) }, func(a, b *big.Int) *big.Int { return a.Add(a, b) })
	result := func(key string, n *big.Int) record { return record{Key: key, N: n.Int64()} }
	return append([]feature{
		operator("windows with ReduceOf", func(in records) records {
			emit := func(key string, _ window.Span, n *big.Int) record { return result(key, n) }
			return stream.Aggregate(stream.KeyBy(in, byPair), "op", window.Sliding(life, life/2), sum, emit)
		}),
	}, variations([]feature{
		operator("groups with ReduceOf", func(in records) records {
			return changes(table.Map(table.GroupBy(recentRows(in), "op", byPair, sum), result))
		}),
	})...)
}

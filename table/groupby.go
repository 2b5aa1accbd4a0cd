package table

import (
	"reflect"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/gotype/alias"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/tables"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/stream"
)

// GroupBy returns the table with one row for each group: the result of a over the group's rows, in the
// order of their primary keys. A group without rows, or for which a has no result, has no row. An update
// within a group is one step, so no result lacks the updated row.
//
// GroupBy accepts every aggregator, and stores the rows of t. The amortized cost of a change is at most
// logarithmic in the size of the group, unless the accumulator grows with the group, as that of agg.Collect
// does. The aggregator may change freely at a restore; if its Kind has changed, all groups are computed again
// even with an unchanged Version. GroupBy adds the operator ID-groups.
//
//go:noinline
func GroupBy[K, G comparable, V, Acc, R any](t Table[K, V], id string, group func(V) G, a agg.Aggregator[V, Acc, R], opts ...stream.Option) Table[G, R] {
	c := begin(id, "table-group-by", opts, t.t.ByKey())
	tables.Require(c, group != nil)
	return Table[G, R]{tables.GroupBy(c, &tables.Grouping{
		In: t.t, Result: tables.TypeOf[G, R](), Members: tables.Addressed[G, K, V](), Aggregator: untypedAggregator(a),
		Group: func(row, to erased.Ref) { *erased.As[G](to) = group(*erased.As[V](row)) },
	})}
}

// untypedAggregator returns nil if a is nil.
//
//go:noinline
func untypedAggregator[V, Acc, R any](a agg.Aggregator[V, Acc, R]) *tables.Aggregator {
	if a == nil {
		return nil
	}
	if r, ok := a.(interface{ ForRows() any }); ok { // An aggregator of package agg that stores rows keeps them exactly.
		a = r.ForRows().(agg.Aggregator[V, Acc, R])
	}
	detach := alias.Possible(reflect.TypeFor[Acc](), reflect.TypeFor[R]())
	return &tables.Aggregator{
		Given: a, Err: agg.Err(a), Acc: anycodec.TypeOf[Acc](),
		Init:  func(acc erased.Ref) { a.Init(erased.As[Acc](acc)) },
		Add:   func(acc, row erased.Ref) error { return a.Add(erased.As[Acc](acc), *erased.As[V](row)) },
		Merge: func(acc, other erased.Ref) error { return a.Merge(erased.As[Acc](acc), erased.As[Acc](other)) },
		Result: func(p, out erased.Ref) (ok bool) {
			acc := erased.As[Acc](p)
			if detach {
				acc = alias.Copy(acc)
			}
			*erased.As[R](out), ok = a.Result(acc)
			return ok
		},
	}
}

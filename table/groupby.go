package table

import (
	"cmp"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// GroupBy returns the table with one row for each group: the result of a over the group's rows, in the
// order of their primary keys. A group without rows, or for which a has no result, has no row. An update
// within a group is one step, so no result lacks the updated row.
//
// GroupBy accepts every aggregator, and stores the rows of t. The amortized cost of a change is at most
// logarithmic in the size of the group. The first change of a group after a restore folds all its rows,
// so the aggregator may change freely; if its Kind has changed, all groups are computed again at once.
// GroupBy adds the operator ID-groups.
func GroupBy[K, G comparable, V, Acc, R any](t Table[K, V], id string, group func(V) G, a agg.Aggregator[V, Acc, R], opts ...stream.Option) Table[G, R] {
	d := declare(t.job, id, "table-group-by", opts)
	d.require(group != nil)
	var kind string
	if _, err := layoutOf[Acc](); a == nil {
		d.Failf("operator %q: the aggregator is nil", id)
	} else if err := cmp.Or(agg.Err(a), err); err != nil {
		d.Failf("operator %q: %w", id, err)
	} else {
		kind = a.Kind()
	}
	groups := d.helper("groups", t.byKey())
	check := func(v V) error {
		acc := new(Acc)
		a.Init(acc)
		return a.Add(acc, v)
	}
	addKeyed(d, groups, func() keyedOperator[K] { return &groupsOp[K, G, V]{groupOf: group, check: check} })

	d.node.Inputs = []graph.Edge{hashEdge(groups, func(m member[K, G, V]) G { return m.Group })}
	d.node.Options = map[string]string{"aggregate": kind}
	groups.Rows = graph.DerivedRows
	stored := rowOptions[V](d)
	addKeyed(d, d.node, func() keyedOperator[G] { return &aggregateOp[K, G, V, Acc, R]{agg: a, kind: kind, stored: stored} })
	return Table[G, R]{t.job, d.node}
}

// member sets or deletes a row in a group.
type member[K, G comparable, V any] struct {
	Group G
	Row   row[K, V]
}

// groupsOp remembers the group of each row, and deletes a row that moves from its old group.
type groupsOp[K, G comparable, V any] struct {
	keyed[K, member[K, G, V]]
	groupOf func(V) G
	// check finds the rows on which the aggregator fails while they can still be set aside.
	check func(V) error
	group state.Value[G]
}

func (o *groupsOp[K, G, V]) DeclareStates(r *state.Registry) {
	o.group = state.ValueIn[G](r, "group", keyOptions[G]()...)
}

func (o *groupsOp[K, G, V]) Input() any { return inputOf(&o.keyed, o.apply) }

func (o *groupsOp[K, G, V]) apply(key K, _ uint32, in *row[K, V]) error {
	var to G
	present := false
	err := o.Context.Try(func() (err error) {
		if in.Deleted {
			return nil
		}
		if to = o.groupOf(in.Value); o.Context.Diverts() {
			err = o.check(in.Value)
		}
		present = err == nil
		return err
	})
	if err != nil {
		return err
	}
	old, grouped, err := o.group.Lookup()
	if err != nil {
		return err
	}
	stays := grouped && present && old == to
	if grouped && !stays {
		o.emit(member[K, G, V]{old, row[K, V]{Key: key, Deleted: true}})
	}
	if !present {
		return o.group.Clear()
	}
	if o.emit(member[K, G, V]{to, *in}); stays {
		return nil
	}
	return o.group.Set(to)
}

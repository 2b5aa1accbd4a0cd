package table

import (
	"cmp"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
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
	c := begin(id, "table-group-by", opts, t.byKey())
	require(c, group != nil)
	var kind string
	_, err := layoutOf[Acc]()
	if c.Require(a != nil, "the aggregator"); a != nil {
		if c.Check(cmp.Or(agg.Err(a), err)); c.Valid() {
			kind = a.Kind()
		}
	}
	check := func(v V) error {
		acc := new(Acc)
		a.Init(acc)
		return a.Add(acc, v)
	}
	groups := c.Helper("groups", c.In[0])
	groups.Rows = graph.DerivedRows
	members := addKeyed(groups, erased.Of[member[K, G, V]](), func() logic { return &groupsOp[K, G, V]{groupOf: group, check: check} })

	c.SetInputs(declare.KeyBy(members, func(m member[K, G, V]) G { return m.Group }))
	c.Describe("aggregate", kind)
	stored := rowOptions[V](c)
	return addTable[G, R](c, func() logic { return &aggregateOp[K, G, V, Acc, R]{agg: a, kind: kind, stored: stored} })
}

// member sets or deletes a row in a group.
type member[K, G comparable, V any] struct {
	Group G
	Row   row[K, V]
}

// groupsOp remembers the group of each row, and deletes a row that moves from its old group.
type groupsOp[K, G comparable, V any] struct {
	k       *keyed
	groupOf func(V) G
	// check finds the rows on which the aggregator fails while they can still be set aside.
	check func(V) error
	group state.Value[G]
}

func (o *groupsOp[K, G, V]) bind(k *keyed) {
	o.k = k
	o.group = state.ValueIn[G](k.Registry, "group", keyOptions[G]()...)
	k.In[0].Receive = loop(k, o.apply)
}

func (o *groupsOp[K, G, V]) apply(key K, _ uint32, in *row[K, V]) error {
	var to G
	present := false
	err := o.k.Context.Try(func() (err error) {
		if in.Deleted {
			return nil
		}
		if to = o.groupOf(in.Value); o.k.Context.Diverts() {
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
		emit(o.k, member[K, G, V]{old, row[K, V]{Key: key, Deleted: true}})
	}
	if !present {
		return o.group.Clear()
	}
	if emit(o.k, member[K, G, V]{to, *in}); stays {
		return nil
	}
	return o.group.Set(to)
}

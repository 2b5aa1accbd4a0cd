//go:build long

package tables

import (
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// item is the row of all tables, which keeps the tests quick to compile. For an order, Ref is the
// customer, and for a customer the region. A Ref of 0 is NULL.
type item struct {
	ID, Ref, N int64
	Text       string
	Deleted    bool `db:"-"`
}

type (
	items  = table.Table[int64, item]
	change = table.Change[int64, item]
	rows   = map[int64]item
)

func (i item) id() int64                { return i.ID }
func (i item) ref() int64               { return i.Ref }
func (i item) n() int64                 { return i.N }
func (i item) reference() (int64, bool) { return i.Ref, i.Ref != 0 }

func latest(s stream.Stream[item], id string) items {
	return table.Latest(stream.KeyBy(s, item.id), id, stream.DeleteWhen(func(i item) bool { return i.Deleted }))
}

func inner(a, b item) item { return item{ID: a.ID, Ref: b.Ref, N: a.N, Text: a.Text + b.Text} }

func left(a item, b *item) item {
	if b == nil {
		b = &item{Ref: -1}
	}
	return inner(a, *b)
}

// totals has the count in ID, the sum in Ref and the maximum in N.
func totals(of func(item) int64) agg.Aggregator[item, []byte, item] {
	return agg.Fields(
		agg.Into(func(i *item) *int64 { return &i.ID }, agg.Count[item]()),
		agg.Into(func(i *item) *int64 { return &i.Ref }, agg.Sum(of)),
		agg.Into(func(i *item) *int64 { return &i.N }, agg.Max(of)),
	)
}

// concat is associative but not commutative.
func concat(a, b item) item {
	a.Text += b.Text
	return a
}

func isLarge(_ int64, i item) bool { return i.N >= 300 }

func queries(orders, customers items) map[string]items {
	joined := table.JoinOn(orders, customers, "on", item.reference, inner)
	all := table.LeftJoinOn(table.Filter(orders, isLarge), customers, "left_on", item.reference, left)
	perCustomer := table.GroupBy(orders, "per_customer", item.ref, totals(item.n))
	return map[string]items{
		"on":      joined,
		"left_on": all,
		"self":    table.JoinOn(orders, orders, "self", item.reference, inner),
		"key":     table.Join(perCustomer, customers, "key", inner),
		"left":    table.LeftJoin(customers, perCustomer, "left", left),
		"revenue": table.GroupBy(joined, "revenue", item.ref, totals(item.n)),
		"texts":   table.GroupBy(all, "texts", item.ref, agg.ReduceEncoded(concat, codec.JSON[item]())),
	}
}

// database holds the input, and computes the queries from scratch.
type database struct{ orders, customers rows }

func (d database) results() map[string]rows {
	large := maps.Clone(d.orders)
	maps.DeleteFunc(large, func(k int64, i item) bool { return !isLarge(k, i) })
	byRef, byKey := func(_ int64, i item) int64 { return i.Ref }, func(k int64, _ item) int64 { return k }
	joined, all := joinRows(d.orders, d.customers, byRef, false), joinRows(large, d.customers, byRef, true)
	add := func(t, i item) item { return item{ID: t.ID + 1, Ref: t.Ref + i.N, N: max(t.N, i.N)} }
	perCustomer := groupRows(d.orders, add)
	return map[string]rows{
		"on":      joined,
		"left_on": all,
		"self":    joinRows(d.orders, d.orders, byRef, false),
		"key":     joinRows(perCustomer, d.customers, byKey, false),
		"left":    joinRows(d.customers, perCustomer, byKey, true),
		"revenue": groupRows(joined, add),
		"texts": groupRows(all, func(t, i item) item {
			if t.ID == 0 {
				return i
			}
			return concat(t, i)
		}),
	}
}

func joinRows(a, b rows, on func(int64, item) int64, outer bool) rows {
	out := rows{}
	for k, i := range a {
		if partner, ok := b[on(k, i)]; ok {
			out[k] = inner(i, partner)
		} else if outer {
			out[k] = left(i, nil)
		}
	}
	return out
}

func groupRows(in rows, add func(total, i item) item) rows {
	out := rows{}
	for _, k := range slices.Sorted(maps.Keys(in)) {
		out[in[k].Ref] = add(out[in[k].Ref], in[k])
	}
	return out
}

// difference describes a row in which two tables differ, or returns "".
func difference(got, want rows) string {
	for _, side := range []rows{got, want} {
		for k := range side {
			g, has := got[k]
			if w, wanted := want[k]; g != w || has != wanted {
				return fmt.Sprintf("key %d is %+v (present: %t), want %+v (present: %t)", k, g, has, w, wanted)
			}
		}
	}
	return ""
}

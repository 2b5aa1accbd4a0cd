//go:build long

package tables

import (
	"fmt"
	"maps"
	"slices"
	"strings"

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
func (i item) text() string             { return i.Text }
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

func outer(a, b *item) item {
	if a == nil {
		a = &item{ID: -1}
	}
	return left(*a, b)
}

// split emits up to four parts of an order. The fourth has the subkey of the first.
func split(_ int64, i item, emit func(int64, item)) {
	for n := range i.N % 5 {
		subkey := i.Ref + n%3
		emit(subkey, item{Ref: subkey, N: i.N + n})
	}
}

// distinct has the number of texts in ID, the number of remainders in Ref and the maximum in N.
func distinct() agg.Aggregator[item, []byte, item] {
	return agg.Fields(
		agg.Into(func(i *item) *int64 { return &i.ID }, agg.DistinctExact(item.text)),
		agg.Into(func(i *item) *int64 { return &i.Ref }, agg.DistinctExact(func(i item) int64 { return i.N % 50 })),
		agg.Into(func(i *item) *int64 { return &i.N }, agg.Max(item.n)),
	)
}

func listed(_ int64, texts []string) item { return item{Text: strings.Join(texts, " ")} }

// laterQueries are the queries that the savepoints before "v2-all" lack.
var laterQueries = []string{"outer", "part_totals", "distinct", "lists"}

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

		"outer":       table.OuterJoin(table.Filter(perCustomer, isLarge), customers, "outer", outer),
		"part_totals": table.GroupBy(table.FlatMap(orders, "parts", split), "part_totals", item.ref, totals(item.n)),
		"distinct":    table.GroupBy(orders, "distinct", item.ref, distinct()),
		"lists":       table.Map(table.GroupBy(orders, "lists", item.ref, agg.Collect(item.text)), listed),
	}
}

// database holds the input, and computes the queries from scratch.
type database struct{ orders, customers rows }

func (d database) results() map[string]rows {
	large := largeRows(d.orders)
	joined, all := joinRows(d.orders, d.customers, byRef, false), joinRows(large, d.customers, byRef, true)
	perCustomer := groupRows(d.orders, addToTotals)
	return map[string]rows{
		"on":      joined,
		"left_on": all,
		"self":    joinRows(d.orders, d.orders, byRef, false),
		"key":     joinRows(perCustomer, d.customers, byKey, false),
		"left":    joinRows(d.customers, perCustomer, byKey, true),
		"revenue": groupRows(joined, addToTotals),
		"texts": groupRows(all, func(t, i item) item {
			if t.ID == 0 {
				return i
			}
			return concat(t, i)
		}),
		"outer":       outerRows(largeRows(perCustomer), d.customers),
		"part_totals": groupRows(splitRows(d.orders), addToTotals),
		"distinct": summarizeRows(d.orders, func(group []item) (r item) {
			texts, remainders := map[string]bool{}, map[int64]bool{}
			for _, i := range group {
				texts[i.Text], remainders[i.N%50], r.N = true, true, max(r.N, i.N)
			}
			r.ID, r.Ref = int64(len(texts)), int64(len(remainders))
			return r
		}),
		"lists": summarizeRows(d.orders, func(group []item) item {
			var texts []string
			for _, i := range group {
				texts = append(texts, i.Text)
			}
			return listed(0, texts)
		}),
	}
}

func byRef(_ int64, i item) int64 { return i.Ref }
func byKey(k int64, _ item) int64 { return k }

func addToTotals(t, i item) item { return item{ID: t.ID + 1, Ref: t.Ref + i.N, N: max(t.N, i.N)} }

func largeRows(in rows) rows {
	large := maps.Clone(in)
	maps.DeleteFunc(large, func(k int64, i item) bool { return !isLarge(k, i) })
	return large
}

func outerRows(a, b rows) rows {
	out := joinRows(a, b, byKey, true)
	for k, i := range b {
		if _, matched := a[k]; !matched {
			out[k] = outer(nil, &i)
		}
	}
	return out
}

// splitRows combines the key and the subkey into one number.
func splitRows(in rows) rows {
	out := rows{}
	for k, i := range in {
		split(k, i, func(subkey int64, part item) { out[100*k+subkey] = part })
	}
	return out
}

func summarizeRows(in rows, result func(group []item) item) rows {
	groups, out := map[int64][]item{}, rows{}
	for _, k := range slices.Sorted(maps.Keys(in)) {
		groups[in[k].Ref] = append(groups[in[k].Ref], in[k])
	}
	for ref, group := range groups {
		out[ref] = result(group)
	}
	return out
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

// Package tabletest has the queries that the tests of tables share, a model that computes them from scratch, and
// random changes of their input.
package tabletest

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// Item is the row of all tables, which keeps the tests quick to compile. For an order, Ref is the
// customer, and for a customer the region. A Ref of 0 is NULL.
type Item struct {
	ID, Ref, N int64
	Text       string
	Deleted    bool `db:"-"`
}

type (
	// Items is the type of all tables.
	Items = table.Table[int64, Item]
	// Change is a change of such a table.
	Change = table.Change[int64, Item]
	// Rows is the content of such a table.
	Rows = map[int64]Item
)

// GetID returns ID.
func (i Item) GetID() int64 { return i.ID }

// GetRef returns Ref.
func (i Item) GetRef() int64 { return i.Ref }

// GetN returns N.
func (i Item) GetN() int64 { return i.N }

// GetText returns Text.
func (i Item) GetText() string { return i.Text }

// Reference returns Ref, and false if it is NULL.
func (i Item) Reference() (int64, bool) { return i.Ref, i.Ref != 0 }

// Latest returns the table of the last item with each ID.
func Latest(s stream.Stream[Item], id string) Items {
	return table.Latest(stream.KeyBy(s, Item.GetID), id, stream.DeleteWhen(func(i Item) bool { return i.Deleted }))
}

// Inner is the function of the inner joins.
func Inner(a, b Item) Item { return Item{ID: a.ID, Ref: b.Ref, N: a.N, Text: a.Text + b.Text} }

// Left is Inner with a Ref of -1 for a missing b.
func Left(a Item, b *Item) Item {
	if b == nil {
		b = &Item{Ref: -1}
	}
	return Inner(a, *b)
}

// Totals has the count in ID, the sum in Ref and the maximum in N.
func Totals(of func(Item) int64) agg.Aggregator[Item, []byte, Item] {
	return agg.Fields(
		agg.Into(func(i *Item) *int64 { return &i.ID }, agg.Count[Item]()),
		agg.Into(func(i *Item) *int64 { return &i.Ref }, agg.Sum(of)),
		agg.Into(func(i *Item) *int64 { return &i.N }, agg.Max(of)),
	)
}

// Concat is associative but not commutative.
func Concat(a, b Item) Item {
	a.Text += b.Text
	return a
}

// Outer is Left with an ID of -1 for a missing a.
func Outer(a, b *Item) Item {
	if a == nil {
		a = &Item{ID: -1}
	}
	return Left(*a, b)
}

// Split emits up to four parts of an order. The fourth has the subkey of the first.
func Split(_ int64, i Item, emit func(int64, Item)) {
	for n := range i.N % 5 {
		subkey := i.Ref + n%3
		emit(subkey, Item{Ref: subkey, N: i.N + n})
	}
}

// Distinct has the number of texts in ID, the number of remainders in Ref and the maximum in N.
func Distinct() agg.Aggregator[Item, []byte, Item] {
	return agg.Fields(
		agg.Into(func(i *Item) *int64 { return &i.ID }, agg.DistinctExact(Item.GetText)),
		agg.Into(func(i *Item) *int64 { return &i.Ref }, agg.DistinctExact(func(i Item) int64 { return i.N % 50 })),
		agg.Into(func(i *Item) *int64 { return &i.N }, agg.Max(Item.GetN)),
	)
}

func listed(_ int64, texts []string) Item { return Item{Text: strings.Join(texts, " ")} }

// IsLarge is the condition of the filters.
func IsLarge(_ int64, i Item) bool { return i.N >= 300 }

// Queries applies the operators of package table, and returns each result by its name.
func Queries(orders, customers Items) map[string]Items {
	joined := table.JoinOn(orders, customers, "on", Item.Reference, Inner)
	all := table.LeftJoinOn(table.Filter(orders, IsLarge), customers, "left_on", Item.Reference, Left)
	perCustomer := table.GroupBy(orders, "per_customer", Item.GetRef, Totals(Item.GetN))
	return map[string]Items{
		"on":      joined,
		"left_on": all,
		"self":    table.JoinOn(orders, orders, "self", Item.Reference, Inner),
		"key":     table.Join(perCustomer, customers, "key", Inner),
		"left":    table.LeftJoin(customers, perCustomer, "left", Left),
		"revenue": table.GroupBy(joined, "revenue", Item.GetRef, Totals(Item.GetN)),
		"texts":   table.GroupBy(all, "texts", Item.GetRef, agg.ReduceEncoded(Concat, codec.JSON[Item]())),

		"outer":       table.OuterJoin(table.Filter(perCustomer, IsLarge), customers, "outer", Outer),
		"part_totals": table.GroupBy(table.FlatMap(orders, "parts", Split), "part_totals", Item.GetRef, Totals(Item.GetN)),
		"distinct":    table.GroupBy(orders, "distinct", Item.GetRef, Distinct()),
		"lists":       table.Map(table.GroupBy(orders, "lists", Item.GetRef, agg.Collect(Item.GetText)), listed),
	}
}

// Database holds the input, and computes the queries from scratch.
type Database struct{ Orders, Customers Rows }

// Results returns what each table of Queries must contain.
func (d Database) Results() map[string]Rows {
	large := largeRows(d.Orders)
	joined, all := JoinRows(d.Orders, d.Customers, ByRef, false), JoinRows(large, d.Customers, ByRef, true)
	perCustomer := GroupRows(d.Orders, AddToTotals)
	return map[string]Rows{
		"on":      joined,
		"left_on": all,
		"self":    JoinRows(d.Orders, d.Orders, ByRef, false),
		"key":     JoinRows(perCustomer, d.Customers, byKey, false),
		"left":    JoinRows(d.Customers, perCustomer, byKey, true),
		"revenue": GroupRows(joined, AddToTotals),
		"texts": GroupRows(all, func(t, i Item) Item {
			if t.ID == 0 {
				return i
			}
			return Concat(t, i)
		}),
		"outer":       outerRows(largeRows(perCustomer), d.Customers),
		"part_totals": GroupRows(SplitRows(d.Orders), AddToTotals),
		"distinct": summarizeRows(d.Orders, func(group []Item) (r Item) {
			texts, remainders := map[string]bool{}, map[int64]bool{}
			for _, i := range group {
				texts[i.Text], remainders[i.N%50], r.N = true, true, max(r.N, i.N)
			}
			r.ID, r.Ref = int64(len(texts)), int64(len(remainders))
			return r
		}),
		"lists": summarizeRows(d.Orders, func(group []Item) Item {
			var texts []string
			for _, i := range group {
				texts = append(texts, i.Text)
			}
			return listed(0, texts)
		}),
	}
}

// ByRef makes JoinRows find the partner of a row by its Ref.
func ByRef(_ int64, i Item) int64 { return i.Ref }
func byKey(k int64, _ Item) int64 { return k }

// AddToTotals is the model of Totals for N.
func AddToTotals(t, i Item) Item { return Item{ID: t.ID + 1, Ref: t.Ref + i.N, N: max(t.N, i.N)} }

func largeRows(in Rows) Rows {
	large := maps.Clone(in)
	maps.DeleteFunc(large, func(k int64, i Item) bool { return !IsLarge(k, i) })
	return large
}

func outerRows(a, b Rows) Rows {
	out := JoinRows(a, b, byKey, true)
	for k, i := range b {
		if _, matched := a[k]; !matched {
			out[k] = Outer(nil, &i)
		}
	}
	return out
}

// SplitRows combines the key and the subkey into one number.
func SplitRows(in Rows) Rows {
	out := Rows{}
	for k, i := range in {
		Split(k, i, func(subkey int64, part Item) { out[100*k+subkey] = part })
	}
	return out
}

func summarizeRows(in Rows, result func(group []Item) Item) Rows {
	groups, out := map[int64][]Item{}, Rows{}
	for _, k := range slices.Sorted(maps.Keys(in)) {
		groups[in[k].Ref] = append(groups[in[k].Ref], in[k])
	}
	for ref, group := range groups {
		out[ref] = result(group)
	}
	return out
}

// JoinRows is the model of an inner join, or of a left join if outer is true.
func JoinRows(a, b Rows, on func(int64, Item) int64, outer bool) Rows {
	out := Rows{}
	for k, i := range a {
		if partner, ok := b[on(k, i)]; ok {
			out[k] = Inner(i, partner)
		} else if outer {
			out[k] = Left(i, nil)
		}
	}
	return out
}

// GroupRows is the model of table.GroupBy with Ref as the group.
func GroupRows(in Rows, add func(total, i Item) Item) Rows {
	out := Rows{}
	for _, k := range slices.Sorted(maps.Keys(in)) {
		out[in[k].Ref] = add(out[in[k].Ref], in[k])
	}
	return out
}

// Difference describes a row in which two tables differ, or returns "".
func Difference(got, want Rows) string {
	for _, side := range []Rows{got, want} {
		for k := range side {
			g, has := got[k]
			if w, wanted := want[k]; g != w || has != wanted {
				return fmt.Sprintf("key %d is %+v (present: %t), want %+v (present: %t)", k, g, has, w, wanted)
			}
		}
	}
	return ""
}

// ExpectRows fails the test unless the upserts turn an empty table into want.
func ExpectRows(t *testing.T, upserts []table.Upsert[int64, Item], want Rows) {
	t.Helper()
	got := Rows{}
	for _, u := range upserts {
		delete(got, u.Key)
		if u.Value != nil {
			got[u.Key] = *u.Value
		}
	}
	if diff := Difference(got, want); diff != "" {
		t.Error(diff)
	}
}

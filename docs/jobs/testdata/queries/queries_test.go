package shop

import (
	"fmt"
	"testing"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
)

// expect runs a query on fixed input, in which order 2 moves from customer 8 to customer 7.
func expect[K comparable, V any](t *testing.T, want string, query func(*stream.Job, Orders) table.Table[K, V]) {
	t.Helper()
	input := []Order{
		{ID: 1, Customer: 7, Items: 5, Price: "0.1", Coupons: []string{"new", "expired"}},
		{ID: 2, Customer: 8, Items: 1, Price: "3", Coupons: []string{"new"}},
		{ID: 3, Customer: 7, Items: 2, Price: "10000000000000000.05"},
		{ID: 2, Customer: 7, Items: 9, Price: "0.2", Coupons: []string{"bulk"}},
	}
	job := streamtest.Start(t, func(j *stream.Job) stream.Stream[table.Change[K, V]] {
		byID := stream.KeyBy(stream.FromSlice(j, "input", input), func(o Order) int64 { return o.ID })
		return table.Changes(query(j, table.Latest(byID, "orders")), "changes")
	})
	rows := map[K]V{}
	for _, c := range job.Wait() {
		delete(rows, c.Key)
		if c.New != nil {
			rows[c.Key] = *c.New
		}
	}
	if got := fmt.Sprint(rows); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// constant returns a table with the given rows.
func constant[K comparable, V any](j *stream.Job, rows map[K]V) table.Table[K, V] {
	var edits []table.Edit[K, V]
	for key, row := range rows {
		edits = append(edits, table.Edit[K, V]{Key: key, Value: row})
	}
	return table.FromEdits(stream.FromSlice(j, "edits", edits), "constant")
}

func TestQueries(t *testing.T) {
	expect(t, "map[1:{5 4} 2:{9 4}]", func(j *stream.Job, o Orders) table.Table[int64, limited] {
		return overLimit(o, constant(j, map[int64]int64{7: 4}))
	})
	expect(t, "map[2:{9 5}]", func(_ *stream.Job, o Orders) table.Table[int64, limited] { return aboveAverage(o) })
	expect(t, "map[bulk:1 new:1]", func(j *stream.Job, o Orders) table.Table[string, int64] {
		return couponUses(discounts(o, constant(j, map[string]int64{"new": 10, "bulk": 20})))
	})
	expect(t, "map[{1 new}:10 {2 bulk}:20]", func(j *stream.Job, o Orders) table.Table[table.Pair[int64, string], int64] {
		return discounts(o, constant(j, map[string]int64{"new": 10, "bulk": 20}))
	})
	expect(t, "map[8:{Bo}]", func(j *stream.Job, o Orders) Customers {
		return withoutOrders(constant(j, map[int64]Customer{7: {"Al"}, 8: {"Bo"}}), o)
	})
	expect(t, "map[{7 1}:2 {7 2}:1]", func(_ *stream.Job, o Orders) table.Table[table.Pair[int64, int], int64] { return largest(o) })
	expect(t, "map[0:1 5:2]", func(_ *stream.Job, o Orders) table.Table[int64, int64] { return histogram(o) })
	expect(t, "map[7:[0 1 2]]", func(_ *stream.Job, o Orders) table.Table[int64, []int] { return couponCounts(o) })
	expect(t, "map[7:[5 9]]", func(_ *stream.Job, o Orders) table.Table[int64, []int64] { return firstItems(o) })
	expect(t, "map[{}:Al]", func(j *stream.Job, _ Orders) table.Table[struct{}, string] {
		return firstName(constant(j, map[int64]Customer{7: {"Bo"}, 8: {"Al"}, 9: {"Cy"}}))
	})
	expect(t, "map[7:2]", func(_ *stream.Job, o Orders) table.Table[int64, int64] { return discounted(o) })
	expect(t, "map[7:10000000000000000.35]", func(_ *stream.Job, o Orders) table.Table[int64, string] { return spending(o) })
}

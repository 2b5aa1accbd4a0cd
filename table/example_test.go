package table_test

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// The second version of order 1 replaces the first in the sum.
func Example() {
	type Order struct{ ID, Customer, Cents int64 }
	out := collect.New[table.Change[int64, int64]]()
	err := runner.Run(context.Background(), "spending", func(j *stream.Job) {
		versions := stream.FromSlice(j, "versions", []Order{{1, 7, 500}, {2, 7, 250}, {1, 7, 100}})
		orders := table.Latest(stream.KeyBy(versions, func(o Order) int64 { return o.ID }), "orders")
		spent := table.GroupBy(orders, "spent", func(o Order) int64 { return o.Customer },
			agg.Sum(func(o Order) int64 { return o.Cents }))
		stream.To(table.Changes(spent, "changes"), "out", out)
	})
	if err != nil {
		panic(err)
	}
	all := out.Values()
	fmt.Println(*all[len(all)-1].New)
	// Output: 350
}

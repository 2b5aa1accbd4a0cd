//go:build long

package tables

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/tabletest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
)

// This file tests the joins and groups of one table, which keep its keys in one store.

type namedItems = table.Table[string, item]

// A Filter prevents the sharing, which shows that the budget is tight enough.
func TestGroupsOfOneTableStoreItsKeysOnce(t *testing.T) {
	t.Parallel()
	run := func(input func(namedItems) namedItems) error {
		return jobtest.Job(t, local.Options{Parallelism: 1, HeapMemory: 36 << 20}, func(j *stream.Job) {
			in := stream.From(j, "in", datagen.Source(30_000, func(id int64) item { return item{ID: id, Ref: id % 3} }))
			orders := table.Latest(stream.KeyBy(in, func(i item) string { return fmt.Sprint(i.ID) }), "orders")
			for n := range 12 {
				id := fmt.Sprint("totals", n)
				table.To(table.GroupBy(input(orders), id, item.GetRef, tabletest.Totals(item.GetN)), id+"-out", connector.Discard[upsert]())
			}
		}).Run(t.Context())
	}
	expect.NoError(t, run(func(in namedItems) namedItems { return table.Map(in, func(_ string, i item) item { return i }) }))
	err := run(func(in namedItems) namedItems { return table.Filter(in, func(string, item) bool { return true }) })
	if !errors.Is(err, memory.ErrBudget) {
		t.Errorf("with a store for each operator, the job ends with %v", err)
	}
}

// nameOf returns a key. Some are too long for an entry.
func nameOf(id int64) string { return fmt.Sprint(strings.Repeat("x", int(id%3)*30), id) }

// manyReports has more states than one entry can hold. The key of each change begins with the id of its report.
func manyReports(s stream.Stream[item]) stream.Stream[table.Change[string, item]] {
	orders := table.Latest(stream.KeyBy(s, func(i item) string { return nameOf(i.ID) }), "orders",
		stream.DeleteWhen(func(i item) bool { return i.Deleted }))
	var all []stream.Stream[table.Change[string, item]]
	add := func(id string, report namedItems) {
		all = append(all, stream.Map(table.Changes(report, id+"-changes"), func(c table.Change[string, item]) table.Change[string, item] {
			c.Key = id + "/" + c.Key
			return c
		}))
	}
	for n := range int64(11) {
		on, totals := fmt.Sprint("on", n), fmt.Sprint("totals", n)
		shifted := table.Map(orders, func(_ string, i item) item { return item{ID: i.ID, Ref: i.Ref + n, N: i.N + n} })
		add(on, table.LeftJoinOn(shifted, orders, on, func(i item) (string, bool) { return nameOf(i.Ref), i.N%3 != 0 }, tabletest.Left))
		add(totals, table.GroupBy(shifted, totals, func(i item) string { return nameOf(i.N % 7) }, tabletest.Totals(item.GetN)))
	}
	return stream.Union(all[0], all[1:]...)
}

// On lsm no store is shared, so the restores also show that snapshots are the same either way.
func TestManyReportsOfOneTableSurviveRestores(t *testing.T) {
	t.Parallel()
	apply := func(changes []table.Change[string, item]) map[string]item {
		results := map[string]item{}
		for _, c := range changes {
			delete(results, c.Key)
			if c.New != nil {
				results[c.Key] = *c.New
			}
		}
		return results
	}
	history, h := tabletest.NewHistory(1), streamtest.New(t, manyReports)
	for round, backend := range []stream.StateBackend{stream.Heap, stream.LSM, stream.Heap} {
		h.Push(history.Changes(history.Orders, 100, 60, 9)...)
		h.Restore(h.Snapshot(), streamtest.Backend(backend), streamtest.Parallelism(1+round%2))
	}
	h.Push(history.Changes(history.Orders, 100, 60, 9)...)

	fresh := streamtest.New(t, manyReports)
	fresh.Push(slices.Collect(maps.Values(history.Orders))...)
	if got, want := apply(h.Take()), apply(fresh.Take()); !maps.Equal(got, want) {
		t.Errorf("the reports have %d rows, which differ from the %d of a fresh load", len(got), len(want))
	}
}

//go:build long

package tables

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/ratelimit"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/goldenjob"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/tabletest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
)

// goldenChanges returns the changes with the numbers in [from, to), and applies them to r.
func goldenChanges(r rows, from, to, keys, refs int64) (all []item) {
	for n := from; n < to; n++ {
		i := item{ID: 1 + n*7%keys, Ref: n * n / 3 % (refs + 1), N: n * 377 % 1000, Text: fmt.Sprint(n, ","), Deleted: n%11 == 10}
		r[i.ID] = i
		if i.Deleted {
			delete(r, i.ID)
		}
		all = append(all, i)
	}
	return all
}

// laterQueries are the queries that the savepoints before "v2-all" lack.
var laterQueries = []string{"outer", "part_totals", "distinct", "lists"}

// quota lets a source emit a number of records, and then closes spent.
type quota struct {
	left  int
	spent chan struct{}
}

func (q *quota) Join(connector.ReaderContext) (ratelimit.Share, error) { return q, nil }
func (q *quota) Allow(want int) int                                    { return min(want, q.left) }
func (q *quota) CheckpointComplete()                                   {}
func (q *quota) Close()                                                {}

func (q *quota) Used(n int, _ bool) {
	q.left -= n
	if n > 0 && q.left == 0 {
		close(q.spent)
	}
}

// The savepoints have every table operator, and were taken after the initial load. The tables that the
// sinks show are loaded before the savepoint, so a sink that is exactly-once receives only the later
// changes, although this executable computes all tables again.
func TestGoldenTablesResume(t *testing.T) {
	before := tabletest.Database{Orders: rows{}, Customers: rows{}}
	firstOrders, firstCustomers := goldenChanges(before.Orders, 0, 30, 20, 6), goldenChanges(before.Customers, 100, 108, 5, 2)
	after := tabletest.Database{Orders: maps.Clone(before.Orders), Customers: maps.Clone(before.Customers)}
	laterOrders, laterCustomers := goldenChanges(after.Orders, 30, 44, 24, 6), goldenChanges(after.Customers, 108, 111, 6, 2)
	regions := []upsert{{Key: 1, Value: &item{N: 1}}, {Key: 2, Value: &item{N: 2}}, {Key: 3, Value: &item{N: 3}}, {Key: 1}, {Key: 2, Value: &item{N: 2}}}

	type run struct {
		orders, customers, probes *streamtest.Source[item]
		edits                     *streamtest.Source[edit]
		regions                   *quota
		mirror                    *tabletest.Mirror
		joined, stock             *collect.Sink[upsert]
		enriched                  *collect.Sink[item]
		build                     func(*stream.Job)
	}
	newRun := func(t *testing.T, d tabletest.Database, regionCount int) *run {
		r := &run{
			orders: streamtest.NewSource[item](t), customers: streamtest.NewSource[item](t), probes: streamtest.NewSource[item](t),
			edits: streamtest.NewSource[edit](t), regions: &quota{regionCount, make(chan struct{})}, mirror: tabletest.NewMirror(t, d),
			joined: collect.NewExactlyOnce[upsert](), stock: collect.New[upsert](), enriched: collect.New[item](),
		}
		r.orders.Push(firstOrders...)
		r.customers.Push(firstCustomers...)
		r.edits.Push(edit{Generation: 6, Key: 1, Value: item{N: 1}}, edit{Generation: 7, Key: 2, Value: item{N: 2}}, edit{Generation: 7, Key: 3, Value: item{N: 3}})
		r.build = func(j *stream.Job) {
			all := tabletest.Queries(tabletest.Latest(r.orders.Stream(j, "order-changes"), "orders"), tabletest.Latest(r.customers.Stream(j, "customer-changes"), "customers"))
			for _, name := range slices.Sorted(maps.Keys(all)) {
				r.mirror.Attach(name, all[name])
			}
			table.To(all["on"], "joined", r.joined)
			stock := table.Map(table.FromEdits(r.edits.Stream(j, "edits"), "stock"), func(_ int64, i item) item { return item{Ref: 10 * i.N} })
			table.To(stock, "stock-out", r.stock, table.Immediately())
			table.Serve(stock, "view", nil)
			stream.To(table.Enrich(stream.KeyBy(r.probes.Stream(j, "probes"), item.GetRef), stock, "enrich", tabletest.Left), "enriched", r.enriched)
			r.mirror.Attach("regions", table.From(j, "regions", ratelimit.Limit(datagen.FromSlice(regions), r.regions), stream.Parallelism(1)))
		}
		return r
	}

	take := func(o local.Options) string {
		r, ready := newRun(t, tabletest.Database{}, 3), make(chan struct{})
		r.mirror.Current["regions"] = rows{}
		o.Checkpoint.Interval = 10 * time.Millisecond
		go func() {
			defer close(ready)
			<-r.regions.spent
			if err := errors.Join(r.joined.Wait(t.Context(), len(before.Results()["on"])), r.stock.Wait(t.Context(), 3)); err != nil {
				t.Error(err)
			}
		}()
		path := goldenjob.Stop(t, o, ready, r.build)
		r.mirror.Check(before)
		return path
	}
	resume := func(t *testing.T, o local.Options, lacks []string) {
		r := newRun(t, before, len(regions))
		for _, name := range lacks {
			r.mirror.Current[name] = rows{}
		}
		r.mirror.Current["regions"] = rows{1: {N: 1}, 2: {N: 2}, 3: {N: 3}}
		r.orders.Push(laterOrders...)
		r.customers.Push(laterCustomers...)
		r.edits.Push(edit{Kind: table.Delete, Key: 3}, edit{Kind: table.Prune, Generation: 7})
		r.probes.Push(item{ID: 9, Ref: 2})
		r.orders.End()
		r.customers.End()
		r.edits.End()
		r.probes.End()
		o.Checkpoint = rareCheckpoints
		jobtest.Run(t, o, r.build)

		r.mirror.Check(after)
		if diff := tabletest.Difference(r.mirror.Current["regions"], rows{2: {N: 2}, 3: {N: 3}}); diff != "" {
			t.Error(diff)
		}
		wantUpserts(t, r.joined.Values(), before.Results()["on"], after.Results()["on"])
		tabletest.ExpectRows(t, append([]upsert{{Key: 1, Value: &item{}}, {Key: 3, Value: &item{}}}, r.stock.Values()...), rows{2: {Ref: 20}})
		if got := r.enriched.Values(); !slices.Equal(got, []item{{ID: 9, Ref: 20}}) {
			t.Errorf("the enriched records are %v", got)
		}
	}
	for version, lacks := range map[string][]string{"95935b5f": laterQueries, "v2": laterQueries, "v2-all": nil} {
		t.Run(version, func(t *testing.T) {
			goldenjob.Restores(t, "testdata/"+version, take, func(t *testing.T, o local.Options) { resume(t, o, lacks) })
		})
	}
}

// wantUpserts checks that the upserts turn one table into another, and repeat no unchanged row.
func wantUpserts(t *testing.T, upserts []upsert, from, to rows) {
	t.Helper()
	var all []upsert
	for key, row := range from {
		all = append(all, upsert{Key: key, Value: &row})
	}
	tabletest.ExpectRows(t, append(all, upserts...), to)
	for _, u := range upserts {
		if old, had := from[u.Key]; had && u.Value != nil && old == *u.Value {
			t.Errorf("the sink has received the unchanged row %v", old)
		}
	}
}

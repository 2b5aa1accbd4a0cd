//go:build long

package tables

import (
	"context"
	"encoding/json"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/funcsink"
	"github.com/weirstream/weir/connector/postgres"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/internal/testutil/tabletest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
)

func (o Order) revenue() int64 {
	if o.Refund != nil {
		return 0
	}
	return o.Cents
}

// The release has passed nil to the function for 10 orders, but has stored empty slices.
func TestUpgradeKeepsResultsOfNull(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	view := table.NewView[int64, int64]()
	h, err := runner.Start(t.Context(), "released", func(j *stream.Job) {
		in := streamtest.NewSource[Order](t)
		in.Push(make([]Order, 11)...) // The savepoint follows these records.
		revenue := table.Map(table.Latest(stream.KeyBy(in.Stream(j, "in"), Order.id), "rows"), func(_ int64, o Order) int64 { return o.revenue() })
		table.Serve(table.GroupBy(revenue, "sum", func(int64) int64 { return 0 }, agg.Sum(func(n int64) int64 { return n })), "view", view)
	}, runner.WithRestore(golden.Copy(t, "testdata/95935b5f-null", nil)), runner.WithOption("execution.checkpointing.dir", t.TempDir()),
		runner.WithLogger(slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))))
	expect.NoError(t, err)
	expect.NoError(t, view.Sync(t.Context()))
	if sum, _, err := view.Get(t.Context(), 0); sum != 1000 {
		t.Errorf("the sum is %d, want 1000; error: %v", sum, err)
	}
	expect.NoError(t, h.Stop(t.Context()))
	if !strings.Contains(log.String(), "nil in field Refund was stored like an empty value") {
		t.Errorf("the warnings are:\n%s", &log)
	}
}

// nilAsEmpty returns the options with which orders are stored as in 95935b5f.
func nilAsEmpty(t *testing.T) []stream.Option {
	c, err := codec.Avro[Order]()
	expect.NoError(t, err)
	return []stream.Option{stream.RecordCodec(c)}
}

// orderOf has a refund if the item has a text.
func orderOf(i item) Order {
	o := Order{ID: i.ID, Cents: i.N}
	if i.Text != "" {
		o.Refund = json.RawMessage(i.Text)
	}
	return o
}

// revenueQueries returns tables whose N is 0 if an order has lost its nil. stored has the options of the joins.
func revenueQueries(orders table.Table[int64, Order], partners items, stored ...stream.Option) map[string]items {
	of := func(o Order) item { return item{ID: o.ID, N: o.revenue()} }
	parts := table.FlatMap(orders, "parts", func(_ int64, o Order, emit func(int64, item)) { emit(0, of(o)) })
	return map[string]items{
		"map":   table.Map(orders, func(_ int64, o Order) item { return of(o) }),
		"group": table.GroupBy(parts, "groups", item.GetID, tabletest.Totals(item.GetN)),
		"on": table.LeftJoinOn(orders, partners, "join", func(o Order) (int64, bool) { return -1, o.ID%2 == 0 },
			func(o Order, _ *item) item { return of(o) }, stored...),
	}
}

// wantRevenue checks that the sinks have received n rows with a revenue in the last run.
func (r *rollout) wantRevenue(n int, revenue int64, sinks ...string) {
	r.t.Helper()
	for _, id := range sinks {
		right := 0
		for _, u := range r.received[id] {
			if u.Value != nil && u.Value.N == revenue {
				right++
			}
		}
		if right != n || len(r.received[id]) != n {
			r.t.Errorf("sink %s has received %d upserts, and %d have the revenue %d; want %d", id, len(r.received[id]), right, revenue, n)
		}
	}
}

func TestTablesKeepTheirRowsUntilANewVersion(t *testing.T) {
	t.Parallel()
	onBothHosts(t, func(t *testing.T, r *rollout) {
		records := 50
		factor := int64(1)
		source := nilAsEmpty(t)
		joins := nilAsEmpty(t)
		withNew := false
		build := func(j *stream.Job) {
			in := r.input(j, records, numbered(53))
			orders, whole := table.Latest(stream.KeyBy(stream.Map(in, orderOf), Order.id), "orders", source...), tabletest.Latest(in, "items")
			r.to(table.Map(whole, func(_ int64, i item) item { return item{N: factor * i.N} }), "whole")
			for name, result := range revenueQueries(orders, whole, joins...) {
				r.to(result, name)
				if withNew {
					r.to(result, "new-"+name)
				}
			}
		}
		r.deploy(release{}, build)
		r.wantRevenue(50, 100, "map", "group", "on")
		r.backdate()
		records, source, joins = 1, nil, nil
		for i, parallelism := range []int{16, 3, 2} { // Each run has one new order.
			factor, withNew = factor+1, i == 2
			r.deploy(release{parallelism: parallelism}, build)
			r.wantNotes(`warning: the rows of "parts", "groups", "join", `, `are kept, because the stored rows of "orders" may not be whole (nil in field Refund`)
			r.wantRevenue(1, 100, "map", "group", "on")
			r.wantRevenue(51+i, 100*factor, "whole")
		}
		r.wantNotes("are computed for the first time, although")
		r.wantReceived(map[string]int{"map": 1, "group": 1, "on": 1, "whole": 53, "new-map": 53, "new-group": 53, "new-on": 53})

		source = []stream.Option{table.Version(1)}
		r.deploy(release{}, build)
		r.wantNotes("are computed again for version 1, although")
		for _, u := range r.received["on"] {
			if (u.Value.N == 0) != (u.Key <= 50) {
				t.Errorf("the new version gives the row %v", u.Value)
			}
		}
		source = nil
		r.deploy(release{}, build)
		if strings.Contains(r.notes, "warning") {
			t.Errorf("the notes after the new version are:\n%s", r.notes)
		}
	})
}

// JSON returns a nil Refund as the text null. Only the join stores orders.
func joinOfJSON(r *rollout, records int, all []item) func(*stream.Job) {
	return func(j *stream.Job) {
		whole := tabletest.Latest(r.input(j, records, all), "items")
		orders := table.Map(whole, func(_ int64, i item) Order { return orderOf(i) })
		results := revenueQueries(orders, whole, stream.RecordCodec(codec.JSON[Order]()))
		for _, name := range []string{"on", "group", "map"} {
			r.to(results[name], name)
		}
	}
}

func TestRowsAreWholeUntilOneLosesAPart(t *testing.T) {
	t.Parallel()
	r, all := &rollout{t: t, dir: t.TempDir()}, []item{{ID: 2, N: 100, Text: "1"}, {}, {ID: 4, N: 100}}
	r.deploy(release{}, joinOfJSON(r, 1, all))
	r.deploy(release{executable: "second"}, joinOfJSON(r, 1, all))
	r.wantNotes(`"join", "on", "group", "map" are computed again`)
	r.deploy(release{executable: "second", parallelism: 16}, joinOfJSON(r, 1, all))
	r.wantRevenue(1, 100, "on")
	for range 2 {
		r.deploy(release{}, joinOfJSON(r, 1, all))
		r.wantNotes(`the rows of "join", "on" are kept`)
		r.wantReceived(nil)
	}
}

// The savepoint has the members table and stopped.
func TestGoldenVerdictOnRows(t *testing.T) {
	t.Parallel()
	r := &rollout{t: t, dir: checkpoint.Memory}
	r.savepoint = golden.Copy(t, "testdata/not-whole", func() string {
		r.deploy(release{parallelism: 1}, joinOfJSON(r, 4, numbered(4)))
		return r.savepoint
	})
	r.deploy(release{}, joinOfJSON(r, 1, numbered(4)))
	r.wantNotes(`the rows of "join", "on" are kept`)
	r.wantReceived(nil)
}

const refunds = `
CREATE TABLE orders (id bigint PRIMARY KEY, cents bigint, refund jsonb);
CREATE TABLE partners (id bigint PRIMARY KEY, ref bigint, n bigint, text text);
CREATE TABLE paid (LIKE partners INCLUDING ALL);
INSERT INTO orders SELECT i, 100, CASE WHEN i > 900 THEN '{}'::jsonb END FROM generate_series(1, 1000) i`

func TestRealUpgradeReloadsRowsThatAreNotWhole(t *testing.T) {
	onBothHosts(t, func(t *testing.T, r *rollout) {
		s := newServer(t, refunds)
		stored := nilAsEmpty(t)
		often := 100 * time.Millisecond
		defer s.dropSlots()
		var callsLeft, changes atomic.Int64
		build := func(j *stream.Job) {
			db := postgres.Open(j, "db", postgres.URL(s.url))
			paid := table.Filter(postgres.Table[int64, Order](db, "orders", stored...), func(_ int64, o Order) bool {
				if callsLeft.Add(-1) == 0 {
					panic("injected crash")
				}
				return o.Refund == nil
			})
			all := revenueQueries(paid, postgres.Table[int64, item](db, "partners"), stored...)
			table.To(all["on"], "paid", postgres.TableSink[int64, item]("paid", postgres.URL(s.url)))
			for name, result := range all {
				r.to(result, name, table.Immediately())
				stream.To(table.Changes(result, name+"-changes"), name+"-counted", funcsink.New(func(_ context.Context, batch []change) error {
					changes.Add(int64(len(batch)))
					return nil
				}))
			}
		}
		awaitPaid := func(want string) {
			r.ready = func() bool { return s.content("(SELECT count(*), sum(n) FROM paid)") == want }
		}
		awaitPaid("(900,90000)")
		r.deploy(release{interval: often}, build)
		r.backdate()
		stored = nil
		changes.Store(0)

		s.exec("BEGIN; LOCK orders IN ROW EXCLUSIVE MODE; SELECT pg_current_xact_id()") // The reload waits for this transaction, so the stop precedes its end.
		r.deploy(release{executable: "new", rewinds: true}, build)
		r.wantNotes(`the rows of "db-orders" are reloaded from the database`, "nil in field Refund")
		r.wantReceived(nil)
		s.exec("DELETE FROM paid WHERE id <= 100; COMMIT") // The rewind must still repair this.

		awaitPaid("(901,90100)")
		callsLeft.Store(500)
		expect.Error(t, r.try(release{executable: "new", interval: often}, build), "injected crash")
		r.wantNotes("an earlier reload has not ended")
		r.wantReceived(nil)

		s.exec("UPDATE orders SET refund = NULL WHERE id = 1000")
		r.deploy(release{executable: "new", interval: often, parallelism: 16}, build)
		if changes.Load() != 3 {
			t.Errorf("the three tables have changed %d times for one update", changes.Load())
		}

		s.exec("UPDATE orders SET refund = NULL WHERE id = 998")
		awaitPaid("(902,90200)")
		r.deploy(release{interval: often}, build)
		r.wantRevenue(1, 100, "map", "group", "on")
		if strings.Contains(r.notes, "whole") {
			t.Errorf("the notes after the reload are:\n%s", r.notes)
		}
	})
}

// No operator of this job waits for a load, and each run stores rows that are not whole.
func TestRealReloadAppliesAChangedFunction(t *testing.T) {
	s, r := newServer(t, refunds), &rollout{t: t, dir: t.TempDir()}
	defer s.dropSlots()
	for _, factor := range []int64{1, 2, 3} {
		out := collect.New[change]()
		r.ready = func() bool { return out.Len() >= 900 }
		r.deploy(release{}, func(j *stream.Job) {
			orders := postgres.Table[int64, Order](postgres.Open(j, "db", postgres.URL(s.url)), "orders", stream.RecordCodec(codec.JSON[Order]()))
			revenue := table.Map(orders, func(_ int64, o Order) item { return item{N: o.revenue()} })
			paid := table.Filter(table.Join(revenue, revenue, "join", scaled(factor)), func(_ int64, i item) bool { return i.N > 0 })
			stream.To(table.Changes(paid, "changes"), "out", out)
		})
		for _, c := range out.Values() {
			if c.New == nil || c.New.N != 100*factor {
				t.Fatalf("with the factor %d, row %d changes to %v", factor, c.Key, c.New)
			}
		}
	}
}

//go:build long

package tables

import (
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/tabletest"
	"github.com/weirstream/weir/savepoint"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
)

// stopped is a job that was stopped before the last changes of its only input.
type stopped struct {
	tabletest.Database
	script []jobtest.Item[item]
	path   string
}

func stop(t *testing.T, build func(orders items)) *stopped {
	h, gate := tabletest.NewHistory(1), jobtest.NewGate()
	s := &stopped{Database: tabletest.Database{Orders: h.Orders, Customers: h.Orders}}
	for n, i := range h.Changes(h.Orders, 205, 60, 9) {
		if n == 200 {
			s.script = append(s.script, jobtest.Hold[item](gate))
		}
		s.script = append(s.script, jobtest.R(i, 0))
	}
	s.path = jobtest.StopAtGate(t, local.Options{MaxParallelism: 4}, gate, s.job(build))
	gate.Open()
	return s
}

func (s *stopped) job(build func(orders items)) func(*stream.Job) {
	return func(j *stream.Job) { build(tabletest.Latest(jobtest.Script(j, "in", s.script...), "orders")) }
}

func serveOrders(orders items) { table.Serve(orders, "view", nil) }

func TestAddedOperatorsReceiveAllRows(t *testing.T) {
	t.Parallel()
	all := func(orders items) map[string]items {
		serveOrders(orders)
		results := tabletest.Queries(orders, orders)
		for name, result := range results {
			table.To(result, name+"-old", connector.Discard[upsert]())
		}
		return results
	}
	for _, s := range []*stopped{stop(t, serveOrders), stop(t, func(orders items) { all(orders) })} {
		for name, want := range s.Results() {
			out := collect.New[upsert]()
			jobtest.Run(t, local.Options{Parallelism: 2, RestorePath: s.path}, s.job(func(orders items) { table.To(all(orders)[name], "new", out) }))
			tabletest.ExpectRows(t, out.Values(), want)
		}
	}
}

func TestStoredOperatorOnANewTableIsRefused(t *testing.T) {
	s := stop(t, serveOrders)
	err := s.restore(t, s.path, func(orders items) {
		serveOrders(table.Filter(table.GroupBy(orders, "totals", item.GetRef, tabletest.Totals(item.GetN)), tabletest.IsLarge))
	})
	expect.Error(t, err, `operator "view", but not of its input "totals"`)
}

// twoTables returns a job that passes the orders, and their totals with the given id, to use.
func twoTables(id string, use func(orders, sums items)) func(items) {
	return func(orders items) {
		sums := table.GroupBy(orders, id, item.GetRef, tabletest.Totals(item.GetN))
		table.Serve(sums, "sums", nil)
		use(orders, sums)
	}
}

func (s *stopped) restore(t *testing.T, path string, build func(items)) error {
	o := local.Options{Parallelism: 2, RestorePath: path, Checkpoint: checkpoint.Options{Dir: checkpoint.Memory}}
	return jobtest.Job(t, o, s.job(build)).Run(t.Context())
}

func consume(a, b items) {
	serveOrders(table.Filter(a, tabletest.IsLarge))
	table.To(a, "out", connector.Discard[upsert]())
	table.Serve(table.Join(a, b, "key", tabletest.Inner), "key-view", nil)
	table.Serve(table.JoinOn(a, b, "on", item.Reference, tabletest.Inner), "on-view", nil)
}

func TestStoredOperatorOnAnotherStoredTableIsRefused(t *testing.T) {
	s := stop(t, twoTables("totals", consume))
	err := s.restore(t, s.path, twoTables("totals", func(a, b items) { consume(b, a) }))
	expect.Error(t, err, `"view" from the tables ["orders"], but it now reads ["totals"]`)
	for _, id := range []string{"out-rows", "key", "on", "on-references"} {
		expect.Error(t, err, `"`+id+`" from the tables`)
	}
}

func TestRenamedTableKeepsItsConsumers(t *testing.T) {
	s := stop(t, twoTables("totals", consume))
	from, err := savepoint.Open(t.Context(), s.path)
	expect.NoError(t, err)
	for _, id := range []string{"first", "second"} { // The first writer must not change the open snapshot.
		w, path := savepoint.From(from), filepath.Join(t.TempDir(), id)
		expect.NoError(t, w.Rename("totals", id))
		expect.NoError(t, w.Rename("totals-groups", id+"-groups"))
		expect.NoError(t, w.Write(t.Context(), path))
		expect.NoError(t, s.restore(t, path, twoTables(id, consume)))
	}
}

func TestTableThatTakesTheIDOfADroppedTableIsRefused(t *testing.T) {
	s, path := stop(t, serveOrders), filepath.Join(t.TempDir(), "edited")
	from, err := savepoint.Open(t.Context(), s.path)
	expect.NoError(t, err)
	w := savepoint.From(from)
	expect.NoError(t, w.Drop("orders"))
	expect.NoError(t, savepoint.Bootstrap(w, "orders", func(r *state.Registry) state.Value[item] { return state.ValueIn[item](r, "rows") },
		func(*savepoint.Keys[int64], state.Value[item]) error { return nil }))
	expect.NoError(t, w.Write(t.Context(), path))
	expect.Error(t, s.restore(t, path, serveOrders), `["orders (dropped)"]`)
}

// Each round adds consumers to all queries and crashes before their first checkpoint. The mirrors of
// the earlier rounds report any repeated change.
func TestRepeatedRowsSurviveCrashesAndRescaling(t *testing.T) {
	t.Parallel()
	h, in := tabletest.NewHistory(1), streamtest.NewSource[item](t)
	d, mirrors := tabletest.Database{Orders: h.Orders, Customers: h.Orders}, []*tabletest.Mirror{tabletest.NewMirror(t, tabletest.Database{})}
	job := streamtest.Start(t, func(j *stream.Job) stream.Stream[item] {
		j.MaxParallelism(4)
		s := in.Stream(j, "in")
		orders := tabletest.Latest(s, "orders")
		all := tabletest.Queries(orders, orders)
		for _, name := range slices.Sorted(maps.Keys(all)) {
			for i, m := range mirrors {
				m.AttachAs(fmt.Sprint(name, i), name, all[name])
			}
		}
		return s
	})
	job.SetTimeout(5 * time.Minute) // With the race detector, a round on disk can exceed the default.
	const changes = 300
	in.Push(h.Changes(h.Orders, changes, 60, 9)...)
	job.Next(changes)
	job.Checkpoint()
	mirrors[0].Check(d)
	for _, backend := range []stream.StateBackend{stream.LSM, stream.Heap} {
		mirrors = append(mirrors, tabletest.NewMirror(t, tabletest.Database{}))
		in.Push(h.Changes(h.Orders, changes, h.Size, 9)...)
		for _, parallelism := range []int{3, 2} {
			job.Crash()
			for _, m := range mirrors {
				m.RollBack()
			}
			job.Restore(streamtest.Parallelism(parallelism), streamtest.Backend(backend))
		}
		job.Next(changes)
		job.Checkpoint()
		for _, m := range mirrors {
			m.Check(d)
		}
	}
}

func TestEditedTableFillsTheOperatorsThatAreDropped(t *testing.T) {
	var log strings.Builder
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	out := collect.New[upsert]()
	build := func(orders items) { table.To(orders, "out", out) }
	s, edited := stop(t, build), filepath.Join(t.TempDir(), "edited")
	from, err := savepoint.Open(t.Context(), s.path)
	expect.NoError(t, err)
	w := savepoint.From(from)
	s.Orders[100] = item{ID: 100}
	expect.NoError(t, savepoint.Edit(w, "orders", func(r *state.Registry) state.Value[item] { return state.ValueIn[item](r, "rows") },
		func(key int64, row state.Value[item]) error { return row.Set(s.Orders[key]) }, 100))
	expect.NoError(t, w.Drop("out-rows"))
	expect.NoError(t, w.Write(t.Context(), edited))
	if !strings.Contains(log.String(), "does not reach the operators after it") {
		t.Errorf("the log is %q", &log)
	}
	jobtest.Run(t, local.Options{RestorePath: edited}, s.job(build))
	tabletest.ExpectRows(t, out.Values(), s.Orders)
}

//go:build long

package tables

import (
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/runner/embedded"
	"github.com/weirstream/weir/savepoint"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// stopped is a job that was stopped before the last changes of its only input.
type stopped struct {
	database
	script []jobtest.Item[item]
	path   string
}

func stop(t *testing.T, build func(orders items)) *stopped {
	h, gate := newHistory(1), jobtest.NewGate()
	s := &stopped{database: database{h.orders, h.orders}}
	for n, i := range h.changes(h.orders, 205, 60, 9) {
		if n == 200 {
			s.script = append(s.script, jobtest.Hold[item](gate))
		}
		s.script = append(s.script, jobtest.R(i, 0))
	}
	s.path = jobtest.StopAtGate(t, embedded.Options{MaxParallelism: 4}, gate, s.job(build))
	gate.Open()
	return s
}

func (s *stopped) job(build func(orders items)) func(*stream.Job) {
	return func(j *stream.Job) { build(latest(jobtest.Script(j, "in", s.script...), "orders")) }
}

func serveOrders(orders items) { table.Serve(orders, "view", nil) }

func TestAddedOperatorsReceiveAllRows(t *testing.T) {
	t.Parallel()
	all := func(orders items) map[string]items {
		serveOrders(orders)
		results := queries(orders, orders)
		for name, result := range results {
			table.To(result, name+"-old", connector.Discard[upsert]())
		}
		return results
	}
	for _, s := range []*stopped{stop(t, serveOrders), stop(t, func(orders items) { all(orders) })} {
		for name, want := range s.results() {
			out := collect.New[upsert]()
			jobtest.Run(t, embedded.Options{Parallelism: 2, RestorePath: s.path}, s.job(func(orders items) { table.To(all(orders)[name], "new", out) }))
			wantRows(t, out.Values(), want)
		}
	}
}

func TestStoredOperatorOnANewTableIsRefused(t *testing.T) {
	s := stop(t, serveOrders)
	job := jobtest.Job(t, embedded.Options{RestorePath: s.path, Checkpoint: checkpoint.Options{Dir: checkpoint.Memory}}, s.job(func(orders items) {
		serveOrders(table.Filter(table.GroupBy(orders, "totals", item.ref, totals(item.n)), isLarge))
	}))
	expect.Error(t, job.Run(t.Context()), `operator "view", but not of its input "totals"`)
}

func TestEditedTableFillsTheOperatorsThatAreDropped(t *testing.T) {
	var log strings.Builder
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	out := collect.New[upsert]()
	build := func(orders items) { table.To(orders, "out", out) }
	s, edited := stop(t, build), filepath.Join(t.TempDir(), "edited")
	from, err := savepoint.Open(t.Context(), s.path)
	must(t, err)
	w := savepoint.From(from)
	s.orders[100] = item{ID: 100}
	must(t, savepoint.Edit(w, "orders", func(r *state.Registry) state.Value[item] { return state.ValueIn[item](r, "rows") },
		func(key int64, row state.Value[item]) error { return row.Set(s.orders[key]) }, 100))
	must(t, w.Drop("out-rows"))
	if must(t, w.Write(t.Context(), edited)); !strings.Contains(log.String(), "does not reach the operators after it") {
		t.Errorf("the log is %q", &log)
	}
	jobtest.Run(t, embedded.Options{RestorePath: edited}, s.job(build))
	wantRows(t, out.Values(), s.orders)
}

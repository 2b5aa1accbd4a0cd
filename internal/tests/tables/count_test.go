//go:build long

package tables

import (
	"maps"
	"path/filepath"
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/tabletest"
	"github.com/weirstream/weir/savepoint"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// wantCounts compares the metric of the rows of each call with the model.
func wantCounts(t *testing.T, registry *prometheus.Registry, d tabletest.Database) {
	t.Helper()
	families, err := registry.Gather()
	expect.NoError(t, err)
	got := map[string]int{}
	for _, f := range families {
		for _, m := range f.Metric {
			for _, l := range m.Label {
				if f.GetName() == "weir_table_rows" && l.GetName() == "operator" {
					got[l.GetValue()] = int(m.Gauge.GetValue())
				}
			}
		}
	}
	want := map[string]int{"orders": len(d.Orders)}
	for name, result := range d.Results() {
		want[name], want[name+"-view"] = len(result), len(result)
	}
	want["per_customer"], want["parts"] = len(tabletest.GroupRows(d.Orders, tabletest.Inner)), len(tabletest.SplitRows(d.Orders))
	if !maps.Equal(got, want) {
		t.Errorf("the numbers of rows are %v, want %v", got, want)
	}
}

func TestEachCallCountsItsRowsAcrossRestores(t *testing.T) {
	t.Parallel()
	for _, stored := range []bool{true, false} {
		h := tabletest.NewHistory(1)
		first := jobtest.NewGate()
		second := jobtest.NewGate()
		script := slices.Concat(heldAfter(first, h.Changes(h.Orders, 300, 60, 9)...), heldAfter(second, h.Changes(h.Orders, 30, 80, 9)...))
		build := func(j *stream.Job) {
			orders := tabletest.Latest(jobtest.Script(j, "in", script...), "orders")
			for name, result := range tabletest.Queries(orders, orders) {
				table.Serve(result, name+"-view", nil)
			}
		}
		path := jobtest.StopAtGate(t, local.Options{Parallelism: 2, MaxParallelism: 4}, first, build)
		if !stored {
			path = withoutCounts(t, path)
		}
		first.Open()
		registry := prometheus.NewRegistry()
		runToGate(t, local.Options{Parallelism: 3, RestorePath: path, Registerer: registry}, second, build, func(*local.Job) {
			wantCounts(t, registry, tabletest.Database{Orders: h.Orders, Customers: h.Orders})
		})
	}
}

// withoutCounts returns a copy of a savepoint in which a table of each kind lacks its number of rows.
func withoutCounts(t *testing.T, path string) string {
	t.Helper()
	from, err := savepoint.Open(t.Context(), path)
	expect.NoError(t, err)
	w, edited := savepoint.From(from), filepath.Join(t.TempDir(), "edited")
	for _, id := range []string{"orders", "on", "left_on", "left_on-references", "left", "revenue", "on-view", "outer", "parts"} {
		expect.NoError(t, w.DropState(id, "count"))
	}
	expect.NoError(t, w.Write(t.Context(), edited))
	return edited
}

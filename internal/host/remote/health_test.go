//go:build long

package remote_test

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// awaitReport waits until the master publishes a report that satisfies the condition.
func (e *execution) awaitReport(what string, condition func(rest.Report) bool) (r rest.Report) {
	e.Helper()
	var last string
	e.await(what, func() bool {
		text, _ := e.MasterGauge("job", "summary").(string)
		if text == last {
			return false
		}
		s, err := observe.DecodeSummary(text)
		e.must(err)
		last, r = text, s.Report
		return condition(r)
	})
	return r
}

func TestMasterDiagnosesItsWorkers(t *testing.T) {
	f, in := newFixture(t), newFeed(1000).release(500)
	f.countAndSum(in)
	e := f.start()
	e.awaitRows(counts, 500)
	var retries []*health.Retry
	in.change(func() {
		for _, r := range in.readers {
			r.SetGauge("pendingRecords", "", 7)
			retry := health.NewRetry(r.Context(), "fetching")
			retry.Failed("db:1", errors.New("refused"))
			retries = append(retries, retry)
		}
	})
	retrying := func(x rest.Finding) bool { return x.Rule == "retrying" }
	r := e.awaitReport("the retries", func(r rest.Report) bool {
		return retrying(r.Health) && r.Totals.RecordsIn == 500 && r.Totals.Pending != nil && *r.Totals.Pending == 14
	})
	if !strings.HasPrefix(r.Health.Summary, "Blocked: fetching at db:1 in `in` has been failing for ") || slices.ContainsFunc(r.Findings, retrying) {
		t.Errorf("health %+v, findings %+v", r.Health, r.Findings)
	}
	e.await("the gauges", func() bool {
		return e.MasterGauge("job", "health_level") == int64(3) && e.MasterGauge("job", "pendingRecords") == int64(14) && e.MasterGauge("", "numRecordsIn") == int64(500)
	})
	for _, retry := range retries {
		retry.Succeeded()
	}
	in.release(600)
	e.awaitReport("the recovery", func(r rest.Report) bool {
		return !retrying(r.Health) && r.Edges[0].Rate > 0 && r.Totals.MemoryBytes > 0 && r.LastCheckpoint != nil
	})
}

func TestMasterSumsTheRowsOfATable(t *testing.T) {
	f, in := newFixture(t), newFeed(1000).release(500)
	f.build(func(j *stream.Job) stream.Stream[record] {
		s := read(j, "in", in)
		table.To(table.Latest(stream.KeyBy(s, record.key), "latest"), "copy", connector.Discard[table.Upsert[int64, record]]())
		return s
	})
	e := f.start()
	e.awaitReport("the rows", func(r rest.Report) bool {
		return slices.ContainsFunc(r.Calls, func(c rest.CallReport) bool { return c.ID == "latest" && c.Rows != nil && *c.Rows == keys })
	})
	e.await("the gauge", func() bool { return e.MasterGauge("latest", "table_rows") == int64(keys) })
}

// measuring sets a gauge with the name of one of the engine, and observes -1 and 3 in each subtask.
type measuring struct{}

func (measuring) Open(r *stream.Runtime) error {
	r.Gauge("late")(float64(r.Subtask()) + 0.5)
	r.Gauge("")(1)
	observe := r.Histogram("size", -0.5, 2)
	observe(-1)
	observe(3)
	return nil
}

func (measuring) Process(*stream.Ctx[int64, record], record) error { return nil }

func TestMetricsOfFunctionsReachTheHostAndTheMaster(t *testing.T) {
	f, in := newFixture(t), newFeed(1000).release(10)
	f.build(func(j *stream.Job) stream.Stream[record] {
		return stream.Process(stream.KeyBy(read(j, "in", in), record.key), "op", func(*state.Registry) measuring { return measuring{} }, stream.Parallelism(16))
	})
	e := f.start()
	want := &rest.FunctionMetrics{
		Gauges:     []rest.GaugeReport{{Name: "late", Sum: 128, Min: 0.5, Max: 15.5}},
		Histograms: []rest.HistogramReport{{Name: "size", Count: 32, Sum: 32, Buckets: []rest.Bucket{{Bound: -0.5, Count: 16}, {Bound: 2, Count: 16}}}},
		Refused:    16,
	}
	e.awaitReport("the metrics of all subtasks", func(r rest.Report) bool {
		return slices.ContainsFunc(r.Operators, func(o rest.OperatorReport) bool { return o.ID == "op" && reflect.DeepEqual(o.Metrics, want) })
	})
	for name, value := range map[string]any{
		"late": int64(0), "gauge_late": 3.5, "histogram_size_count": 2.0, "histogram_size_sum": 2.0, "histogram_size_le_minus0_5": 1.0, "histogram_size_le_2": 1.0,
	} {
		e.await("the gauge "+name, func() bool { return e.Gauge(3, "op", name) == value })
	}
}

//go:build long

package local_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
	"github.com/weirstream/weir/window"
)

// gatherJob returns the job's series by NAME/VALUE/..., with the values of all labels except job and
// weir_job. It checks that these two labels agree.
func gatherJob(t *testing.T, g prometheus.Gatherer) map[string]float64 {
	t.Helper()
	families, err := g.Gather()
	if err != nil {
		t.Fatal(err)
	}
	series := map[string]float64{}
	for _, f := range families {
		if !strings.HasPrefix(f.GetName(), "weir_") {
			continue
		}
		for _, m := range f.GetMetric() {
			key, job := f.GetName(), map[string]string{}
			for _, l := range m.GetLabel() {
				if l.GetName() == "job" || l.GetName() == "weir_job" {
					job[l.GetName()] = l.GetValue()
				} else {
					key += "/" + l.GetValue()
				}
			}
			if job["job"] == "" || job["job"] != job["weir_job"] {
				t.Errorf("%s has the labels %v", key, job)
			}
			series[key] = m.GetGauge().GetValue() + m.GetCounter().GetValue()
		}
	}
	return series
}

func wantSeries(t *testing.T, got, want map[string]float64, absent ...string) {
	t.Helper()
	for key, value := range want {
		if v, ok := got[key]; !ok || v != value {
			t.Errorf("%s is %v (present: %v), want %v", key, v, ok, value)
		}
	}
	for _, key := range absent {
		if v, ok := got[key]; ok {
			t.Errorf("%s is %v, want no series", key, v)
		}
	}
}

func TestMetricsOfTheDiagnosis(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// The registry also has other collectors, one of them with a label named job.
		registry := prometheus.NewPedanticRegistry()
		registry.MustRegister(collectors.NewBuildInfoCollector(),
			prometheus.NewGauge(prometheus.GaugeOpts{Name: "app_queue", Help: "Queue.", ConstLabels: prometheus.Labels{"job": "other"}}))
		in := streamtest.NewSource[int](t)
		o := local.Options{Parallelism: 1, Registerer: registry, Checkpoint: checkpoint.Options{Dir: checkpoint.Memory, Interval: time.Hour}}
		job := jobtest.Job(t, o, func(j *stream.Job) {
			slow := stream.Map(in.Stream(j, "in"), func(n int) int { <-time.After(time.Duration(n) * time.Second); return n })
			keyed := stream.KeyBy(slow, func(n int) int { return n })
			counts := stream.Aggregate(keyed, "count", window.Tumbling(time.Hour), agg.Count[int](), func(_ int, _ window.Span, n int64) int64 { return n })
			stream.To(counts, "out", collect.New[int64]())
		})
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		began := float64(time.Now().Unix())
		go func() { ended <- job.Run(ctx) }()

		<-time.After(10 * time.Second)
		wantSeries(t, gatherJob(t, registry), map[string]float64{
			"weir_job_state/running": 1, "weir_job_state/starting": 0, "weir_job_state_change_timestamp_seconds": began,
			"weir_health/ok/healthy": 1, "weir_checkpoint_interval_seconds": 3600, "weir_busiest_subtask_ratio/in": 0,
		}, "weir_checkpoint_last_timestamp_seconds", "weir_operator_state_bytes/count", "weir_pending_records", "weir_watermark_lag_seconds")

		in.PushAt(time.Now(), 15)
		<-time.After(10 * time.Second)
		wantSeries(t, gatherJob(t, registry), map[string]float64{
			"weir_health/warning/bottleneck": 1, "weir_busiest_subtask_ratio/in": 1, "weir_busiest_subtask_ratio/count": 0,
		}, "weir_health/ok/healthy")

		<-time.After(10 * time.Second)
		if _, err := job.Checkpoint(ctx); err != nil {
			t.Error(err)
		}
		synctest.Wait()
		got := gatherJob(t, registry)
		wantSeries(t, got, map[string]float64{
			"weir_checkpoint_last_timestamp_seconds": began + 30, "weir_job_records_total/in": 1, "weir_job_records_total/out": 0,
		})
		if got["weir_operator_state_bytes/count"] <= 0 {
			t.Errorf("the window has no state: %v", got)
		}

		cancel()
		<-ended
		wantSeries(t, gatherJob(t, registry), map[string]float64{"weir_job_state/running": 0, "weir_job_state/canceled": 1}, "weir_busiest_subtask_ratio/in")
	})
}

func TestMetricsOfTables(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		registry, in := prometheus.NewPedanticRegistry(), streamtest.NewSource[int](t)
		job := jobtest.Job(t, local.Options{Parallelism: 2, Registerer: registry}, func(j *stream.Job) {
			numbers := table.Latest(stream.KeyBy(in.Stream(j, "in"), func(n int) int { return n }), "numbers")
			table.Serve(table.GroupBy(numbers, "digits", func(n int) int { return n % 10 }, agg.Count[int]()), "view", nil)
		})
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- job.Run(ctx) }()
		for n := range 25 {
			in.PushAt(time.Now(), n)
		}
		<-time.After(10 * time.Second)
		wantSeries(t, gatherJob(t, registry), map[string]float64{"weir_table_rows/numbers": 25, "weir_table_rows/digits": 10},
			"weir_table_rows/in", "weir_table_rows/digits-groups")
		cancel()
		<-ended
	})
}

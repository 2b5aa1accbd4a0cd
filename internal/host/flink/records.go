package flink

import (
	"context"
	"net/url"
	"strings"

	"github.com/weirstream/weir/internal/engine/graph"
)

// Records holds record counts, summed over all attempts. They are lower bounds, because Flink
// samples metrics (every 10 seconds by default) and discards them when a task ends.
type Records struct{ In, Out, Late int64 }

// recordCounter sums the gauges of a job's operators.
type recordCounter struct {
	plan   *graph.Plan
	totals Records
	// gauges is indexed by vertex id and metric name.
	gauges map[[2]string]*runningTotal
}

// runningTotal follows a counter that starts from zero again after a restart.
type runningTotal struct{ last int64 }

// advance returns the increase since the previous value.
func (t *runningTotal) advance(value int64) int64 {
	increase := value - t.last
	if increase < 0 {
		increase = value
	}
	t.last = value
	return increase
}

// target returns the total to which a metric contributes, or nil.
func (r *recordCounter) target(metric string) *int64 {
	// Flink replaces these characters within the parts of a name, and joins the parts with dots.
	flatten := strings.NewReplacer(" ", "_", ".", "_", ":", "_", ",", "_").Replace
	if metric = flatten(metric); !strings.Contains(metric, "_weir_") {
		return nil
	}
	for _, s := range r.plan.Stages {
		for _, n := range s.Nodes {
			prefix := "_weir_" + flatten(n.ID)
			switch out := strings.HasSuffix(metric, prefix+"_records_out"); {
			case out && n.Role == graph.Source:
				return &r.totals.In
			case out && n.WritesResults():
				return &r.totals.Out
			case strings.HasSuffix(metric, prefix+"_late"):
				return &r.totals.Late
			}
		}
	}
	return nil
}

// sample adds the current values of one vertex to the totals.
func (r *recordCounter) sample(ctx context.Context, c Client, job, vertex string) error {
	path := jobPath(job) + "/vertices/" + url.PathEscape(vertex) + "/subtasks/metrics"
	var metrics []struct {
		ID  string  `json:"id"`
		Sum float64 `json:"sum"`
	}
	if err := c.get(ctx, path, &metrics); err != nil {
		return err
	}
	var names []string
	for _, m := range metrics {
		if r.target(m.ID) != nil {
			names = append(names, url.QueryEscape(m.ID))
		}
	}
	for len(names) > 0 {
		// Flink accepts request lines of at most 4,096 bytes.
		n := min(len(names), 12)
		metrics = nil
		if err := c.get(ctx, path+"?agg=sum&get="+strings.Join(names[:n], ","), &metrics); err != nil {
			return err
		}
		names = names[n:]
		for _, m := range metrics {
			key := [2]string{vertex, m.ID}
			if r.gauges[key] == nil {
				r.gauges[key] = new(runningTotal)
			}
			if total := r.target(m.ID); total != nil {
				*total += r.gauges[key].advance(int64(m.Sum))
			}
		}
	}
	return nil
}

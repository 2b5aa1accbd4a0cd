package streamtest

import "github.com/weirstream/weir/internal/engine/stage"

// Late returns the number of records that arrived too late for their windows since the harness
// started or was last restored.
func (h *Harness[In, Out]) Late() int64 {
	h.core.t.Helper()
	return h.core.sum(func(m *stage.Metrics) int64 { return m.Late.Load() })
}

// Counter returns the value of a named counter, summed over all operators and subtasks, since the
// harness started or was last restored. It returns 0 for an unknown name. It also reads the
// counters of the built-in operators, such as processingTimersDropped and duplicatesDropped.
func (h *Harness[In, Out]) Counter(name string) (sum int64) {
	h.core.t.Helper()
	return h.core.sum(func(m *stage.Metrics) int64 { return m.CounterValue(name) })
}

// Gauge returns the value of a gauge of [stream.Runtime.Gauge], summed over all operators and subtasks
// that have set it since the harness started or was last restored. It returns 0 if none has.
func (h *Harness[In, Out]) Gauge(name string) float64 {
	h.core.t.Helper()
	return h.core.gauge(name)
}

// Histogram returns the number and the sum of the values that a histogram of [stream.Runtime.Histogram]
// has observed in all operators and subtasks since the harness started or was last restored. For each
// bound of the histogram, atMost has the number of values that do not exceed that bound. All results are
// zero or empty for an unknown name.
func (h *Harness[In, Out]) Histogram(name string) (count int64, sum float64, atMost map[float64]int64) {
	h.core.t.Helper()
	return h.core.histogram(name)
}

// sum returns the sum of a value over all subtasks of all operators.
func (c *core) sum(of func(*stage.Metrics) int64) (sum int64) {
	c.t.Helper()
	for _, m := range c.metrics("Late or Counter") {
		sum += of(m)
	}
	return sum
}

func (c *core) gauge(name string) (sum float64) {
	c.t.Helper()
	for _, m := range c.metrics("Gauge") {
		sum += m.Function.Values().Gauges[name]
	}
	return sum
}

func (c *core) histogram(name string) (count int64, sum float64, atMost map[float64]int64) {
	c.t.Helper()
	d := stage.MergeHistograms(c.metrics("Histogram"))[name]
	atMost = map[float64]int64{}
	for i, bound := range d.Bounds {
		atMost[bound] = d.AtMost[i]
	}
	return d.Count, d.Sum, atMost
}

// metrics returns the metrics of all subtasks of all operators. step names the caller in failures.
func (c *core) metrics(step string) (all []*stage.Metrics) {
	c.t.Helper()
	c.ensureRunning(step)
	for _, n := range c.graph.Nodes {
		for _, s := range c.run.Subtasks(n.ID) {
			all = append(all, s.Context.Metrics)
		}
	}
	return all
}

package stage

import (
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"unicode/utf8"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/health"
)

// The limits of a function's metrics in one subtask. A name that contains a key would otherwise add series
// without end. At the limits a subtask has 100 + 20 × (50 + 2) = 1,140 values, which fit the 2,000 that the
// shim publishes on Flink.
const (
	maxGauges     = 100
	maxHistograms = 20
	maxBounds     = 50
	// maxMetricName is in bytes. Each value on Flink repeats the name.
	maxMetricName = 200
)

// RefusedMetricsCounter counts the calls of Context.Gauge and Context.Histogram that have been refused.
const RefusedMetricsCounter = "metricsRefused"

// invalidMetricName is the cause for which a name is refused.
const invalidMetricName = "a name has 1 to 200 bytes; choose another name"

// defaultBounds returns three bounds for each power of ten from 0.001 to 1,000,000, which suits seconds,
// milliseconds and sizes.
func defaultBounds() []float64 {
	return []float64{
		0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 50, 100, 200, 500,
		1e3, 2e3, 5e3, 1e4, 2e4, 5e4, 1e5, 2e5, 5e5, 1e6,
	}
}

// Gauge implements stream.Runtime.Gauge.
func (c *Context) Gauge(name string) func(float64) {
	name, valid := metricName(name)
	if !valid {
		return c.refuseMetric(name, invalidMetricName)
	}
	g := c.Metrics.Function.gauge(name)
	if g == nil {
		return c.refuseMetric(name, fmt.Sprintf("the subtask has reached the limit of %d gauges; use fixed names that contain no key or other data", maxGauges))
	}
	return c.onlyFinite(name, g.set)
}

// Histogram implements stream.Runtime.Histogram.
func (c *Context) Histogram(name string, bounds []float64) func(float64) {
	name, valid := metricName(name)
	if !valid {
		return c.refuseMetric(name, invalidMetricName)
	}
	bounds = normalizeBounds(bounds)
	if len(bounds) > maxBounds {
		return c.refuseMetric(name, fmt.Sprintf("a histogram has at most %d bounds; pass fewer", maxBounds))
	}
	h := c.Metrics.Function.histogram(name, bounds)
	if h == nil {
		return c.refuseMetric(name, fmt.Sprintf("the subtask has reached the limit of %d histograms; use fixed names that contain no key or other data", maxHistograms))
	}
	if !slices.Equal(h.bounds, bounds) {
		return c.refuseMetric(name, "a histogram with this name has other bounds; use the same bounds or another name")
	}
	return c.onlyFinite(name, h.observe)
}

// metricName escapes a name that is not UTF-8, which JSON and Prometheus cannot carry.
func metricName(name string) (escaped string, valid bool) {
	if !utf8.ValidString(name) {
		name = printable.Line(name)
	}
	return name, name != "" && len(name) <= maxMetricName
}

// normalizeBounds returns the distinct finite bounds in ascending order, or the default bounds.
func normalizeBounds(bounds []float64) []float64 {
	if len(bounds) == 0 {
		return defaultBounds()
	}
	sorted := slices.Compact(slices.Sorted(slices.Values(bounds)))
	return slices.DeleteFunc(sorted, func(bound float64) bool { return !isFinite(bound) })
}

func isFinite(v float64) bool { return math.Abs(v) <= math.MaxFloat64 }

// refuseMetric counts and logs a refusal, and returns a function that does nothing. A mistake in a metric
// does not fail the job.
func (c *Context) refuseMetric(name, cause string) func(float64) {
	c.Metrics.Counter(RefusedMetricsCounter).Add(1)
	if health.FirstTime(c.Context, cause) {
		c.Logger.Warn("a gauge or histogram of a function is not recorded", "first", printable.Excerpt(name), "cause", cause)
	}
	return func(float64) {}
}

// onlyFinite returns a function that passes finite values to record, and warns of the first other value.
func (c *Context) onlyFinite(name string, record func(float64)) func(float64) {
	const message = "a gauge or histogram of a function ignores values that are NaN or infinite; check for a division by zero"
	var warned atomic.Bool
	return func(v float64) {
		if isFinite(v) {
			record(v)
		} else if !warned.Swap(true) && health.FirstTime(c.Context, message) {
			c.Logger.Warn(message, "first", printable.Excerpt(name))
		}
	}
}

package remote

import (
	"context"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/host/remote/frame"
)

// metricsInterval is the period of metrics and of the warnings about retries and dropped records.
const metricsInterval = time.Second

// gauges builds the body of a Metrics frame.
type gauges frame.Body

// hostMetric is the operator of the metrics that replace those of the host's own task.
const hostMetric = ""

func (g *gauges) add(operator, name string, value int64) {
	*g = gauges(frame.Body(*g).Text(operator).Text(name).Int(frame.IntGauge).Int(value))
}

func (g *gauges) addText(operator, name, value string) {
	*g = gauges(frame.Body(*g).Text(operator).Text(name).Int(frame.TextGauge).Text(value))
}

func (g *gauges) addFloat(operator, name string, value float64) {
	*g = gauges(frame.Body(*g).Text(operator).Text(name).Int(frame.FloatGauge).Int(int64(math.Float64bits(value))))
}

// addOperator adds all metrics of an operator in one subtask.
func (g *gauges) addOperator(operator string, m *stage.Metrics) {
	g.add(operator, "records_in", m.RecordsIn.Load())
	g.add(operator, "records_out", m.RecordsOut.Load())
	g.add(operator, "late", m.Late.Load())
	if wm := m.Watermark.Load(); wm != math.MinInt64 {
		g.add(operator, "watermark", wm)
	}
	g.addCustom(operator, m)
	g.addFunction(operator, m.Function.Values())
}

// addFunction adds the gauges and histograms of a function. The prefixes keep a name such as "late" apart
// from the engine's gauge, and "pendingRecords" out of the backlog that Flink's autoscaler adds up.
func (g *gauges) addFunction(operator string, v stage.FunctionValues) {
	for name, value := range v.Gauges {
		g.addFloat(operator, "gauge_"+name, value)
	}
	for name, d := range v.Histograms {
		prefix := "histogram_" + name
		g.addFloat(operator, prefix+"_count", float64(d.Count))
		g.addFloat(operator, prefix+"_sum", d.Sum)
		for i, bound := range d.Bounds {
			g.addFloat(operator, prefix+"_le_"+boundInName(bound), float64(d.AtMost[i]))
		}
	}
}

// boundInName formats -0.5 as "minus0_5". A dot separates the parts of a name in Flink, and its
// reporters do not keep a minus sign.
func boundInName(bound float64) string {
	return strings.NewReplacer("-", "minus", ".", "_").Replace(strconv.FormatFloat(bound, 'f', -1, 64))
}

// addCustom adds the counters of functions and connectors, and the gauges of connectors.
func (g *gauges) addCustom(operator string, m *stage.Metrics) {
	m.Each(func(name string, value int64) { g.add(operator, name, value) })
	for id, value := range m.Gauges() {
		name := id.Name
		if id.Split != "" {
			name += "_" + id.Split
		}
		g.add(operator, name, value)
	}
}

// watchHealth logs the monitor's warnings until ctx ends.
func watchHealth(ctx context.Context, monitor *health.Monitor) {
	defer monitor.Flush()
	for backoff.Sleep(ctx, metricsInterval) {
		monitor.Check()
	}
}

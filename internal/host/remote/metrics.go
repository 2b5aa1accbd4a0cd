package remote

import (
	"context"
	"math"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/base/health"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/host/remote/frame"
)

// metricsInterval is the period of metrics and of the warnings about retries and dropped records.
const metricsInterval = time.Second

// gauges builds the body of a Metrics frame.
type gauges frame.Body

// hostMetric is the operator of the metrics that replace those of the host's own task.
const hostMetric = ""

func (g *gauges) add(operator, name string, value int64) {
	*g = gauges(frame.Body(*g).Text(operator).Text(name).Bool(false).Int(value))
}

func (g *gauges) addText(operator, name, value string) {
	*g = gauges(frame.Body(*g).Text(operator).Text(name).Bool(true).Text(value))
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
}

// addCustom adds the counters and gauges of functions and connectors.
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

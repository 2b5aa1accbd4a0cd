package local

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirstream/weir/internal/engine/stage"
)

// collectFunctions exports the gauges and histograms of the functions of the running attempt. A gauge has
// a series for each subtask, because only the user knows whether its sum or its maximum has a meaning.
func (m *metrics) collectFunctions(ch chan<- prometheus.Metric, gauge gaugeFunc) {
	for operator, subtasks := range m.job.observedState().Metrics {
		for subtask, of := range subtasks {
			for name, value := range of.Function.Values().Gauges {
				gauge(m.functionGauges, value, operator, name, strconv.Itoa(subtask))
			}
		}
		for name, d := range stage.MergeHistograms(subtasks) {
			buckets := map[float64]uint64{}
			for i, bound := range d.Bounds {
				buckets[bound] = uint64(d.AtMost[i])
			}
			ch <- prometheus.MustNewConstHistogram(m.functionHistograms, uint64(d.Count), d.Sum, buckets, labelValue(operator), name)
		}
	}
}

package observe

import (
	"maps"
	"slices"

	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/stage"
)

// functionMetrics combines the gauges and histograms of an operator's subtasks. It returns nil if the
// operator's function has asked for none.
func functionMetrics(subtasks []*stage.Metrics) *rest.FunctionMetrics {
	doc := rest.FunctionMetrics{Gauges: gaugeReports(subtasks), Histograms: histogramReports(subtasks)}
	for _, m := range subtasks {
		doc.Refused += m.CounterValue(stage.RefusedMetricsCounter)
	}
	if len(doc.Gauges) == 0 && len(doc.Histograms) == 0 && doc.Refused == 0 {
		return nil
	}
	return &doc
}

func gaugeReports(subtasks []*stage.Metrics) []rest.GaugeReport {
	values := map[string][]float64{}
	for _, m := range subtasks {
		for name, value := range m.Function.Values().Gauges {
			values[name] = append(values[name], value)
		}
	}
	docs := []rest.GaugeReport{}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		doc := rest.GaugeReport{Name: name, Min: slices.Min(values[name]), Max: slices.Max(values[name])}
		for _, value := range values[name] {
			doc.Sum = stage.FiniteSum(doc.Sum, value)
		}
		docs = append(docs, doc)
	}
	return docs
}

func histogramReports(subtasks []*stage.Metrics) []rest.HistogramReport {
	merged := stage.MergeHistograms(subtasks)
	docs := []rest.HistogramReport{}
	for _, name := range slices.Sorted(maps.Keys(merged)) {
		d := merged[name]
		doc := rest.HistogramReport{Name: name, Count: d.Count, Sum: d.Sum, Buckets: []rest.Bucket{}}
		for i, bound := range d.Bounds {
			doc.Buckets = append(doc.Buckets, rest.Bucket{Bound: bound, Count: d.AtMost[i]})
		}
		docs = append(docs, doc)
	}
	return docs
}

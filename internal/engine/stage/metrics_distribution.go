package stage

import (
	"math"
	"slices"
)

// Distribution is the value of a function's histogram. Its slices are not changed after it is made.
type Distribution struct {
	Count int64
	Sum   float64
	// Bounds ascend. AtMost[i] counts the values that do not exceed Bounds[i].
	Bounds []float64
	AtMost []int64
}

// Merge returns the distribution of the values of both. If their bounds differ, it keeps the common
// bounds, because only their counts are known: the bounds 1, 2, 5 and 2, 5, 10 give 2, 5.
func (d Distribution) Merge(o Distribution) Distribution {
	merged := Distribution{Count: d.Count + o.Count, Sum: FiniteSum(d.Sum, o.Sum)}
	for i, bound := range d.Bounds {
		if k, found := slices.BinarySearch(o.Bounds, bound); found {
			merged.Bounds = append(merged.Bounds, bound)
			merged.AtMost = append(merged.AtMost, d.AtMost[i]+o.AtMost[k])
		}
	}
	return merged
}

// MergeHistograms returns the histograms of the functions of several subtasks, merged by name.
func MergeHistograms(subtasks []*Metrics) map[string]Distribution {
	all := map[string]Distribution{}
	for _, m := range subtasks {
		for name, d := range m.Function.Values().Histograms {
			if earlier, ok := all[name]; ok {
				d = earlier.Merge(d)
			}
			all[name] = d
		}
	}
	return all
}

// FiniteSum returns a+b, or the nearest finite number if that overflows, because JSON has no infinity.
func FiniteSum(a, b float64) float64 { return min(max(a+b, -math.MaxFloat64), math.MaxFloat64) }

package stage

import (
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
)

// FunctionMetrics holds the gauges and histograms of a user's function in one subtask. They are apart
// from the gauges of connectors and of the engine, so that no name has a special meaning. All methods
// are safe for concurrent use.
type FunctionMetrics struct {
	mu         sync.Mutex
	gauges     map[string]*functionGauge
	histograms map[string]*functionHistogram
}

// FunctionValues is a copy of FunctionMetrics, by name. All its numbers are finite, as JSON requires.
type FunctionValues struct {
	// Gauges lacks the gauges that have not been set.
	Gauges     map[string]float64      `json:",omitempty"`
	Histograms map[string]Distribution `json:",omitempty"`
}

// Values returns the current values. The result is zero for a function without metrics.
func (f *FunctionMetrics) Values() FunctionValues {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.gauges) == 0 && len(f.histograms) == 0 {
		return FunctionValues{}
	}
	v := FunctionValues{Gauges: map[string]float64{}, Histograms: map[string]Distribution{}}
	for name, g := range f.gauges {
		if value := math.Float64frombits(g.bits.Load()); !math.IsNaN(value) {
			v.Gauges[name] = value
		}
	}
	for name, h := range f.histograms {
		v.Histograms[name] = h.distribution()
	}
	return v
}

// SetValues is the inverse of Values, for metrics that another process has reported.
func (f *FunctionMetrics) SetValues(v FunctionValues) {
	for name, value := range v.Gauges {
		if g := f.gauge(name); g != nil {
			g.set(value)
		}
	}
	for name, d := range v.Histograms {
		if h := f.histogram(name, d.Bounds); h != nil {
			h.setDistribution(d)
		}
	}
}

// continueIn lets the histograms continue in the metrics of the task that replaces this one.
func (f *FunctionMetrics) continueIn(next *FunctionMetrics) {
	f.mu.Lock()
	defer f.mu.Unlock()
	next.histograms = maps.Clone(f.histograms)
}

// gauge returns the named gauge, which it creates on first use. It returns nil at the limit.
func (f *FunctionMetrics) gauge(name string) *functionGauge {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.gauges == nil {
		f.gauges = map[string]*functionGauge{}
	}
	if f.gauges[name] == nil && len(f.gauges) < maxGauges {
		f.gauges[name] = &functionGauge{}
		f.gauges[name].set(math.NaN())
	}
	return f.gauges[name]
}

// histogram returns the named histogram, which it creates on first use. It returns nil at the limit.
func (f *FunctionMetrics) histogram(name string, bounds []float64) *functionHistogram {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.histograms == nil {
		f.histograms = map[string]*functionHistogram{}
	}
	if f.histograms[name] == nil && len(f.histograms) < maxHistograms {
		f.histograms[name] = &functionHistogram{bounds: bounds}
	}
	return f.histograms[name]
}

// functionGauge holds the bits of a float64, which is NaN until the function sets it.
type functionGauge struct {
	bits atomic.Uint64
	_    Padding
}

func (g *functionGauge) set(v float64) { g.bits.Store(math.Float64bits(v)) }

// functionHistogram has a size that does not depend on its bounds, so that the padding covers the counts.
type functionHistogram struct {
	_      Padding
	bounds []float64
	// sum holds the bits of a float64.
	sum atomic.Uint64
	// counts[i] counts the values in (bounds[i-1], bounds[i]], and counts[len(bounds)] those above all bounds.
	counts [maxBounds + 1]atomic.Int64
	_      Padding
}

func (h *functionHistogram) observe(v float64) {
	bucket, _ := slices.BinarySearch(h.bounds, v)
	h.counts[bucket].Add(1)
	for {
		old := h.sum.Load()
		if h.sum.CompareAndSwap(old, math.Float64bits(math.Float64frombits(old)+v)) {
			return
		}
	}
}

// distribution derives the count from the buckets, so that both agree although the function keeps observing.
func (h *functionHistogram) distribution() Distribution {
	d := Distribution{Bounds: h.bounds, AtMost: make([]int64, len(h.bounds))}
	d.Sum = FiniteSum(0, math.Float64frombits(h.sum.Load()))
	for i := range h.bounds {
		d.Count += h.counts[i].Load()
		d.AtMost[i] = d.Count
	}
	d.Count += h.counts[len(h.bounds)].Load()
	return d
}

func (h *functionHistogram) setDistribution(d Distribution) {
	h.sum.Store(math.Float64bits(d.Sum))
	var below int64
	for i, n := range d.AtMost {
		h.counts[i].Store(n - below)
		below = n
	}
	h.counts[len(d.AtMost)].Store(d.Count - below)
}

package stage

import (
	"encoding/json"
	"log/slog"
	"math"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/weirstream/weir/internal/health"
)

// metricsContext returns the context of a function, and its log.
func metricsContext(t *testing.T) (*Context, *strings.Builder) {
	log := &strings.Builder{}
	logger := slog.New(slog.NewTextHandler(log, nil))
	return &Context{Context: health.NewContext(t.Context(), health.NewMonitor(logger)), Logger: logger, Metrics: &Metrics{}}, log
}

func wantFunctionValues(t *testing.T, m *Metrics, want string) {
	t.Helper()
	if got, err := json.Marshal(m.Function.Values()); err != nil || string(got) != want {
		t.Errorf("got  %s, %v\nwant %s", got, err, want)
	}
}

func TestFunctionMetricsAllocateNothing(t *testing.T) {
	c, _ := metricsContext(t)
	set, observe := c.Gauge("g"), c.Histogram("h", nil)
	value := 0.0001
	allocations := testing.AllocsPerRun(1, func() {
		for range 20 { // Each value is the first of its bucket.
			value *= 2
			set(value)
			observe(value)
			observe(math.NaN())
		}
	})
	if allocations != 0 {
		t.Errorf("%v allocations", allocations)
	}
}

func TestFunctionMetricsStayFinite(t *testing.T) {
	c, log := metricsContext(t)
	c.Gauge("unset")(math.NaN())
	set, observe := c.Gauge("caf\xe9"), c.Histogram("h", []float64{2, math.Inf(1), -1, 2, math.NaN()})
	for _, v := range []float64{-1, math.MaxFloat64, math.MaxFloat64, 2, 0.5, math.NaN(), math.Inf(-1)} {
		set(v)
		observe(v)
	}
	const want = `{"Gauges":{"caf\\xe9":0.5},"Histograms":{"h":{"Count":5,"Sum":1.7976931348623157e+308,"Bounds":[-1,2],"AtMost":[1,3]}}}`
	wantFunctionValues(t, c.Metrics, want)
	if strings.Count(log.String(), "NaN or infinite") != 1 {
		t.Errorf("log: %s", log)
	}
	var copied Metrics
	copied.Function.SetValues(c.Metrics.Function.Values())
	wantFunctionValues(t, &copied, want)
}

func TestFunctionMetricsAreBounded(t *testing.T) {
	c, log := metricsContext(t)
	c.Gauge("")(1)
	c.Histogram(strings.Repeat("n", maxMetricName+1), nil)(1)
	var bounds []float64
	for i := range maxBounds + 1 {
		bounds = append(bounds, float64(i))
	}
	c.Histogram("fine", bounds)(1)
	for i := range 300 {
		name := strconv.Itoa(i % 150)
		c.Gauge(name)(float64(i))
		c.Histogram(name, bounds[1:])(1000)
		c.Metrics.Counter(name).Add(1)
	}
	c.Histogram("0", nil)(1)
	v := c.Metrics.Function.Values()
	if len(v.Gauges) != maxGauges || len(v.Histograms) != maxHistograms || v.Gauges["0"] != 150 || v.Histograms["0"].Count != 2 {
		t.Errorf("%d gauges and %d histograms; the first are %v and %v", len(v.Gauges), len(v.Histograms), v.Gauges["0"], v.Histograms["0"])
	}
	if refused := c.Metrics.CounterValue(RefusedMetricsCounter); refused != 4+2*50+2*130 || c.Metrics.CounterValue("149") != 2 {
		t.Errorf("%d requests are refused, and the last counter is %d", refused, c.Metrics.CounterValue("149"))
	}
	for _, cause := range []string{"1 to 200 bytes", "at most 50 bounds", "limit of 100 gauges", "limit of 20 histograms", "has other bounds"} {
		if strings.Count(log.String(), cause) != 1 {
			t.Errorf("want one warning with %q in:\n%s", cause, log)
		}
	}
}

func TestHistogramOutlivesARegionAndGaugeDoesNot(t *testing.T) {
	c, _ := metricsContext(t)
	c.Gauge("g")(1)
	c.Histogram("h", []float64{1})(1)
	c.Metrics = c.Metrics.Successor()
	observe := c.Histogram("h", []float64{1})
	var callers sync.WaitGroup
	for range 4 {
		callers.Go(func() {
			for range 1000 {
				observe(2)
			}
		})
	}
	callers.Wait()
	wantFunctionValues(t, c.Metrics, `{"Histograms":{"h":{"Count":4001,"Sum":8001,"Bounds":[1],"AtMost":[1]}}}`)
}

func TestMergeKeepsTheCommonBounds(t *testing.T) {
	a := Distribution{Count: 4, Sum: 1, Bounds: []float64{1, 2, 5}, AtMost: []int64{1, 2, 3}}
	b := Distribution{Count: 40, Sum: 2, Bounds: []float64{2, 5, 10}, AtMost: []int64{10, 20, 30}}
	want := Distribution{Count: 44, Sum: 3, Bounds: []float64{2, 5}, AtMost: []int64{12, 23}}
	if got := a.Merge(b); !reflect.DeepEqual(got, want) || !reflect.DeepEqual(b.Merge(a), want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

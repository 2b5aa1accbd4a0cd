//go:build long

package local_test

import (
	"errors"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// measuredWords observes the length of each word, and then calls a function with its attempt.
type measuredWords struct {
	after   func(attempt int64, word string) error
	attempt int64
	observe func(float64)
}

func (f *measuredWords) Open(r *stream.Runtime) error {
	f.attempt = r.Attempt()
	f.observe = r.Histogram("length", 1, 2.5)
	r.Gauge("pendingRecords")(0.5)
	return nil
}

func (f *measuredWords) Process(_ *stream.Ctx[string, string], word string) error {
	f.observe(float64(len(word)))
	return f.after(f.attempt, word)
}

func TestPrometheusHasTheMetricsOfFunctionsSinceTheRestart(t *testing.T) {
	t.Parallel()
	registry, page := prometheus.NewRegistry(), httptest.NewRecorder()
	scrape := func(attempt int64, word string) error {
		switch {
		case word != "last":
		case attempt == 1:
			return errors.New("refused")
		default:
			promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(page, httptest.NewRequest("GET", "/metrics", nil))
		}
		return nil
	}
	o := local.Options{Parallelism: 1, Registerer: registry, Restart: checkpoint.FixedDelay{Attempts: 1, Delay: 1}, Failover: "full"}
	job := jobtest.Job(t, o, func(j *stream.Job) {
		keyed := stream.KeyBy(stream.FromSlice(j, "in", []string{"a", "bb", "last"}), func(string) string { return "" })
		out := stream.Process(keyed, "op", func(*state.Registry) *measuredWords { return &measuredWords{after: scrape} })
		stream.To(out, "out", connector.Discard[string]())
	})
	expect.NoError(t, job.Run(t.Context()))
	name := job.Status().Job
	text := strings.NewReplacer(`,weir_job="`+name+`"`, "", `job="`+name+`",`, "").Replace(page.Body.String())
	for _, want := range []string{`# TYPE weir_operator_observations histogram
weir_operator_observations_bucket{name="length",operator="op",le="1"} 1
weir_operator_observations_bucket{name="length",operator="op",le="2.5"} 2
weir_operator_observations_bucket{name="length",operator="op",le="+Inf"} 3
weir_operator_observations_sum{name="length",operator="op"} 7
weir_operator_observations_count{name="length",operator="op"} 3
`, `weir_operator_value{name="pendingRecords",operator="op",subtask="0"} 0.5`} {
		if !strings.Contains(text, want) {
			t.Errorf("want %s in:\n%s", want, text)
		}
	}
	if strings.Contains(text, "weir_pending_records") {
		t.Error("the gauge of a function counts as the backlog of the job")
	}
}

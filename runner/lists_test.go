package runner

// The tests in this file compare the flags, routes and metrics of a job with their golden lists.

import (
	"context"
	"io/fs"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/server"
	"github.com/weirstream/weir/internal/testutil/goldenlist"
	"github.com/weirstream/weir/runner/embedded"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
	"github.com/weirstream/weir/watermark"
)

func TestListedFlags(t *testing.T) {
	for _, line := range goldenlist.Lines(t, "flags.txt") {
		call, key, _ := strings.Cut(line, " -> ")
		words := strings.Fields(call)
		for command := range strings.SplitSeq(words[0], ",") {
			command = strings.ReplaceAll(command, ":", " ")
			h := newHarness(buildPipe, nil)
			if code := h.run(append(strings.Fields(command), "--help")); code != exitDone {
				t.Fatalf("command %s: %s", command, h.err.String())
			}
			if command == "version" { // It has its own flags and runs no job.
				if code := h.run(words); code != exitDone {
					t.Errorf("%s: %s", line, h.err.String())
				}
				continue
			}
			if sub, ok := strings.CutPrefix(command, "flink "); ok && command != flinkSubmit && command != flinkJar {
				if err := (&controlRequest{command: sub}).parse("job", words[1:], nil); err != nil {
					t.Errorf("%s: %s: %v", line, command, err)
				}
				continue
			}
			inv, err := newInvocation(command, nil)
			if err == nil {
				err = inv.parse(words[1:])
			}
			if err != nil {
				t.Errorf("%s: %s: %v", line, command, err)
			} else if key != "" && (len(inv.entries) != 1 || inv.entries[0].Key != key) {
				t.Errorf("%s: %s sets %v", line, command, inv.entries)
			}
		}
	}
}

func TestListedRoutes(t *testing.T) {
	mux := handler(func() counts { return counts{Phase: observe.Running} }, func() []embedded.Problem { return nil }, prometheus.NewRegistry())
	rest := server.New(server.Config{})
	defer rest.Close()
	rest.Register(mux)
	for _, line := range goldenlist.Lines(t, "routes.txt") {
		method, path, _ := strings.Cut(line, " ")
		// The pattern is compared because /jobs/{job} would also match /jobs/overview.
		if _, pattern := mux.Handler(httptest.NewRequest(method, path, nil)); pattern != line {
			t.Errorf("%s is served by the pattern %q", line, pattern)
		}
	}
}

// instrumentedSource sets a counter and a gauge, as the built-in connectors do.
type instrumentedSource struct{ *datagen.Sequence[int64] }

func (s instrumentedSource) NewReader(ctx connector.ReaderContext) (connector.Reader[int64, datagen.Split], error) {
	ctx.Count("counter", 1)
	ctx.SetGauge("pendingRecords", "split", 1)
	return s.Sequence.NewReader(ctx)
}

// instrumentedFunction has a gauge and a histogram.
type instrumentedFunction struct{}

func (instrumentedFunction) Open(r *stream.Runtime) error {
	r.Gauge("gauge")(1)
	r.Histogram("histogram")(1)
	return nil
}

func (instrumentedFunction) Process(*stream.Ctx[stream.NoKey, int64], int64) error { return nil }

func TestListedMetrics(t *testing.T) {
	registry := prometheus.NewRegistry()
	missing := goldenlist.Lines(t, "metrics.txt")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	// Some series exist only while the job runs, so a function of the job gathers them.
	gather := func(n int64) int64 {
		series := seriesOf(t, registry)
		missing = slices.DeleteFunc(missing, func(line string) bool {
			return slices.ContainsFunc(series, func(s []string) bool { return matches(s, strings.Fields(line)) })
		})
		if len(missing) == 0 {
			cancel()
		}
		return n
	}
	err := Run(ctx, "listed", func(j *stream.Job) {
		source := instrumentedSource{datagen.Source(-1, func(i int64) int64 { return i }, datagen.Rate(1000))}
		numbers := stream.From(j, "numbers", source, watermark.Monotonous(time.UnixMilli))
		table.Serve(table.Latest(stream.KeyBy(numbers, func(n int64) int64 { return n % 2 }), "rows"), "view", nil)
		measured := stream.ProcessUnkeyed(numbers, "measure", func(*state.Registry) instrumentedFunction { return instrumentedFunction{} })
		stream.To(measured, "measured", connector.Discard[int64]())
		stream.To(stream.Map(numbers, gather), "nowhere", connector.Discard[int64]())
	}, WithRegisterer(registry), WithParallelism(1),
		WithOption("execution.checkpointing.dir", "memory:"), WithOption("execution.checkpointing.interval", "10 ms"))
	if len(missing) > 0 {
		t.Errorf("the job ended with %v and never exported:\n%s", err, strings.Join(missing, "\n"))
	}
}

// seriesOf returns each series as its name, its type and its LABEL=VALUE pairs.
func seriesOf(t *testing.T, g prometheus.Gatherer) (series [][]string) {
	families, err := g.Gather()
	if err != nil {
		t.Error(err)
	}
	for _, family := range families {
		for _, metric := range family.GetMetric() {
			words := []string{family.GetName(), family.GetType().String()}
			for _, label := range metric.GetLabel() {
				words = append(words, label.GetName()+"="+label.GetValue())
			}
			series = append(series, words)
		}
	}
	return series
}

// matches reports whether a series has the form of a line, whose labels may omit the value. A
// line may also omit the label weir_job, which every series has.
func matches(series, line []string) bool {
	if !slices.Contains(line, "weir_job") {
		series = slices.DeleteFunc(slices.Clone(series), func(word string) bool { return strings.HasPrefix(word, "weir_job=") })
	}
	return slices.EqualFunc(series, line, func(got, want string) bool { return got == want || strings.HasPrefix(got, want+"=") })
}

// The tests of each connector and operator check when its counters change. This test
// catches a rename that updates those tests too.
func TestListedMetricNames(t *testing.T) {
	var source strings.Builder
	for _, root := range []string{"../connector", "../stream", "../internal"} {
		err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := os.ReadFile(path)
			source.Write(text)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range goldenlist.Lines(t, "metric-names.txt") {
		if !strings.Contains(source.String(), strconv.Quote(name)) {
			t.Errorf("no connector or operator reports %q", name)
		}
	}
}

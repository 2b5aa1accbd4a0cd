// Package deploy tests the alert rules and the Grafana dashboard with a real Prometheus, and reads the settings of the
// other files of this directory. scripts/check-deploy.sh and scripts/check-image.sh run those files.
package deploy

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// backloggedSource reports the gauges of the Kafka source and of the PostgreSQL source.
type backloggedSource struct{ *datagen.Sequence[int64] }

func (s backloggedSource) NewReader(ctx connector.ReaderContext) (connector.Reader[int64, datagen.Split], error) {
	ctx.SetGauge("pendingRecords", "0", 5)
	ctx.SetGauge("retainedWALBytes", "", 1<<20)
	ctx.SetGauge("retainedWALLimitBytes", "", 1<<30)
	return s.Sequence.NewReader(ctx)
}

// lateJob counts timestamps, half of which are a minute late. It also sends them to a service that is down.
func lateJob(j *stream.Job) {
	source := datagen.Source(-1, func(i int64) int64 { return time.Now().UnixMilli() - i%2*60_000 }, datagen.Rate(200))
	times := stream.From(j, "times", backloggedSource{source}, watermark.Monotonous(time.UnixMilli))
	keyed := stream.KeyBy(times, func(int64) int { return 0 })
	counts := stream.Aggregate(keyed, "count", window.Tumbling(time.Second), agg.Count[int64](), func(_ int, _ window.Span, n int64) int64 { return n })
	stream.To(counts, "out", connector.Discard[int64]())
	send := func(context.Context, int64) (int64, error) { return 0, io.ErrClosedPipe }
	sent := stream.KeyedAsyncMap(keyed, "send", send, stream.AsyncRetryLater(time.Hour, 1_000_000))
	stream.To(sent, "sent", connector.Discard[int64]())
}

// process is a run of lateJob with the collectors that runner.Main registers.
type process struct {
	job    *runner.Handle
	server *httptest.Server
}

func startProcess(t *testing.T, dir string) process {
	t.Helper()
	expect.SkipWithoutLocks(t)
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	job, err := runner.Start(t.Context(), "visits", lateJob, runner.WithStandby(), runner.WithRegisterer(registry), runner.WithParallelism(1),
		runner.WithOption("execution.checkpointing.dir", dir), runner.WithOption("execution.checkpointing.interval", "500 ms"))
	if err != nil {
		t.Fatal(err)
	}
	p := process{job, httptest.NewServer(promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))}
	t.Cleanup(p.stop)
	return p
}

func (p process) address() string { return p.server.Listener.Addr().String() }

func (p process) stop() {
	p.server.Close()
	p.job.Cancel()
	<-p.job.Done()
}

// server is the URL of a running Prometheus.
type server string

func startPrometheus(t *testing.T, targets ...string) server {
	t.Helper()
	rules, err := filepath.Abs("prometheus/rules.yml")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	config := fmt.Sprintf(`
global: {scrape_interval: 500ms, evaluation_interval: 500ms}
rule_files: [%q]
scrape_configs: [{job_name: pods, static_configs: [{targets: ["%s"]}]}]
`, rules, strings.Join(targets, `", "`))
	if err := os.WriteFile(filepath.Join(dir, "prometheus.yml"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data", "--web.listen-address=127.0.0.1:0")
	cmd.Dir = dir
	log, err := cmd.StderrPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	var draining sync.WaitGroup
	t.Cleanup(func() {
		draining.Wait()
		_ = cmd.Wait() // The end of the test's context kills the process.
	})
	listening := regexp.MustCompile(`msg="Listening on".* address=(\S+)`)
	var text string
	for lines := bufio.NewScanner(log); lines.Scan(); {
		text += lines.Text() + "\n"
		if m := listening.FindStringSubmatch(text); m != nil && strings.Contains(text, "Server is ready") {
			draining.Go(func() { _, _ = io.Copy(io.Discard, log) })
			return server("http://" + m[1])
		}
	}
	t.Fatalf("Prometheus exited:\n%s", text)
	return ""
}

// get decodes the member "data" of an answer of the API.
func (s server) get(t *testing.T, path string, data any) {
	t.Helper()
	answer := struct {
		Error string
		Data  any
	}{Data: data}
	if err := json.Unmarshal([]byte(fetch(t, string(s)+"/api/v1/"+path)), &answer); err != nil || answer.Error != "" {
		t.Fatalf("%s: %s %v", path, answer.Error, err)
	}
}

// matches reports whether a query returns any series.
func (s server) matches(t *testing.T, query string) bool {
	t.Helper()
	var data struct{ Result []any }
	s.get(t, "query?query="+url.QueryEscape(query), &data)
	return len(data.Result) > 0
}

// await polls until a query returns a series.
func (s server) await(t *testing.T, query string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for !s.matches(t, query) {
		select {
		case <-ctx.Done():
			t.Fatalf("no result for %s", query)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// ruleQueries returns the expressions of the loaded rules, after it has checked their last evaluation.
func (s server) ruleQueries(t *testing.T) (queries []string) {
	t.Helper()
	var data struct {
		Groups []struct {
			Rules []struct{ Name, Query, LastError string }
		}
	}
	s.get(t, "rules", &data)
	manual := read(t, "../docs/operate/monitoring.md")
	for _, g := range data.Groups {
		for _, r := range g.Rules {
			if r.LastError != "" {
				t.Errorf("rule %s: %s", r.Name, r.LastError)
			}
			if !strings.Contains(manual, "`"+r.Name+"`") {
				t.Errorf("docs/operate/monitoring.md does not list the alert %s", r.Name)
			}
			queries = append(queries, r.Query)
		}
	}
	return queries
}

// dashboardQueries returns the queries of the panels and the variables, as Grafana would expand them.
func dashboardQueries(t *testing.T) (queries []string) {
	t.Helper()
	var dashboard struct {
		Panels     []struct{ Targets []struct{ Expr string } }
		Templating struct {
			List []struct{ Type, Query string }
		}
	}
	text := strings.NewReplacer("$weir_job", "visits", "$namespace", ".*", "$__rate_interval", "1m").Replace(read(t, "grafana/dashboard.json"))
	if err := json.Unmarshal([]byte(text), &dashboard); err != nil {
		t.Fatal(err)
	}
	for _, p := range dashboard.Panels {
		for _, target := range p.Targets {
			queries = append(queries, target.Expr)
		}
	}
	labelValues := regexp.MustCompile(`^label_values\((.*), \w+\)$`)
	for _, v := range dashboard.Templating.List {
		if v.Type == "query" {
			queries = append(queries, labelValues.ReplaceAllString(v.Query, "$1"))
		}
	}
	return queries
}

func fetch(t *testing.T, address string) string {
	t.Helper()
	response, err := http.Get(address)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func needPrometheus(t *testing.T) {
	t.Helper()
	if os.Getenv("WEIR_PROMETHEUS") == "" {
		t.Skip("set WEIR_PROMETHEUS=1 to run the programs prometheus and promtool from PATH")
	}
	t.Parallel()
}

func promtool(t *testing.T, input string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "promtool", args...)
	cmd.Stdin = strings.NewReader(input)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("promtool %v: %v\n%s", args, err, out)
	}
}

func TestRealRuleCases(t *testing.T) {
	needPrometheus(t)
	promtool(t, "", "test", "rules", "prometheus/rules_test.yml")
}

func TestRealPrometheus(t *testing.T) {
	needPrometheus(t)
	dir := t.TempDir()
	leader := startProcess(t, dir)
	if err := leader.job.WaitRunning(t.Context()); err != nil {
		t.Fatal(err)
	}
	standby := startProcess(t, dir)
	s := startPrometheus(t, leader.address(), standby.address())

	s.await(t, `weir_job_state{state="running", job="pods", exported_job="visits", weir_job="visits"} == 1`)
	s.await(t, `weir_job_state{state="standing by", weir_job="visits"} == 1`)
	s.await(t, `ALERTS{alertname="WeirLateRecords", weir_job="visits"}`)
	for _, query := range dashboardQueries(t) {
		s.await(t, query)
	}
	rules := s.ruleQueries(t)
	if len(rules) == 0 {
		t.Error("Prometheus has loaded no rule")
	}
	// A selector that matches no series would disable its rule without an error.
	selector := regexp.MustCompile(`\b(weir|process)_\w+(\{[^}]*\})?`)
	for _, query := range slices.Concat(rules, dashboardQueries(t)) {
		for _, series := range selector.FindAllString(query, -1) {
			if series != "weir_job" && !s.matches(t, series) {
				t.Errorf("no series matches %s in %s", series, query)
			}
		}
	}
	if s.matches(t, fmt.Sprintf(`ALERTS{instance=%q}`, standby.address())) {
		t.Error("the standby has raised an alert")
	}

	metrics, manual := fetch(t, leader.server.URL), read(t, "../docs/reference/metrics.md")
	promtool(t, metrics, "check", "metrics")
	for _, m := range regexp.MustCompile(`(?m)^# TYPE (weir_\w+)`).FindAllStringSubmatch(metrics, -1) {
		if !strings.Contains(manual, "`"+m[1]+"`") {
			t.Errorf("docs/reference/metrics.md does not list the metric %s", m[1])
		}
	}

	// The leader keeps its lock, so the standby cannot take over.
	leader.server.Close()
	s.await(t, `ALERTS{alertname="WeirNoLeader", weir_job="visits"}`)
	standby.stop()
	s.await(t, `ALERTS{alertname="WeirJobDown", weir_job="visits"}`)
}

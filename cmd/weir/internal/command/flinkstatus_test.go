package command

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/control/rest"
)

// The times of the fake cluster: the start of the job's tasks, and the present.
const flinkDeployed, flinkNow = 100_000, 200_000

// flinkJobState describes the job J of a fake cluster.
type flinkJobState struct {
	state, tasks string
	failures     []int64
	// gauges has the successive answers for the master's gauges. The last answer repeats.
	gauges []string
}

func healthyAt(millis int64) string {
	s := observe.Summary{Report: rest.Report{Time: millis, Health: rest.Finding{Level: rest.LevelOK, Rule: "healthy", Summary: fmt.Sprint("Healthy: at ", millis)}}}
	return fmt.Sprintf(`[{"id":"0.master.weir.job.summary","value":%q}]`, s.Encode())
}

func (j flinkJobState) serve(t *testing.T) string {
	var entries []string
	for _, at := range slices.Backward(j.failures) {
		entries = append(entries, fmt.Sprintf(`{"timestamp":%d,"stacktrace":"a.Wrapper: x\nCaused by: io.weirstream.flink.WeirFailure: no price"}`, at))
	}
	routes := map[string]string{
		"/overview":      `{"flink-commit":"c0f8d1a"}`,
		"/jobs/overview": `{"jobs":[{"jid":"J","name":"pages","state":"RUNNING"}]}`,
		"/jobs/J": fmt.Sprintf(`{"name":"pages","state":%q,"now":%d,"vertices":[{"id":"M","name":"Source: Weir -> master","status":%q,"start-time":%d}]}`,
			j.state, flinkNow, j.tasks, flinkDeployed),
		"/jobs/J/exceptions":   `{"exceptionHistory":{"entries":[` + strings.Join(entries, ",") + `]}}`,
		"/jobs/J/metrics":      `[]`,
		"/jobs/J/checkpoints":  `{"latest":{"savepoint":{"checkpoint_type":"SYNC_SAVEPOINT","external_path":"file:/s"}}}`,
		"/jobs/J/stop":         `{"request-id":"T"}`,
		"/jobs/J/savepoints/T": `{"status":{"id":"COMPLETED"},"operation":{"location":"file:/data/savepoint-1"}}`,
	}
	var asked atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/jobs/J/vertices/M/metrics" {
			io.WriteString(w, j.gauges[min(int(asked.Add(1)), len(j.gauges))-1])
		}
		io.WriteString(w, routes[r.URL.Path])
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestStatusOnFlink(t *testing.T) {
	running := func(gauges ...string) flinkJobState { return flinkJobState{"RUNNING", "RUNNING", nil, gauges} }
	for _, tc := range []struct {
		job  flinkJobState
		code int
		want string
	}{
		{running(`[]`, healthyAt(flinkDeployed), healthyAt(flinkNow)), exitDone, "Healthy: at 200000"},
		{running(healthyAt(flinkDeployed - 1)), exitDone, "Unknown: the job has not reported"},
		{running(`[{"id":"0.master.weir.job.last_snapshot_id","value":"1"}]`), exitFailed, "built with an older Weir"},
		{running(`[{"id":"0.master.weir.job.summary","value":"?"}]`), exitFailed, "decode the summary"},
		{flinkJobState{"RUNNING", "RUNNING", []int64{1}, []string{healthyAt(flinkNow)}}, exitDone, "Restarted after a failure"},
		{flinkJobState{"RESTARTING", "CANCELED", []int64{flinkNow}, nil}, exitDone, "Restarting after a failure: no price"},
		{flinkJobState{"RUNNING", "SCHEDULED", []int64{1, 2, flinkNow}, nil}, exitDone, "Unstable: 3 failures"},
		{flinkJobState{"RUNNING", "SCHEDULED", nil, nil}, exitDone, "Waiting: the cluster has not given the job its slots"},
		{flinkJobState{"RUNNING", "DEPLOYING", nil, nil}, exitDone, "Starting: "},
		{flinkJobState{"FAILED", "FAILED", []int64{flinkNow}, nil}, exitDone, "Failed: no price"},
		{flinkJobState{"FINISHED", "FINISHED", nil, nil}, exitDone, "Stopped: "},
	} {
		t.Run(tc.want, func(t *testing.T) {
			t.Parallel()
			weirIn(t, nil, "", "status", "--address", tc.job.serve(t)).want(t, tc.code, tc.want)
		})
	}
}

func TestDashboardOnFlink(t *testing.T) {
	cluster := flinkJobState{"RUNNING", "RUNNING", []int64{1}, []string{healthyAt(flinkNow)}}.serve(t)
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	out, stdout := io.Pipe()
	running.Go(func() {
		defer stdout.Close()
		p := &Program{Stdout: stdout, Stderr: t.Output(), Now: time.Now}
		if err := p.dispatch(ctx, []string{"dashboard", "pages", "--address", cluster}); err != nil {
			t.Error(err)
		}
	})
	link, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	address, token, _ := strings.Cut(strings.TrimSpace(link), "#token=")
	weirIn(t, nil, "", "list", "--address", address).want(t, exitFailed, "requires a token")
	for _, tc := range []struct{ method, path, body, want string }{
		{"GET", "", "", "<html"},
		{"GET", "weir/status", "", `"flink-dashboard":"` + cluster},
		{"GET", "weir/history?since=1", "", `"times":[200000]`},
		{"GET", "weir/attempts", "", `"message":"no price"`},
		{"GET", "weir/profile", "", "not available for a job on Flink"},
		{"POST", "jobs/J/stop", `{"targetDirectory":"/data"}`, `"request-id":"T"`},
		{"POST", "jobs/J/savepoints", `{"target-directory":"data"}`, "must be an absolute path"},
		{"POST", "jobs/other/stop", `{"targetDirectory":"/data"}`, "not job other"},
		{"GET", "jobs/J/savepoints/T", "", `"/data/savepoint-1-weir"`},
	} {
		req, err := http.NewRequestWithContext(ctx, tc.method, address+tc.path, strings.NewReader(tc.body))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Authorization", "Bearer "+token)
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || !strings.Contains(string(body), tc.want) {
			t.Errorf("%s /%s: got %s, %v; want %s", tc.method, tc.path, body, err, tc.want)
		}
	}
}

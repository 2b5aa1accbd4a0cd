package runner

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// response is an answer of a mockCluster. A code of 0 means 200.
type response struct {
	code int
	body string
}

// mockCluster answers as Flink 2.3 does.
type mockCluster struct {
	url string

	mu     sync.Mutex
	routes map[string]response
	// steps change the routes, one before each request for the details of the job.
	steps []map[string]response
	// bodies holds the last body of each request, by method and path.
	bodies map[string]string
}

const (
	detailsRoute     = "GET /jobs/J"
	exceptionsRoute  = "GET /jobs/J/exceptions"
	checkpointsRoute = "GET /jobs/J/checkpoints"
	metricsRoute     = "GET /jobs/J/vertices/V/subtasks/metrics"
	weirTrace        = `org.apache.flink.runtime.JobException: restart\n\tat a.B.c(B.java:1)\nCaused by: io.weirstream.flink.WeirFailure: operator \"count\": boom\n\tat a.B.c(B.java:1)`
)

func details(state, tasks string, deployed int) response {
	return response{body: fmt.Sprintf(`{"state":%q,"vertices":[{"id":"V","name":"Source: Weir -> master","status":%q,"start-time":%d,"metrics":{"accumulated-busy-time":"NaN"}}]}`, state, tasks, deployed)}
}

func recordsRead(n int) response {
	return response{body: fmt.Sprintf(`[{"id":"numbers_->_nowhere.weir.numbers.records_out","sum":%d.0},{"id":"numRecordsOut","sum":1.0}]`, n)}
}

var (
	oneFailure = response{body: `{"exceptionHistory":{"entries":[{"timestamp":200,"stacktrace":"` + weirTrace + `"}]}}`}
	sameName   = response{body: `{"jobs":[{"jid":"old","name":"test-job","state":"CANCELED"},{"jid":"J","name":"test-job","state":"RUNNING"}]}`}
)

func newMockCluster(t *testing.T, routes map[string]response, steps ...map[string]response) *mockCluster {
	c := &mockCluster{steps: append([]map[string]response{routes}, steps...), bodies: map[string]string{}, routes: map[string]response{
		"GET /overview":        {body: `{"slots-total":4,"slots-available":2,"flink-version":"2.3.0","flink-commit":"c0f8d1a"}`},
		"GET /config":          {body: `{"features":{"web-submit":true}}`},
		"GET /jobs/overview":   {body: `{"jobs":[{"jid":"old","name":"test-job","state":"FINISHED"}]}`},
		"POST /jars/upload":    {body: `{"filename":"/tmp/upload/x.jar"}`},
		"POST /jars/x.jar/run": {body: `{"jobid":"J"}`},
		"DELETE /jars/x.jar":   {body: `{}`},
		detailsRoute:           details("RUNNING", "RUNNING", 100),
		exceptionsRoute:        {body: `{}`},
		checkpointsRoute:       {body: `{"summary":{"state_size":{"p50":"NaN","p90":1.5}}}`},
		metricsRoute:           {body: `[]`},
	}}
	c.step()
	server := httptest.NewServer(c)
	t.Cleanup(server.Close)
	c.url = strings.Replace(server.URL, "://", "://admin:hunter2@", 1)
	return c
}

func (c *mockCluster) step() {
	if len(c.steps) > 0 {
		for route, r := range c.steps[0] {
			c.routes[route] = r
		}
		c.steps = c.steps[1:]
	}
}

func (c *mockCluster) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	c.mu.Lock()
	defer c.mu.Unlock()
	route := r.Method + " " + r.URL.Path
	c.bodies[route] = string(body)
	if route == detailsRoute {
		c.step()
	}
	answer, ok := c.routes[route]
	if user, password, _ := r.BasicAuth(); user != "admin" || password != "hunter2" {
		answer = response{code: http.StatusUnauthorized}
	} else if !ok {
		answer = response{code: http.StatusNotFound}
	}
	w.WriteHeader(cmp.Or(answer.code, http.StatusOK))
	io.WriteString(w, answer.body)
}

func (c *mockCluster) body(route string) (string, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	body, ok := c.bodies[route]
	return body, ok
}

func (c *mockCluster) submit(t *testing.T, flags ...string) (*harness, int) {
	return c.run(t, newHarness(buildEndless, nil), slices.Concat([]string{"submit", c.url, "--checkpoint-dir", "/data", "--installed-binary", "/opt/job"}, flags)...)
}

func (c *mockCluster) run(t *testing.T, h *harness, args ...string) (*harness, int) {
	t.Helper()
	h.flinkPoll = time.Microsecond
	code := h.run(append([]string{"flink"}, args...))
	if all := h.out.String() + h.err.String(); strings.Contains(all, "hunter2") || strings.Contains(all, "admin") || strings.Contains(all, "B.java") {
		t.Errorf("the output has credentials or a Java stack:\n%s", all)
	}
	return h, code
}

func wantOutput(t *testing.T, h *harness, code, wantCode int, texts ...string) {
	t.Helper()
	all := h.out.String() + h.err.String()
	if code != wantCode {
		t.Errorf("exit code %d, want %d:\n%s", code, wantCode, all)
	}
	for _, text := range texts {
		if !strings.Contains(all, text) {
			t.Errorf("the output lacks %q:\n%s", text, all)
		}
	}
}

func TestFlinkSubmitFollowsTheJob(t *testing.T) {
	c := newMockCluster(t, nil,
		map[string]response{detailsRoute: {body: `{"state":"INITIALIZING"}`}},
		map[string]response{detailsRoute: details("RUNNING", "RUNNING", 100), metricsRoute: recordsRead(50)},
		map[string]response{checkpointsRoute: {body: `{"counts":{"completed":1},"history":[{"id":2,"status":"IN_PROGRESS"},{"id":1,"status":"COMPLETED"}]}`}},
		map[string]response{exceptionsRoute: oneFailure},
		map[string]response{detailsRoute: {code: http.StatusServiceUnavailable}},
		map[string]response{detailsRoute: details("RUNNING", "RUNNING", 300), metricsRoute: recordsRead(7)},
		map[string]response{detailsRoute: details("SUSPENDED", "CANCELED", 300)},
		map[string]response{detailsRoute: details("FINISHED", "FINISHED", 400)})
	h, code := c.submit(t, "--output", "json", "-p", "3")
	wantOutput(t, h, code, exitDone, "does not report on the job", "the job needs 3 slots, but the cluster has 4, of which 2 are free", "/#/job/running/J/")
	var got []string
	for text := range strings.Lines(h.out.String()) {
		var l progressLine
		if err := json.Unmarshal([]byte(text), &l); err != nil || l.JobID != "J" {
			t.Fatalf("%v: %s", err, text)
		}
		if l.Event != "progress" {
			got = append(got, strings.TrimSpace(fmt.Sprintln(l.Event, l.State, l.Restarts, l.Checkpoints, l.RecordsIn, l.Error)))
		}
	}
	want := []string{
		"submitted starting 0 0 0", "started running 0 0 0", "checkpoint running 0 1 50", `failed restarting 0 1 50 operator "count": boom`,
		"restarting restarting 1 1 50", "started running 1 1 50", "restarting restarting 2 1 57", "started running 2 1 57", "end finished 2 1 57",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got:\n%s", strings.Join(got, "\n"))
	}
	if upload, _ := c.body("POST /jars/upload"); !strings.Contains(upload, "weir/plan.properties") {
		t.Error("the jar was not uploaded")
	}
	if _, deleted := c.body("DELETE /jars/x.jar"); !deleted {
		t.Error("the jar was not deleted")
	}
}

func TestFlinkSubmitWithAJSONLog(t *testing.T) {
	c := newMockCluster(t, nil,
		map[string]response{detailsRoute: details("RUNNING", "RUNNING", 100)},
		map[string]response{exceptionsRoute: oneFailure},
		map[string]response{detailsRoute: details("FAILED", "FAILED", 100)})
	h, _ := c.submit(t, "--log-format", "json")
	wantJSONLog(t, h.err.String(), `"level":"WARN"`, "submitting to", `"msg":"the job failed"`, "boom")
}

func TestFlinkSubmitOutcomes(t *testing.T) {
	waiting := make([]map[string]response, 12)
	waiting[0] = map[string]response{detailsRoute: details("RUNNING", "SCHEDULED", -1)}
	waiting[11] = map[string]response{detailsRoute: details("CANCELED", "CANCELED", -1)}
	for _, tc := range []struct {
		route  string
		answer response
		steps  []map[string]response
		code   int
		want   string
	}{
		{"GET /overview", response{body: `{"flink-version":"2.30.0","flink-commit":"a"}`}, waiting[11:], exitDone, "warning: the cluster runs Flink 2.30.0, but Weir is tested only"},
		{"GET /overview", response{body: `{"flink-version":"1.20.5","flink-commit":"a"}`}, waiting[11:], exitDone, "submitted"},
		{"GET /overview", response{body: `{"flink-version":"1.9.3","flink-commit":"a"}`}, nil, exitFailed, "runs Flink 1.9.3, but this version of Weir needs Flink 1.20"},
		{"GET /overview", response{body: `{"flink-version":"weir"}`}, nil, exitFailed, "is not a Flink cluster"},
		{"GET /overview", response{code: http.StatusUnauthorized}, nil, exitFailed, "give valid credentials"},
		{"GET /config", response{body: `{}`}, nil, exitFailed, "set web.submit.enable"},
		{"GET /jobs/overview", sameName, nil, exitFailed, `already RUNNING on the cluster (J): end it with "flink stop"`},
		{"POST /jars/upload", response{code: http.StatusRequestEntityTooLarge}, nil, exitFailed, "--installed-binary"},
		{"POST /jars/x.jar/run", response{http.StatusBadRequest, `{"errors":["` + weirTrace + `"]}`}, nil, exitFailed, `refused the job: operator "count": boom`},
		{exceptionsRoute, oneFailure, []map[string]response{{detailsRoute: details("FAILED", "FAILED", 100)}}, exitFailed, `the job failed: operator "count": boom`},
		{detailsRoute, response{code: http.StatusNotFound}, nil, exitFailed, "no longer knows the job"},
		{detailsRoute, response{code: http.StatusBadGateway}, nil, exitFailed, "the job may still be running"},
		{"", response{}, waiting, exitDone, "the job waits for slots (the cluster has 4 slots, 2 free)"},
		{"DELETE /jars/x.jar", response{code: http.StatusInternalServerError}, waiting[11:], exitDone, "x.jar remains on the cluster"},
	} {
		h, code := newMockCluster(t, map[string]response{tc.route: tc.answer}, tc.steps...).submit(t)
		wantOutput(t, h, code, tc.code, tc.want)
	}
}

func TestFlinkSubmitDetaches(t *testing.T) {
	c := newMockCluster(t, nil)
	h, code := c.submit(t, "--detach", "-q")
	if code != exitDone || h.out.String() != "J\n" || h.err.Len() > 0 {
		t.Errorf("exit code %d:\n%s%s", code, &h.out, &h.err)
	}
	h = newHarness(buildEndless, nil)
	h.stdout = writerFunc(func() { h.signal <- syscall.SIGINT }) // It receives only the job's id.
	h, code = c.run(t, h, "submit", "--checkpoint-dir", "/data", c.url, "--installed-binary", "/opt/job")
	wantOutput(t, h, code, exitDone, "detached; the job continues", "test-job flink stop http://127.0.0.1")
	if _, cancelled := c.body("PATCH /jobs/J"); cancelled {
		t.Error("the signal cancelled the job")
	}
}

func TestFlinkSubmitOfAnInterruptedBoundedJobReportsNoSuccess(t *testing.T) {
	finished := map[string]response{detailsRoute: details("FINISHED", "FINISHED", 100)}
	canceled := map[string]response{detailsRoute: details("CANCELED", "CANCELED", 100)}
	stopped := map[string]response{
		detailsRoute:     finished[detailsRoute],
		checkpointsRoute: {body: `{"latest":{"savepoint":{"id":1,"checkpoint_type":"SYNC_SAVEPOINT","external_path":"/data/savepoint-1"}}}`},
	}
	submit := func(c *mockCluster, h *harness, flags ...string) (*harness, int) {
		return c.run(t, h, append([]string{"submit", c.url, "--checkpoint-dir", "/data", "--installed-binary", "/opt/job"}, flags...)...)
	}
	h, code := submit(newMockCluster(t, nil, finished), newHarness(buildPipe, nil))
	wantOutput(t, h, code, exitDone)
	for _, end := range []map[string]response{canceled, stopped} {
		h, code = submit(newMockCluster(t, nil, end), newHarness(buildPipe, nil))
		wantOutput(t, h, code, exitFailed, "its output is incomplete")
		h, code = submit(newMockCluster(t, nil, end), newHarness(buildPipe, nil), "-Dexecution.fail-if-interrupted=false")
		wantOutput(t, h, code, exitDone)
	}
	h = newHarness(buildPipe, nil)
	h.stdout = writerFunc(func() { h.signal <- syscall.SIGINT }) // It receives only the job's id.
	h, code = submit(newMockCluster(t, nil), h)
	wantOutput(t, h, code, exitFailed, "detached; the job continues")
}

type writerFunc func()

func (f writerFunc) Write(p []byte) (int, error) {
	f()
	return len(p), nil
}

func TestFlinkControl(t *testing.T) {
	done := func(operation string) response {
		return response{body: `{"status":{"id":"COMPLETED"},"operation":` + operation + `}`}
	}
	routes := map[string]response{
		"GET /jobs/J/config": {body: `{"execution-config":{"user-config":{"weir.savepoint-dir":"file:///default"}}}`},
		"GET /jobs/overview": sameName, "PATCH /jobs/J": {body: `{}`}, "GET /jobs/J/status": {body: `{"status":"FINISHED"}`},
		"POST /jobs/J/stop": {body: `{"request-id":"T"}`}, "GET /jobs/J/savepoints/T": done(`{"location":"file:/data/savepoint-1"}`),
		"POST /jobs/J/savepoints": {body: `{"request-id":"F"}`}, "GET /jobs/J/savepoints/F": done(`{"failure-cause":{"stack-trace":"` + weirTrace + `"}}`),
	}
	c := newMockCluster(t, routes)
	h, code := c.run(t, newHarness(nil, nil), "stop", c.url, "--drain", "/data", "--native")
	wantOutput(t, h, code, exitDone, "is file:/data/savepoint-1")
	if body, _ := c.body("POST /jobs/J/stop"); h.out.String() != "/data/savepoint-1-weir\n" || body != `{"targetDirectory":"file:///data","drain":true,"formatType":"NATIVE"}` {
		t.Errorf("sent %s and printed %s", body, &h.out)
	}
	h, code = c.run(t, newHarness(nil, nil), "savepoint", c.url)
	wantOutput(t, h, code, exitFailed, `flink savepoint failed: operator "count": boom`)
	if body, _ := c.body("POST /jobs/J/savepoints"); !strings.Contains(body, "file:///default") {
		t.Errorf("sent %s, without the job's default directory", body)
	}
	h, code = c.run(t, newHarness(nil, nil), "cancel", c.url, "--output", "json")
	wantOutput(t, h, code, exitDone, `{"job":"test-job","job_id":"J","state":"FINISHED"}`)
	h, code = c.run(t, newHarness(nil, nil), "cancel", c.url, "/data")
	wantOutput(t, h, code, exitUsage, `unexpected argument "/data"`)

	c = newMockCluster(t, nil)
	h, code = c.run(t, newHarness(nil, nil), "cancel", c.url)
	wantOutput(t, h, code, exitFailed, "job test-job is not running on")
	routes[detailsRoute] = response{body: `{"vertices":[{"name":"Java"}]}`}
	c = newMockCluster(t, routes)
	h, code = c.run(t, newHarness(nil, nil), "cancel", c.url)
	wantOutput(t, h, code, exitFailed, "is not a Weir job")
}

func TestFlinkSubmitNamesTheNeedsOfTheJob(t *testing.T) {
	c := newMockCluster(t, map[string]response{
		"GET /jobmanager/config": {body: `[{"key":"parallelism.default","value":"60"}]`},
		"GET /taskmanagers":      {body: `{"taskmanagers":[{"id":"tm","freeSlots":2,"memoryConfiguration":{"networkMemory":3145728}}]}`},
	})
	h, code := c.submit(t, "--detach")
	wantOutput(t, h, code, exitDone, "the job needs 60 slots", "2 mb of network memory for each slot",
		"up to 4 mb of network memory in 2 slots of TaskManager tm, which has 3 mb", "taskmanager.memory.network.min")
	h, code = c.submit(t, "--detach", "-q", "-p", "2")
	if code != exitDone || h.err.Len() > 0 {
		t.Errorf("exit code %d:\n%s", code, &h.err)
	}
}

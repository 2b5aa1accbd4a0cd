//go:build long

package command

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/control/discovery"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/host/local"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// slowReport is the status of a job whose operator p99 is the bottleneck.
func slowReport() rest.Report {
	now := noon.UnixMilli()
	r := rest.Report{
		ID: strings.Repeat("a", 32), Name: "pages", State: rest.Running, Time: now, Started: now - 200_000, Restarts: 1,
		Health: rest.Finding{
			Level: rest.LevelWarning, Rule: "bottleneck", Summary: "Falling behind: `p99` is busy 98 % on subtask 1", Operator: "p99", Subtask: new(1),
			Advice: "Its CPU profile shows where the time goes. Make it faster, or raise the parallelism.",
		},
		Findings:       []rest.Finding{{Level: rest.LevelInfo, Rule: "late-records", Summary: "Dropping records: 2 records/s arrive too late in `p99`"}},
		Totals:         rest.Totals{RateIn: 84_000, RateOut: 0.4, Pending: new(int64(120_000)), Watermark: new(now - 62_000), WatermarkLag: new(int64(62_000))},
		LastCheckpoint: &rest.LastCheckpoint{ID: 12, Completed: now - 4000},
		Stages: []rest.StageReport{
			{ID: "clicks", Operators: []string{"clicks"}, Subtasks: []rest.SubtaskReport{{Busy: 0.2, BackPressured: 0.7}, {Busy: 0.1, BackPressured: 0.8}}},
			{ID: "parse", Operators: []string{"parse", "p99", "rows"}, Bottleneck: true, Subtasks: []rest.SubtaskReport{{Busy: 0.5}, {Busy: 0.98}}},
		},
		Operators: []rest.OperatorReport{
			{ID: "clicks", Name: "clicks", Role: "source", Stage: "clicks", RateOut: 84_000, WatermarkLag: new(int64(60_000)), RecordsSkipped: 3},
			{ID: "parse", Name: "parse", Role: "operator", Stage: "parse", RateIn: 84_000, RateOut: 84_000},
			{ID: "p99", Name: "p99", Role: "operator", Stage: "parse", RateIn: 84_000, RateOut: 0.4, RecordsLate: 1200, StateBytes: new(int64(3 << 20))},
			{ID: "rows", Name: "rows", Role: "sink", Stage: "parse", RateIn: 0.4, WatermarkLag: new(int64(62_000))},
		},
		Splits:        []rest.SplitReport{{Source: "clicks", ID: "clicks-9", Subtask: 1, Pending: new(int64(0)), Watermark: new(now - 60_000), HoldsEventTime: true}},
		SplitsOmitted: 10,
	}
	for i := range 6 {
		r.Splits = append(r.Splits, rest.SplitReport{Source: "clicks", ID: fmt.Sprint("clicks-", i), Pending: new(int64(30_000 - 4000*i))})
	}
	return r
}

// statusServer serves a report that a test can replace. Without a report it answers 503.
type statusServer struct {
	url string

	mu     sync.Mutex
	report *rest.Report
	// token is required unless it is empty.
	token string
}

func newStatusServer(t *testing.T, r rest.Report) *statusServer {
	s := &statusServer{report: &r}
	web := httptest.NewServer(s)
	t.Cleanup(web.Close)
	s.url = web.URL
	return s
}

func (s *statusServer) set(r *rest.Report) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.report = r
}

func (s *statusServer) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch r := s.report; {
	case s.token != "" && req.Header.Get("Authorization") != "Bearer "+s.token:
		w.Header().Set("WWW-Authenticate", `Bearer realm="weir"`)
		w.WriteHeader(http.StatusUnauthorized)
	case r == nil:
		http.Error(w, `{"errors":["no backend"]}`, http.StatusServiceUnavailable)
	case req.URL.Path == "/jobs/overview":
		json.NewEncoder(w).Encode(rest.JobsOverview{Jobs: []rest.JobSummary{{ID: r.ID, Name: r.Name, State: r.State}}})
	case req.URL.Path == "/weir/status" && r.Health.Rule != "":
		json.NewEncoder(w).Encode(struct {
			*rest.Report
			Future int `json:"future"`
		}{r, 7})
	default:
		http.NotFound(w, req)
	}
}

// announce registers the server's job in the directory run.
func (s *statusServer) announce(t *testing.T, run string) (withdraw func()) {
	t.Helper()
	remove, err := discovery.Announce([]string{run}, discovery.Entry{Job: s.report.Name, ID: s.report.ID, URL: s.url, PID: 4711})
	if err != nil {
		t.Fatal(err)
	}
	withdraw = sync.OnceFunc(func() {
		if err := remove(); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(withdraw)
	return withdraw
}

// processReport returns the status of a process whose id repeats digit and whose summary is rule.
func processReport(digit string, state rest.JobState, rule string) rest.Report {
	return rest.Report{ID: strings.Repeat(digit, 32), Name: "pages", State: state, Health: rest.Finding{Rule: rule, Summary: rule + " " + digit}}
}

func TestStatusText(t *testing.T) {
	s := newStatusServer(t, slowReport())
	r := weir(t, "", "status", "--address", s.url)
	r.want(t, exitDone)
	golden(t, "status.txt", strings.ReplaceAll(r.out, s.url, "http://127.0.0.1:8081"))
	weir(t, "", "status", "pages", "--address", s.url, "--output", "json").want(t, exitDone, `"rule": "bottleneck"`, `"future": 7`)
}

func TestStatusShowsACallInOneLine(t *testing.T) {
	report := slowReport()
	report.Findings = []rest.Finding{{Level: rest.LevelError, Rule: "retrying", Summary: "Blocked: writing in `rows`", Operator: "rows"}}
	report.Splits = nil
	// The first call spans both stages, and its second part is in the stage of the second call.
	report.Calls = []rest.CallReport{
		{OperatorReport: report.Operators[0], Operators: []string{"clicks", "parse"}, Rows: new(int64(15_000))},
		{OperatorReport: report.Operators[2], Operators: []string{"p99", "rows"}},
	}
	report.Calls[0].Stage = "parse"
	s := newStatusServer(t, report)
	var tables string
	for _, flags := range [][]string{nil, {"--parts"}} {
		r := weir(t, "", append([]string{"status", "--address", s.url}, flags...)...)
		r.want(t, exitDone)
		tables += r.out[strings.LastIndex(r.out, "\n\n")+1:]
	}
	golden(t, "status-calls.txt", tables)
	watch(t, Program{}, []string{"--address", s.url, "--parts"}, nil).want(t, exitDone, "└─ parse")
}

func TestStatusEscapesTextOfTheJob(t *testing.T) {
	report := slowReport()
	const text = "x\x1b[2J\ny"
	report.Name, report.Health.Summary, report.Health.Advice, report.Operators[0].Name, report.Splits[0].ID = text, text, text, text, text
	s := newStatusServer(t, report)
	r := weir(t, "", "status", "--address", s.url)
	r.want(t, exitDone, `x\x1b[2J`)
	r.wantNot(t, "\x1b", "\ny")
	r = watch(t, Program{Terminal: true}, []string{"--address", s.url}, nil)
	if n := strings.Count(r.out, clearScreen); n != 1 {
		t.Errorf("the screen is cleared %d times: %q", n, r.out)
	}
}

func TestStatusOfRunningJobs(t *testing.T) {
	m := newMachine(t)
	m.weir("status").want(t, exitFailed, "no job is running on this machine", "--address HOST:PORT")
	l := m.start(local.Options{})
	m.weir("status").want(t, exitDone, "Job test is ", l.url)
	m.weir("status", "nobody").want(t, exitFailed, "job nobody is not running", l.id)
	standby := m.standby()
	m.weir("status", "test").want(t, exitDone, l.url)
	m.weir("status", standby.id).want(t, exitDone, "Standing by", standby.url)
	other := m.start(local.Options{Checkpoint: checkpoint.Options{Dir: t.TempDir()}})
	m.weir("status").want(t, exitDone, l.id[:8], standby.id[:8]+"  Standing by", other.id[:8])
	m.weir("status", "test").want(t, exitFailed, "3 running jobs match test")
	m.weir("status", "a", "b").want(t, exitUsage, `unexpected argument "b"`)
	m.weir("status", "--watch", "--interval", "0").want(t, exitUsage, "must be positive")
}

func TestStatusOfAnOlderJob(t *testing.T) {
	run := t.TempDir() + "/run"
	newStatusServer(t, processReport("b", rest.Running, "")).announce(t, run)
	weirIn(t, []string{run}, "", "status", "--watch").want(t, exitFailed, "built with an older Weir")
	newStatusServer(t, slowReport()).announce(t, run)
	weirIn(t, []string{run}, "", "status").want(t, exitFailed, "built with an older Weir", "aaaaaaaa  Falling behind")
}

func TestStatusOfAJobWithAToken(t *testing.T) {
	dirs := []string{t.TempDir() + "/run"}
	s := newStatusServer(t, slowReport())
	s.mu.Lock()
	s.token = "sesame"
	s.mu.Unlock()
	s.announce(t, dirs[0])
	weirIn(t, dirs, "", "status").want(t, exitFailed, "requires a token: set WEIR_HTTP_TOKEN")
	run(t, Program{RuntimeDirs: dirs, Environ: []string{"WEIR_HTTP_TOKEN=sesame"}}, "", "status").want(t, exitDone, "Falling behind")
}

// stepWriter runs the next step after each write that contains a step's text.
type stepWriter struct {
	io.Writer
	steps *[]watchStep
}

// watchStep is what a test does once the output has shown the text after.
type watchStep struct {
	after string
	do    func()
}

func (w stepWriter) Write(b []byte) (int, error) {
	if steps := *w.steps; len(steps) > 0 && bytes.Contains(b, []byte(steps[0].after)) {
		*w.steps = steps[1:]
		steps[0].do()
	}
	return w.Writer.Write(b)
}

// watch runs weir status --watch, and interrupts it at the first update after the last step.
func watch(t *testing.T, p Program, args []string, steps []watchStep) result {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	steps = append(steps, watchStep{"\n", cancel})
	var out, errs bytes.Buffer
	p.Stdout = stepWriter{&out, &steps}
	p.Stderr = stepWriter{&errs, &steps}
	p.Now = func() time.Time { return noon }
	r := result{code: p.Run(ctx, append([]string{"status", "--watch", "--interval", "1ms"}, args...))}
	r.out, r.err = out.String(), errs.String()
	r.want(t, exitDone)
	return r
}

func TestWatchFollowsAJobAtAnAddress(t *testing.T) {
	s := newStatusServer(t, processReport("a", rest.Running, "healthy"))
	r := watch(t, Program{}, []string{"--address", s.url, "--output", "json"}, []watchStep{
		{"healthy a", func() { s.set(nil) }},
		{"gone", func() { s.set(new(processReport("b", rest.Running, "healthy"))) }},
		{"healthy b", func() { s.set(new(processReport("c", rest.Running, "healthy"))) }},
	})
	var ids string
	for line := range strings.Lines(r.out) {
		var report rest.Report
		if err := json.Unmarshal([]byte(line), &report); err != nil {
			t.Fatalf("%v: %s", err, line)
		}
		ids += report.ID[:1]
	}
	if ids != "abc" {
		t.Errorf("reports of the processes %q, want abc", ids)
	}
	r.want(t, exitDone, "Job pages has been gone since 2026-03-01 12:00:00Z", "no backend", "Its last status: healthy a")
}

func TestWatchFollowsTheSuccessorOnly(t *testing.T) {
	run := t.TempDir() + "/run"
	first := newStatusServer(t, processReport("a", rest.Running, "healthy"))
	withdraw := first.announce(t, run)
	newStatusServer(t, processReport("b", rest.Running, "healthy")).announce(t, run)
	newStatusServer(t, processReport("c", rest.Initializing, "standing-by")).announce(t, run)
	r := watch(t, Program{RuntimeDirs: []string{run}}, []string{"aaaa"}, []watchStep{
		{"healthy a", func() { withdraw(); first.set(nil) }},
		{"standing-by c", func() { newStatusServer(t, processReport("d", rest.Running, "healthy")).announce(t, run) }},
	})
	r.want(t, exitDone, "has been gone", "healthy d")
	r.wantNot(t, "healthy b", "\x1b")
}

func TestWatchFitsTheTerminal(t *testing.T) {
	s := newStatusServer(t, slowReport())
	p := Program{Terminal: true, TerminalSize: func() (int, int) { return 50, 14 }}
	r := watch(t, p, []string{"--address", s.url}, []watchStep{{cursorHome, func() {}}})
	frames := strings.Split(r.out, cursorHome)[1:]
	if len(frames) != 2 || frames[0] != frames[1] {
		t.Fatalf("frames: %q", frames)
	}
	lines := strings.Split(strings.TrimSuffix(frames[0], clearLineEnd+"\n"+clearScreenEnd), clearLineEnd+"\n")
	if len(lines) != 13 || !strings.HasPrefix(lines[1], "Falling behind") || !strings.HasSuffix(lines[12], "more lines") {
		t.Errorf("lines: %q", lines)
	}
	for _, line := range lines {
		if len([]rune(line)) >= 50 {
			t.Errorf("too wide: %q", line)
		}
	}
}

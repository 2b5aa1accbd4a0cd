package runner

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/control/config"
	"github.com/weirstream/weir/internal/control/discovery"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/server"
	"github.com/weirstream/weir/runner/embedded"
)

// reachable is an engine whose status can be queried over HTTP while it runs.
type reachable struct {
	*fakeEngine
	plan *graph.Plan
}

func (e *reachable) Status() embedded.Status {
	return embedded.Status{State: "running", Job: e.graph.Job}
}
func (e *reachable) Plan() *graph.Plan      { return e.plan }
func (e *reachable) History() local.History { return local.History{} }
func (e *reachable) Savepoint(context.Context, string) (string, error) {
	return "/sp/savepoint-1", nil
}

// reach creates engines that run the given function.
func reach(body func(context.Context, *fakeEngine) error) engineMaker {
	return func(g *graph.Graph, o local.Options) (engine, error) {
		plan, err := g.Plan(o.Parallelism, o.MaxParallelism)
		return &reachable{&fakeEngine{graph: g, opts: o, body: body, suspended: make(chan struct{})}, plan}, err
	}
}

// found returns the discovery entry of the only registered job.
func found(t *testing.T, dirs []string) (discovery.Entry, *rest.Client) {
	t.Helper()
	jobs, err := discovery.List(dirs)
	if err != nil || len(jobs) != 1 {
		t.Fatalf("found %v, %v", jobs, err)
	}
	c, err := jobs[0].Client(rest.Credentials{})
	if err != nil {
		t.Fatal(err)
	}
	return jobs[0], c
}

// A job's program serves HTTP by default and can be found by name. When cancelled, an unbounded
// job exits with code 0, so that a supervisor does not restart it.
func TestJobIsFoundAndCancelled(t *testing.T) {
	dirs := []string{filepath.Join(t.TempDir(), "run")}
	h := newHarness(buildEndless, reach(func(ctx context.Context, e *fakeEngine) error {
		e.opts.OnEvent(local.Event{Kind: local.Started, Attempt: 1})
		entry, c := found(t, dirs)
		doc, err := c.Jobs(ctx)
		if err != nil || entry.Job != "test-job" || len(doc.Jobs) != 1 || doc.Jobs[0].ID != entry.ID || doc.Jobs[0].Name != "test-job" {
			t.Errorf("found %+v, which reports %+v, %v", entry, doc, err)
		}
		if err := c.Cancel(context.WithoutCancel(ctx), entry.ID); err != nil {
			t.Error(err)
		}
		<-ctx.Done()
		return context.Cause(ctx)
	}))
	h.http, h.runtimeDirs = "127.0.0.1:0", dirs
	if code := h.run([]string{"run"}); code != exitDone || !strings.Contains(h.err.String(), "test-job: cancelled after ") || strings.Contains(h.err.String(), "failed") {
		t.Errorf("exit code %d: %s", code, h.err.String())
	}
	if jobs, err := discovery.List(dirs); err != nil || len(jobs) != 0 {
		t.Errorf("after the job ended, discovery found %v, error %v", jobs, err)
	}
}

func TestCancelledBoundedJobReportsNoSuccess(t *testing.T) {
	dirs := []string{filepath.Join(t.TempDir(), "run")}
	h := newHarness(buildPipe, reach(func(ctx context.Context, _ *fakeEngine) error {
		entry, c := found(t, dirs)
		if err := c.Cancel(context.WithoutCancel(ctx), entry.ID); err != nil {
			t.Error(err)
		}
		<-ctx.Done()
		return context.Cause(ctx)
	}))
	h.http, h.runtimeDirs = "127.0.0.1:0", dirs
	if code := h.run([]string{"run"}); code != exitFailed || !strings.Contains(h.err.String(), "not finished: the job was cancelled") {
		t.Errorf("exit code %d: %s", code, h.err.String())
	}
}

func TestRunCancelledOverHTTP(t *testing.T) {
	t.Setenv("XDG_RUNTIME_DIR", t.TempDir())
	maker := reach(func(ctx context.Context, _ *fakeEngine) error {
		_, c := found(t, userRuntimeDirs()[:1])
		doc, err := c.Jobs(ctx)
		if err == nil {
			err = c.Cancel(context.WithoutCancel(ctx), doc.Jobs[0].ID)
		}
		if err != nil {
			t.Error(err)
		}
		<-ctx.Done()
		return context.Cause(ctx)
	})
	o := collectOptions([]Option{WithHTTP("0"), WithOption(config.RestartType, config.RestartNone)})
	if err := run(t.Context(), "j", buildPipe, o, maker); !errors.Is(err, ErrCanceled) {
		t.Errorf("got %v", err)
	}
}

func TestHTTPOff(t *testing.T) {
	dirs := []string{filepath.Join(t.TempDir(), "run")}
	for _, args := range [][]string{{"run", "--http", "off"}, {"run", "-Dhttp.address=off"}} {
		h := newHarness(buildPipe, reach(func(context.Context, *fakeEngine) error {
			if jobs, err := discovery.List(dirs); err != nil || len(jobs) != 0 {
				t.Errorf("found %v, %v", jobs, err)
			}
			return nil
		}))
		h.http, h.runtimeDirs = "127.0.0.1:0", dirs
		if code := h.run(args); code != exitDone || strings.Contains(h.err.String(), "listening") {
			t.Errorf("exit code %d: %s", code, h.err.String())
		}
	}
}

// If the default port is in use, a job falls back to a free port. It does not do so for a port that
// was set explicitly.
func TestDefaultPortInUse(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	dirs := []string{filepath.Join(t.TempDir(), "run")}
	h := newHarness(buildPipe, reach(func(context.Context, *fakeEngine) error {
		entry, _ := found(t, dirs)
		if host, port, err := net.SplitHostPort(strings.TrimPrefix(entry.URL, "http://")); err != nil || host != "127.0.0.1" || port == "0" || strings.HasSuffix(taken.Addr().String(), ":"+port) {
			t.Errorf("the job listens at %s", entry.URL)
		}
		return nil
	}))
	h.http, h.runtimeDirs = taken.Addr().String(), dirs
	if code := h.run([]string{"run"}); code != exitDone {
		t.Errorf("exit code %d: %s", code, h.err.String())
	}
}

// A client that requested a savepoint can fetch its path even after the job has ended.
func TestResultOutlivesTheJob(t *testing.T) {
	dirs := []string{filepath.Join(t.TempDir(), "run")}
	told := make(chan string, 1)
	h := newHarness(buildPipe, reach(func(ctx context.Context, _ *fakeEngine) error {
		entry, c := found(t, dirs)
		trigger, err := c.Savepoint(ctx, entry.ID, rest.SavepointRequest{TargetDirectory: "/sp"})
		if err != nil {
			t.Error(err)
			return nil
		}
		go func() {
			for jobs, err := discovery.List(dirs); err != nil || len(jobs) > 0; jobs, err = discovery.List(dirs) {
				runtime.Gosched() // the engine has not returned yet
			}
			op, err := c.Wait(context.WithoutCancel(ctx), entry.ID, rest.KindSavepoint, trigger)
			if err != nil {
				t.Error(err)
			}
			told <- op.Location
		}()
		return nil
	}))
	h.http, h.runtimeDirs = "127.0.0.1:0", dirs
	if code := h.run([]string{"run", "--checkpoint-interval", "1h", "--checkpoint-dir", t.TempDir()}); code != exitDone {
		t.Errorf("exit code %d: %s", code, h.err.String())
	}
	if path := <-told; path != "/sp/savepoint-1" {
		t.Errorf("the client got the path %q", path)
	}
}

func TestReachableURL(t *testing.T) {
	for addr, want := range map[string]string{"127.0.0.1:0": "http://127.0.0.1:", "0.0.0.0:0": "http://127.0.0.1:"} {
		listener, err := listen(addr)
		if err != nil {
			t.Fatal(err)
		}
		l := server.Serve(listener, http.NewServeMux(), server.Access{}, slog.New(slog.DiscardHandler))
		if got := l.URL(); !strings.HasPrefix(got, want) {
			t.Errorf("%s: %s", addr, got)
		}
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	}
}

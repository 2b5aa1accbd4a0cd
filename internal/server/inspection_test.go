//go:build long

package server

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime/pprof"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// inspected is a real job with its server.
type inspected struct {
	*testing.T
	server *Server
	mux    *http.ServeMux
	// stop ends the job and waits for it.
	stop func()
}

func inspect(t *testing.T, build func(*stream.Job)) *inspected {
	o := local.Options{Parallelism: 1, Checkpoint: checkpoint.Options{Dir: checkpoint.Memory, Interval: time.Hour}}
	j := stream.NewJob("test") // A job of jobtest would show records in its errors.
	build(j)
	g, err := j.Build()
	expect.NoError(t, err)
	job, err := local.New(g, o)
	expect.NoError(t, err)
	recorder := observe.NewRecorder(time.Now)
	ctx, cancel := context.WithCancel(observe.NewContext(t.Context(), recorder))
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = job.Run(ctx) // The test cancels the job.
	}()
	i := &inspected{T: t, server: New(Config{Job: job, Recorder: recorder}), mux: http.NewServeMux(), stop: func() { cancel(); <-ended }}
	i.server.Register(i.mux)
	t.Cleanup(i.server.Close)
	t.Cleanup(i.stop)
	return i
}

// start sends a request in the background. It returns a function that waits for the response, checks
// its status code, and returns its body.
func (i *inspected) start(ctx context.Context, target string) func(code int) string {
	w, done := httptest.NewRecorder(), make(chan struct{})
	go func() {
		defer close(done)
		i.mux.ServeHTTP(w, httptest.NewRequestWithContext(ctx, "GET", target, nil))
	}()
	return func(code int) string {
		i.Helper()
		<-done
		if w.Code != code {
			i.Fatalf("%s: %d, want %d: %s", target, w.Code, code, w.Body)
		}
		return w.Body.String()
	}
}

func (i *inspected) wantError(target string, code int, says string) {
	i.Helper()
	if body := i.start(i.Context(), target)(code); !strings.Contains(body, says) {
		i.Errorf("%s: got %s, want %q", target, body, says)
	}
}

// inspectScripted runs a job in virtual time. Its operator "check" fails at the first negative number.
func inspectScripted(t *testing.T, test func(*inspected, *streamtest.Source[int])) {
	synctest.Test(t, func(t *testing.T) {
		in := streamtest.NewSource[int](t)
		var failed atomic.Bool
		i := inspect(t, func(j *stream.Job) {
			checked := stream.TryMap(in.Stream(j, "in"), func(n int) (int, error) {
				if n < 0 && !failed.Swap(true) {
					return 0, errors.New("negative")
				}
				return n, nil
			}, stream.ID("check"))
			stream.To(checked, "out", connector.Discard[int]())
		})
		synctest.Wait()
		test(i, in)
	})
}

func TestSample(t *testing.T) {
	inspectScripted(t, func(i *inspected, in *streamtest.Source[int]) {
		response := i.start(i.Context(), "/weir/sample?edge=out:0")
		synctest.Wait()
		i.wantError("/weir/sample?edge=out:0&wait=100", http.StatusConflict, "another client is sampling edge out:0")
		in.PushAt(time.UnixMilli(5), 7, 8)
		want := `{"edge":"out:0","type":"int","records":[{"subtask":0,"event-time":5,"text":"7","truncated":false},{"subtask":0,"event-time":5,"text":"8","truncated":false}]}`
		if got := response(http.StatusOK); got != want {
			i.Errorf("got  %s\nwant %s", got, want)
		}
	})
}

func TestSampleEndsAtARestart(t *testing.T) {
	inspectScripted(t, func(i *inspected, in *streamtest.Source[int]) {
		before, after := i.start(i.Context(), "/weir/sample?edge=check:0"), i.start(i.Context(), "/weir/sample?edge=out:0")
		synctest.Wait()
		in.PushAt(time.Now(), -1)
		if got := before(http.StatusOK); strings.Count(got, `"text":"-1"`) != 1 {
			i.Errorf("the edge to the failed operator has the sample %s", got)
		}
		if got := after(http.StatusConflict); !strings.Contains(got, "stopped running") {
			i.Errorf("the edge from the failed operator has the error %s", got)
		}
		<-time.After(time.Minute)
		i.start(i.Context(), "/weir/sample?edge=out:0")(http.StatusOK)
	})
}

func TestInspectionErrors(t *testing.T) {
	inspectScripted(t, func(i *inspected, _ *streamtest.Source[int]) {
		i.wantError("/weir/sample", http.StatusBadRequest, "edge is missing")
		i.wantError("/weir/sample?edge=out:0&records=201", http.StatusBadRequest, "from 1 to 200")
		i.wantError("/weir/sample?edge=out:0&records=0", http.StatusBadRequest, "from 1 to 200")
		i.wantError("/weir/sample?edge=out:0&wait=2s", http.StatusBadRequest, "milliseconds from 1 to 10000")
		i.wantError("/weir/profile?duration=-1", http.StatusBadRequest, "milliseconds from 1 to 30000")
		i.wantError("/weir/sample?edge=out:1", http.StatusNotFound, "has no edge")
		i.stop()
		i.wantError("/weir/sample?edge=out:0", http.StatusConflict, "not running")
		i.wantError("/weir/profile", http.StatusConflict, "has ended")
	})
}

// interruptions are the events that end a sample or a profile early.
var interruptions = map[string]func(s *Server, disconnect func()){
	"disconnect": func(_ *Server, disconnect func()) { disconnect() },
	"job ends":   func(s *Server, _ func()) { s.Linger(context.Background()) },
	"close":      func(s *Server, _ func()) { s.Close() },
}

func TestSampleIsInterrupted(t *testing.T) {
	for name, interrupt := range interruptions {
		inspectScripted(t, func(i *inspected, _ *streamtest.Source[int]) {
			ctx, disconnect := context.WithCancel(i.Context())
			defer disconnect()
			response, start := i.start(ctx, "/weir/sample?edge=out:0"), time.Now()
			synctest.Wait()
			interrupt(i.server, disconnect)
			response(http.StatusConflict)
			if time.Since(start) != 0 {
				i.Errorf("%s: the request took %v", name, time.Since(start))
			}
		})
	}
}

// profileOf decodes the body of a response.
func (i *inspected) profileOf(body string) (p rest.Profile) {
	i.Helper()
	if err := json.Unmarshal([]byte(body), &p); err != nil {
		i.Fatal(err)
	}
	return p
}

// The tests of profiles are not parallel, because a process has one profiler.
func TestProfileIsInterrupted(t *testing.T) {
	for name, interrupt := range interruptions {
		i := inspect(t, func(j *stream.Job) {
			stream.To(streamtest.NewSource[int](t).Stream(j, "in"), "out", connector.Discard[int]())
		})
		ctx, disconnect := context.WithCancel(t.Context())
		response := i.start(ctx, "/weir/profile?duration=30000")
		interrupt(i.server, disconnect)
		if p := i.profileOf(response(http.StatusOK)); p.Duration == 30_000 {
			t.Errorf("%s: the profile ran to its end", name)
		}
		disconnect()
	}
}

func TestProfileWhileTheProfilerIsInUse(t *testing.T) {
	if pprof.StartCPUProfile(io.Discard) == nil { // With -cpuprofile it is already in use.
		defer pprof.StopCPUProfile()
	}
	h := newHarness(t)
	h.refused("GET", "/weir/profile", "", http.StatusConflict, "only one can run at a time")
}

//go:noinline
func burnCPU(n int64) int64 {
	for range 100_000 {
		n = n*6364136223846793005 + 1
	}
	return n
}

// pathTo returns the names from f to the first frame whose name ends with function, or nil.
func pathTo(f rest.Frame, function string) []string {
	if strings.HasSuffix(f.Name, function) {
		return []string{f.Name}
	}
	for _, child := range f.Children {
		if path := pathTo(child, function); path != nil {
			return append([]string{f.Name}, path...)
		}
	}
	return nil
}

func TestProfileAttributesTimeToAChainedOperator(t *testing.T) {
	i := inspect(t, func(j *stream.Job) {
		numbers := stream.From(j, "in", datagen.Source(-1, func(n int64) int64 { return n }))
		light := stream.Map(numbers, func(n int64) int64 { return n + 1 }, stream.ID("light"))
		stream.To(stream.Map(light, burnCPU, stream.ID("heavy")), "out", connector.Discard[int64]())
	})
	// A short profile on a busy machine may have no sample of the function.
	for found := false; !found; {
		p := i.profileOf(i.start(t.Context(), "/weir/profile?duration=100")(http.StatusOK))
		for _, op := range append(p.Operators, rest.OperatorProfile{Root: p.Other}) {
			path := pathTo(op.Root, "server.burnCPU")
			if path == nil {
				continue
			}
			found = true
			upstream := slices.ContainsFunc(path, func(name string) bool { return strings.Contains(name, "Task") || strings.Contains(name, "connection") })
			if op.Operator != "heavy" || upstream || op.Root.Value <= 0 || p.Duration != 100 || strings.ContainsAny(strings.Join(path, ""), "[/") {
				t.Errorf("operator %q has %d of %d ms, and the stack %q", op.Operator, op.Root.Value, p.Duration, path)
			}
			t.Log(path)
		}
	}
}

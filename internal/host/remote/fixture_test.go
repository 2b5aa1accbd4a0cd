package remote_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"runtime/pprof"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/host/remote"
	"github.com/weirstream/weir/internal/host/remote/frame"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/testhost"
	"github.com/weirstream/weir/internal/testutil/testparallel"
	"github.com/weirstream/weir/stream"
)

var patience = flag.Duration("patience", 2*time.Minute, "time after which a job on the test host counts as hanging")

var shareVertices = flag.Bool("share-vertices", false, "let the stages of all test jobs share vertices")

// TestMain also fails if a goroutine of Weir outlives the tests.
func TestMain(m *testing.M) {
	testparallel.AtLeast(8)
	code := m.Run()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	for code == 0 && leftGoroutines() != "" {
		if !backoff.Sleep(ctx, time.Millisecond) {
			fmt.Fprintf(os.Stderr, "goroutines are left:\n%s", leftGoroutines())
			code = 1
		}
	}
	cancel()
	os.Exit(code)
}

func leftGoroutines() string {
	dump := make([]byte, 1<<20)
	others := strings.Split(string(dump[:runtime.Stack(dump, true)]), "\n\n")[1:]
	return strings.Join(slices.DeleteFunc(others, func(stack string) bool { return !strings.Contains(stack, "weirstream/weir") }), "\n\n")
}

// fixture is a job with its output and its storages. A test may change the fields before each start.
type fixture struct {
	*testing.T
	ctx context.Context
	out *database
	// checkpoints serves chk://, and savepoints serves save://.
	checkpoints, savepoints *bucket
	job                     remote.Job
	host                    testhost.Config
	// byStage overrides the parallelism of each stage, unless it is nil.
	byStage []int
	// inSlot changes the job of one child, unless it is nil.
	inSlot func(slot int, job *remote.Job)
}

// newFixture marks the test as parallel. The job has parallelism 2 and frequent checkpoints.
func newFixture(t *testing.T) *fixture {
	t.Parallel()
	ctx, cancel := context.WithTimeoutCause(t.Context(), *patience, errHangs)
	t.Cleanup(cancel)
	f := &fixture{T: t, ctx: ctx, out: newDatabase(), checkpoints: newBucket("chk"), savepoints: newBucket("save")}
	f.job = remote.Job{
		Parallelism: 2, BufferTimeout: time.Millisecond, WatermarkInterval: 2 * time.Millisecond,
		Checkpoint: checkpoint.Options{Dir: "chk://bucket/jobs", Interval: 10 * time.Millisecond},
		Schemes:    []storage.Scheme{f.checkpoints, f.savepoints},
		Logger:     slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})),
	}
	f.job.ShareVertices = shareVertices
	f.host = testhost.Config{JobID: "first", MaxDelay: time.Millisecond}
	return f
}

var errHangs = errors.New("the job hangs")

func (f *fixture) must(err error) {
	f.Helper()
	expect.NoError(f.T, err)
}

// build sets the graph of the job. The stream that define returns goes to f.out.
func (f *fixture) build(define func(*stream.Job) stream.Stream[record]) {
	f.Helper()
	j := stream.NewJob("test")
	stream.To(define(j), "out", f.out)
	var err error
	f.job.Graph, err = j.Build()
	f.must(err)
}

// execution is a job that runs in the background.
type execution struct {
	*fixture
	// Host is nil in the embedded runner.
	*testhost.Host
	ended chan struct{}
	err   error
}

// background calls run until the test ends.
func (f *fixture) background(run func(context.Context) error) *execution {
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(f.ctx))
	e := &execution{fixture: f, ended: make(chan struct{})}
	go func() {
		defer close(e.ended)
		e.err = run(ctx)
	}()
	canceled := make(chan struct{})
	stop := context.AfterFunc(f.ctx, func() {
		defer close(canceled)
		if errors.Is(context.Cause(f.ctx), errHangs) {
			var stacks bytes.Buffer
			_ = pprof.Lookup("goroutine").WriteTo(&stacks, 1) // A buffer does not fail.
			f.Log(&stacks)
		}
		cancel(context.Cause(f.ctx))
	})
	f.Cleanup(func() {
		if !stop() {
			<-canceled // The function must not log after the test has ended.
		}
		cancel(nil)
		<-e.ended
	})
	return e
}

// start runs the job on a new test host.
func (f *fixture) start() *execution {
	f.Helper()
	c, job, inSlot := f.host, f.job, f.inSlot
	var err error
	c.Plan, err = testhost.PlanOf(job)
	f.must(err)
	c.Plan.Fingerprint = cmp.Or(f.host.Plan.Fingerprint, c.Plan.Fingerprint)
	copy(c.Plan.Parallelism, f.byStage)
	c.Launch = testhost.Goroutines(func(slot int) remote.Job {
		own := job
		if inSlot != nil {
			inSlot(slot, &own)
		}
		return own
	})
	host := testhost.New(c)
	e := f.background(host.Run)
	e.Host = host
	return e
}

// wait returns the result of the job.
func (e *execution) wait() error {
	<-e.ended
	return e.err
}

// finish waits until the job has ended without an error.
func (e *execution) finish() {
	e.Helper()
	e.must(e.wait())
}

// await waits until the condition holds. The job must keep running.
func (e *execution) await(what string, condition func() bool) {
	e.Helper()
	for !condition() {
		if !e.runsAfter(2 * time.Millisecond) {
			e.Fatalf("the job has ended before %s: %v", what, e.err)
		}
	}
}

// runsAfter reports whether the job still runs after a pause.
func (e *execution) runsAfter(pause time.Duration) bool {
	select {
	case <-e.ended:
		return false
	case <-time.After(pause):
		return true
	}
}

// awaitRows waits until at least n records with a label are committed.
func (e *execution) awaitRows(label string, n int) {
	e.Helper()
	e.await(fmt.Sprintf("%d records %q were committed", n, label), func() bool { return len(e.out.labeled(label)) >= n })
}

// checkpoint waits until the cluster has completed a checkpoint that has begun after the call.
func (e *execution) checkpoint() {
	e.Helper()
	e.await("a checkpoint", func() bool { return e.Request(frame.Checkpoint, "") == nil })
}

// wantFailure waits for the failure of the job, and checks its class and its message.
func (e *execution) wantFailure(fatal bool, parts ...string) {
	e.Helper()
	failure, ok := errors.AsType[*testhost.Failure](e.wait())
	if !ok || failure.Fatal != fatal {
		e.Fatalf("got %#v, want a failure with Fatal = %t", e.err, fatal)
	}
	expect.Error(e.T, failure, parts...)
}

// wantRows compares the committed records with a label, in any order.
func (f *fixture) wantRows(label string, want []record) {
	f.Helper()
	order := func(a, b record) int {
		return cmp.Or(cmp.Compare(a.Index, b.Index), cmp.Compare(a.Key, b.Key), cmp.Compare(a.Value, b.Value))
	}
	got := f.out.labeled(label)
	slices.SortFunc(got, order)
	slices.SortFunc(want, order)
	for i := range max(len(got), len(want)) {
		if i >= min(len(got), len(want)) || order(got[i], want[i]) != 0 {
			f.Errorf("%q has %d records, want %d; the first difference: got %v, want %v",
				label, len(got), len(want), got[i:min(i+1, len(got))], want[i:min(i+1, len(want))])
			return
		}
	}
}

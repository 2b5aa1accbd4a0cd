package streamtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/stream"
)

// Run runs a whole job to completion on the production engine and returns the records of the stream
// that build returns, as an exactly-once sink would publish them. The order between keys is not
// defined. If the job fails, the test fails.
//
// If opts contain crashes, Run first runs the job without them to count its records. It then runs
// the job with the crashes, restarts it from the last in-memory checkpoint after each crash, and
// returns the records of that run.
//
// build is called once per attempt. It must create the job's sources, which must be bounded and
// replayable, like stream.FromSlice. Checkpoint and restart settings that build makes are ignored.
func Run[T any](t testing.TB, build func(*stream.Job) stream.Stream[T], opts ...RunOption) []T {
	t.Helper()
	s, err := runConfigOf(opts)
	if err != nil {
		t.Fatal(err)
	}
	got, records := runWithoutCrashes(t, build, s)
	if len(s.crashes) > 0 {
		got = runWithCrashes(t, build, s, records)
	}
	return got
}

// Survives runs a job twice, first without crashes and then with the crashes in opts, of which
// there must be at least one. It fails the test unless both runs emit the same records, in any
// order. Records are compared as by Output.Expect. Survives returns the records of the run without
// crashes. See Run for the requirements on build.
func Survives[T any](t testing.TB, build func(*stream.Job) stream.Stream[T], opts ...RunOption) []T {
	t.Helper()
	s, err := runConfigOf(opts)
	if err != nil {
		t.Fatal(err)
	}
	if len(s.crashes) == 0 {
		t.Fatal("Survives needs a crash: pass AtRecord, AfterCheckpoint or AtRandom")
	}
	want, records := runWithoutCrashes(t, build, s)
	got := runWithCrashes(t, build, s, records)
	if lost, extra := compare(want, got); len(lost)+len(extra) > 0 {
		form := verb(head(lost), head(extra))
		t.Errorf("the job emits different records with crashes than without: %s lost, %s extra\nlost %s\nextra %s",
			count(lost), count(extra), list(form, head(lost)), list(form, head(extra)))
	}
	return want
}

// runWithoutCrashes runs a job once. It returns the job's output and the number of records that its
// sources emitted.
func runWithoutCrashes[T any](t testing.TB, build func(*stream.Job) stream.Stream[T], s runConfig) ([]T, int64) {
	t.Helper()
	out := collect.NewExactlyOnce[T]()
	job := makeJob(t, build, out, s, mem.New(), nil)
	if err := job.Run(t.Context()); err != nil {
		t.Fatalf("the job failed: %v", err)
	}
	return out.Values(), job.Status().RecordsIn
}

// runWithCrashes runs a job with the crashes of s and returns its output. records is the number of
// records that the sources emit in a run without crashes.
func runWithCrashes[T any](t testing.TB, build func(*stream.Job) stream.Stream[T], s runConfig, records int64) []T {
	t.Helper()
	out, blobs := collect.NewExactlyOnce[T](), mem.New()
	if s.every == 0 {
		s.every = max(records/8, 1)
	}
	for i, left := 0, records; ; i++ {
		var crash Crash
		if i < len(s.crashes) {
			crash = s.crashes[i].draw(left, s.every)
		}
		p := newPace(crash.record)
		job := makeJob(t, build, out, s, blobs, p)
		covered, crashed, err := drive(t.Context(), job, p, s.every, crash)
		if err != nil {
			t.Fatalf("attempt %d: the job failed: %v", i+1, err)
		}
		if !crashed {
			reportUnreached(t, s.crashes[min(i, len(s.crashes)):], i+1, p.emitted)
			return out.Values()
		}
		left -= covered
		if crash.then > 0 {
			s.parallelism = crash.then
		}
		t.Logf("attempt %d: injected %v; the next attempt resumes after record %d of %d%s", i+1, crash, records-left, records, parallelismSuffix(s.parallelism))
	}
}

func parallelismSuffix(parallelism int) string {
	if parallelism == 0 {
		return ""
	}
	return fmt.Sprintf(", with parallelism %d", parallelism)
}

// reportUnreached reports the crashes that had not happened when the job finished. A random crash
// is only logged; any other crash fails the test.
func reportUnreached(t testing.TB, crashes []Crash, start int, emitted int64) {
	t.Helper()
	for _, c := range crashes {
		text := fmt.Sprintf("%v of attempt %d was not reached: the sources ended after %d records", c, start, emitted)
		if !c.random {
			t.Fatal(text)
		}
		t.Log(text)
	}
}

// makeJob builds a job that writes to out. If p is not nil, it paces the job's sources.
func makeJob[T any](t testing.TB, build func(*stream.Job) stream.Stream[T], out *collect.Sink[T], config runConfig, blobs storage.Blobs, p *pace) *local.Job {
	t.Helper()
	j, s := describe(t, build)
	stream.To(s, outputID, out)
	g, o := plan(t, j, config, blobs)
	for _, n := range g.Nodes {
		if err := paceSource(n, p); err != nil {
			t.Fatal(err)
		}
	}
	job, err := local.New(g, o)
	if err != nil {
		t.Fatal(err)
	}
	return job
}

// describe calls a test's build function with a new job, and returns the job and the stream that
// the test checks.
func describe[T any](t testing.TB, build func(*stream.Job) stream.Stream[T]) (*stream.Job, stream.Stream[T]) {
	t.Helper()
	if build == nil {
		t.Fatal("the build function is nil")
	}
	j := stream.NewJob("test")
	s := build(j)
	if reflect.ValueOf(s).IsZero() {
		t.Fatal("the build function returned a zero Stream; it must return the stream whose records the test checks")
	}
	return j, s
}

// plan returns the graph of a job and the options for one attempt, which does not restart and takes
// checkpoints only on request.
func plan(t testing.TB, j *stream.Job, config runConfig, blobs storage.Blobs) (*graph.Graph, local.Options) {
	t.Helper()
	g, err := j.Build()
	if err != nil {
		t.Fatalf("the job cannot be built: %v", err)
	}
	code := j.Options()
	// The first periodic checkpoint comes at a random point of the interval, but after MinPause.
	const never = 24 * time.Hour
	o := local.Options{
		Parallelism: cmp.Or(config.parallelism, code.Parallelism), MaxParallelism: code.MaxParallelism, Storage: blobs,
		Checkpoint: checkpoint.Options{Interval: never, MinPause: never}, Restart: checkpoint.None{},
		BufferTimeout: code.BufferTimeout, WatermarkInterval: code.WatermarkInterval, RuntimeMode: code.RuntimeMode,
		Logger: logger(t),
	}
	if config.backend == stream.LSM {
		o.StateBackend = local.LSM
		o.LSMMemory = memory.NoBudget
		o.LSMDir = t.TempDir()
	}
	return g, o
}

// paceSource checks that a source is bounded and, if p is not nil, puts it under the control of p.
// It ignores other nodes.
func paceSource(n *graph.Node, p *pace) error {
	source, ok := n.Body.(stage.SourceFactory)
	if !ok {
		return nil
	}
	if !source.Bounded() {
		return fmt.Errorf("source %q is unbounded; Run and Survives need bounded sources, such as stream.FromSlice", n.ID)
	}
	if p != nil {
		n.Body = pacedFactory{source, p}
	}
	return nil
}

// drive runs one attempt and triggers its checkpoints until the attempt crashes or finishes.
// covered is the number of this attempt's source records that its last checkpoint includes.
func drive(ctx context.Context, job *local.Job, p *pace, every int64, crash Crash) (covered int64, crashed bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- job.Run(ctx) }()
	for taken := 1; ; taken++ {
		p.release(every)
		select {
		case err = <-done:
			crashed, err = classifyExit(err)
			return covered, crashed, err
		case <-p.reached:
		}
		if _, err := job.Checkpoint(ctx); err != nil {
			cancel()
			return covered, false, errors.Join(err, <-done)
		}
		covered = p.emittedCount()
		if taken == crash.checkpoint {
			p.crash()
			crashed, err = classifyExit(<-done)
			return covered, crashed, err
		}
	}
}

// head returns the first ten values, to keep failure messages short.
func head[T any](vals []T) []T { return vals[:min(len(vals), 10)] }

func count[T any](vals []T) string {
	if len(vals) == 1 {
		return "1 record"
	}
	return fmt.Sprintf("%d records", len(vals))
}

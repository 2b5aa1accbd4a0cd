//go:build long

package tables

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/funcsink"
	"github.com/weirstream/weir/connector/ratelimit"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/control/setaside"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/host/remote"
	"github.com/weirstream/weir/internal/host/remote/frame"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/testhost"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// Order has the name that testdata/95935b5f-null has stored.
type Order struct {
	ID, Cents int64
	// Refund is nil for NULL.
	Refund json.RawMessage
}

func (o Order) id() int64 { return o.ID }

// rollout runs one job with a series of programs on one host. Each resumes from the savepoint of the last stop.
type rollout struct {
	t              *testing.T
	onFlink        bool
	dir, savepoint string
	// ready reports whether the run may end. The method input sets it.
	ready func() bool
	// notes are those of the check before the last run.
	notes string

	mu sync.Mutex
	// received has the upserts of the last run by sink.
	received map[string][]upsert
}

// release is one run of a rollout.
type release struct {
	// executable is a new one if it is empty.
	executable  string
	parallelism int
	// interval is that of the checkpoints, and an hour by default.
	interval        time.Duration
	rewinds, killed bool
	// setAside has the operators that set their bad records aside.
	setAside []string
}

func onBothHosts(t *testing.T, test func(*testing.T, *rollout)) {
	for _, host := range []string{"embedded", "flink"} {
		t.Run(host, func(t *testing.T) { test(t, &rollout{t: t, onFlink: host == "flink", dir: t.TempDir()}) })
	}
}

// input returns the next n records of a sequence. Records with the ID 0 are removed. Some follow the sequence,
// so that a run without input can find out that the job is running.
func (r *rollout) input(j *stream.Job, n int, all []item) stream.Stream[item] {
	q := &quota{n, make(chan struct{})}
	r.ready = func() bool {
		select {
		case <-q.spent:
			return true
		default:
			return false
		}
	}
	source := unbounded{datagen.FromSlice(slices.Concat(all, make([]item, 20)))}
	in := stream.FromWith(j, "in", ratelimit.Limit(source, q), []stream.Option{stream.Parallelism(1)})
	return stream.Filter(in, func(i item) bool { return i.ID != 0 }, stream.Parallelism(1))
}

// numbered returns the items with the IDs from 1 to n.
func numbered(n int64) (all []item) {
	for id := range n {
		all = append(all, item{ID: id + 1, N: 100})
	}
	return all
}

// to writes a table to a sink that is not exactly-once.
func (r *rollout) to(t items, id string, opts ...stream.Option) {
	table.To(t, id, funcsink.New(func(_ context.Context, batch []upsert) error {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.received[id] = append(r.received[id], batch...)
		return nil
	}), opts...)
}

// wantReceived checks the numbers of upserts that the sinks have received in the last run.
func (r *rollout) wantReceived(want map[string]int) {
	r.t.Helper()
	got := map[string]int{}
	for id, upserts := range r.received {
		got[id] = len(upserts)
	}
	if !maps.Equal(got, want) {
		r.t.Errorf("the sinks have received %v upserts, want %v", got, want)
	}
}

func (r *rollout) wantNotes(parts ...string) {
	r.t.Helper()
	for _, part := range parts {
		if !strings.Contains(r.notes, part) {
			r.t.Errorf("the notes lack %q:\n%s", part, r.notes)
		}
	}
}

func (r *rollout) deploy(rel release, build func(*stream.Job)) {
	r.t.Helper()
	expect.NoError(r.t, r.try(rel, build))
}

// try runs a program until it is ready, and then stops or kills it.
func (r *rollout) try(rel release, build func(*stream.Job)) error {
	j := stream.NewJob("test")
	runAs(j, cmp.Or(rel.executable, rand.Text()))
	build(j)
	g, err := j.Build()
	expect.NoError(r.t, err)
	for _, n := range g.Nodes {
		if slices.Contains(rel.setAside, n.ID) {
			expect.NoError(r.t, setaside.Add(g, n, r.t.TempDir(), setaside.Options{}))
		}
	}
	r.received = map[string][]upsert{}
	run, stop := r.host(g, rel)
	ctx, cancel := context.WithTimeout(r.t.Context(), 2*time.Minute)
	defer cancel()
	done := make(chan error, 1)
	go func() {
		done <- run(ctx)
		cancel()
	}()
	for backoff.Sleep(ctx, 5*time.Millisecond) {
		if !r.ready() {
			continue
		}
		if rel.killed {
			cancel()
			<-done
			return nil
		}
		if path, err := stop(); err == nil { // Otherwise the job is starting, or has failed.
			r.savepoint = path
			break
		}
	}
	return <-done
}

func (r *rollout) host(g *graph.Graph, rel release) (run func(context.Context) error, stop func() (savepoint string, _ error)) {
	o := local.Options{
		Parallelism: cmp.Or(rel.parallelism, 2), MaxParallelism: 16, RestorePath: r.savepoint, Rewind: rel.rewinds, Restart: checkpoint.None{},
		Checkpoint: checkpoint.Options{Dir: r.dir, Interval: cmp.Or(rel.interval, time.Hour)}, Logger: slog.New(slog.DiscardHandler),
	}
	if r.savepoint != "" {
		check, err := local.CheckRestore(r.t.Context(), g, o)
		expect.NoError(r.t, err)
		r.notes = strings.Join(check.Notes, "\n")
	}
	if !r.onFlink {
		job, err := local.New(g, o)
		expect.NoError(r.t, err)
		return job.Run, func() (string, error) { return job.StopWithSavepoint(r.t.Context(), r.t.TempDir()) }
	}
	job := remote.Job{ // The test host is slow with many subtasks.
		Graph: g, Parallelism: min(o.Parallelism, 3), MaxParallelism: o.MaxParallelism, Checkpoint: o.Checkpoint, Logger: o.Logger, Restore: remote.Restore{Rewind: o.Rewind},
	}
	plan, err := testhost.PlanOf(job)
	expect.NoError(r.t, err)
	host := testhost.New(testhost.Config{Plan: plan, Launch: testhost.Goroutines(func(int) remote.Job { return job }), JobID: rand.Text(), Savepoint: r.savepoint})
	return host.Run, func() (string, error) {
		path := filepath.Join(r.t.TempDir(), "stop-weir")
		return path, host.Request(frame.Stop, path)
	}
}

// backdate removes the members from the savepoint that earlier releases lack, and applies further edits.
func (r *rollout) backdate(edits ...func(*snapshot.Operator)) {
	path := filepath.Join(r.savepoint, snapshot.MetadataName)
	data, err := os.ReadFile(path)
	expect.NoError(r.t, err)
	m, err := snapshot.DecodeMetadata(data)
	expect.NoError(r.t, err)
	m.Stopped = false
	for i := range m.Operators {
		m.Operators[i].Table = nil
		for _, edit := range edits {
			edit(&m.Operators[i])
		}
	}
	data, err = snapshot.EncodeMetadata(m)
	expect.NoError(r.t, err)
	expect.NoError(r.t, os.WriteFile(path, data, 0o600))
}

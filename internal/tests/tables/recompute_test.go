//go:build long

package tables

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/tabletest"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
)

// rareCheckpoints lets a job have exactly-once sinks.
var rareCheckpoints = checkpoint.Options{Dir: checkpoint.Memory, Interval: time.Hour}

// scaled returns a join function that multiplies N.
func scaled(factor int64) func(a, b item) item {
	return func(a, _ item) item { return item{N: factor * a.N} }
}

// scaledJob joins n orders with one of them, and writes the results to out.
type scaledJob struct {
	n, factor int64
	// executable is empty for the running executable.
	executable string
	// source and join are the options of these calls.
	source, join []stream.Option

	gate  *jobtest.Gate
	out   *collect.Sink[upsert]
	calls *atomic.Int64
}

func (s *scaledJob) build(j *stream.Job) {
	s.out = collect.NewExactlyOnce[upsert]()
	table.To(s.results(j), "out", s.out)
}

func (s *scaledJob) results(j *stream.Job) items {
	runAs(j, s.executable)
	s.calls = new(atomic.Int64)
	var changes []item
	for id := range s.n {
		changes = append(changes, item{ID: id + 1, Ref: 1, N: id + 1})
	}
	orders := table.Latest(stream.KeyBy(jobtest.Script(j, "in", heldAfter(s.gate, changes...)...), item.GetID), "orders", s.source...)
	return table.JoinOn(orders, orders, "on", item.Reference, func(a, b item) item { s.calls.Add(1); return scaled(s.factor)(a, b) }, s.join...)
}

func (s *scaledJob) stop(t *testing.T) string {
	s.gate = jobtest.NewGate()
	return jobtest.StopAtGate(t, local.Options{Parallelism: 2, MaxParallelism: 4, Checkpoint: rareCheckpoints}, s.gate, s.build)
}

// resume checks the notes of the restore, and runs the job. Its rows must have the given factor.
func (s *scaledJob) resume(t *testing.T, path string, factor int64, notes ...string) {
	t.Helper()
	s.gate = jobtest.NewGate()
	s.gate.Open()
	o, j := local.Options{Parallelism: 3, RestorePath: path, Checkpoint: rareCheckpoints}, stream.NewJob("test")
	s.build(j)
	g, err := j.Build()
	expect.NoError(t, err)
	check, err := local.CheckRestore(t.Context(), g, o)
	expect.NoError(t, err)
	if !slices.EqualFunc(check.Notes, notes, strings.HasPrefix) {
		t.Errorf("the notes are %q, want %q", check.Notes, notes)
	}
	jobtest.Run(t, o, s.build)
	want := rows{}
	for id := range s.n {
		want[id+1] = item{N: factor * (id + 1)}
	}
	tabletest.ExpectRows(t, s.out.Values(), want)
}

func TestAnotherExecutableComputesTheTablesAgain(t *testing.T) {
	t.Parallel()
	const variable, n = "WEIR_TEST_SAVEPOINT", 50_000 // So many rows fill the queues.
	old := &scaledJob{n: n, factor: 1}
	if path := os.Getenv(variable); path != "" {
		expect.NoError(t, os.CopyFS(path, os.DirFS(old.stop(t))))
		return
	}
	self, err := os.Executable()
	expect.NoError(t, err)
	content, err := os.ReadFile(self)
	expect.NoError(t, err)
	other, path := filepath.Join(t.TempDir(), filepath.Base(self)), filepath.Join(t.TempDir(), "savepoint")
	expect.NoError(t, os.WriteFile(other, append(content, 0), 0o700))
	cmd := exec.CommandContext(t.Context(), other, "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), variable+"="+path)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	changed := &scaledJob{n: n, factor: 2}
	changed.resume(t, path, 2, `the rows of "on", "out" are computed again, because another executable wrote the snapshot`)
	if changed.calls.Load() != n {
		t.Errorf("the function was called %d times for %d rows", changed.calls.Load(), n)
	}
}

func TestVersionsDecideWhetherTablesAreComputedAgain(t *testing.T) {
	t.Parallel()
	const again, kept = `the rows of "on", "out" are computed again, because the snapshot has `, `the rows of "on", "out" are kept, because they still have `
	v := func(n int) []stream.Option { return []stream.Option{table.Version(n)} }
	for name, c := range map[string]struct {
		before, after scaledJob
		factor        int64
		notes         []string
	}{
		"same executable":   {factor: 1},
		"source unchanged":  {scaledJob{source: v(1)}, scaledJob{executable: "new", source: v(1)}, 1, []string{kept + "version 1"}},
		"join unchanged":    {scaledJob{join: v(0)}, scaledJob{executable: "new", join: v(0)}, 1, []string{kept + "version 0"}},
		"source changed":    {scaledJob{source: v(1)}, scaledJob{source: v(2)}, 2, []string{again + "version 1 and the job has version 2"}},
		"one of two change": {scaledJob{source: v(1), join: v(5)}, scaledJob{source: v(1), join: v(4)}, 2, []string{again + "version 1+5 and the job has version 1+4"}},
		"added":             {scaledJob{}, scaledJob{join: v(1)}, 2, []string{again + "no version and the job has version 1"}},
		"removed":           {scaledJob{join: v(1)}, scaledJob{}, 2, []string{again + "version 1 and the job has no version"}},
	} {
		t.Run(name, func(t *testing.T) {
			c.before.n, c.before.factor, c.after.n, c.after.factor = 20, 1, 20, 2
			c.after.resume(t, c.before.stop(t), c.factor, c.notes...)
			if c.after.calls.Load() != 20*(c.factor-1) {
				t.Errorf("the function was called %d times", c.after.calls.Load())
			}
		})
	}
}

// No operator of this job waits for a load, and it takes no checkpoint after the restore.
func TestChangesFollowANewVersionAtOnce(t *testing.T) {
	pipeline := func(version int, factor int64) func(stream.Stream[item]) stream.Stream[change] {
		return func(s stream.Stream[item]) stream.Stream[change] {
			orders := tabletest.Latest(s, "orders")
			joined := table.JoinOn(orders, orders, "on", item.Reference, scaled(factor), table.Version(version))
			return table.Changes(table.GroupBy(joined, "totals", item.GetRef, tabletest.Totals(item.GetN)), "changes")
		}
	}
	h := streamtest.New(t, pipeline(1, 1))
	h.Push(item{ID: 1, Ref: 1, N: 5}, item{ID: 2, Ref: 1, N: 7})
	stored := streamtest.From(h.Snapshot())
	changed, same := streamtest.New(t, pipeline(2, 10), stored, streamtest.Parallelism(3)), streamtest.New(t, pipeline(2, 1), stored)
	absent := item{ID: 9, Deleted: true} // The first step starts the job.
	changed.Push(absent)
	changed.Expect(change{Old: &item{ID: 2, Ref: 12, N: 7}, New: &item{ID: 2, Ref: 120, N: 70}})
	same.Push(absent)
	same.Expect()
}

func TestReadsAndEnrichWaitForTheNewRows(t *testing.T) {
	t.Parallel()
	in := streamtest.NewSource[item](t)
	probes := streamtest.NewSource[item](t)
	view := table.NewView[int64, item]()
	factor := int64(1)
	entered := make(chan struct{})
	release := make(chan struct{})
	enter := sync.OnceFunc(func() { close(entered) })
	job := streamtest.Start(t, func(j *stream.Job) stream.Stream[item] {
		runAs(j, factor)
		orders, factor := tabletest.Latest(in.Stream(j, "in"), "orders"), factor
		joined := table.Join(orders, orders, "joined", func(a, b item) item {
			if factor == 2 {
				enter()
				<-release
			}
			return scaled(factor)(a, b)
		})
		table.Serve(joined, "view", view)
		return table.Enrich(stream.KeyBy(probes.Stream(j, "probes"), item.GetID), joined, "enrich", func(_ item, row *item) item { return *row })
	})
	in.Push(item{ID: 1, N: 5})
	job.Stop()
	factor = 2
	probes.Push(item{ID: 1})
	job.Restore()
	<-entered
	_, _, err := view.Get(t.Context(), 1)
	close(release)
	expect.ErrorIs(t, err, state.ErrNotReady)
	row, _, err := view.Get(t.Context(), 1)
	for errors.Is(err, state.ErrNotReady) && backoff.Sleep(t.Context(), time.Millisecond) {
		row, _, err = view.Get(t.Context(), 1)
	}
	if err != nil || row.N != 10 {
		t.Errorf("the first read returns %v, %v", row, err)
	}
	job.Expect(item{N: 10})
}

package jobtest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/location"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// StorageSetup describes the storage on which a test job runs.
type StorageSetup struct {
	Scheme storage.Scheme
	// Dir and Other are URLs of empty locations, in different buckets if the storage has buckets.
	Dir, Other string
	// Large is the size of the job's state in bytes. With 0 the state is minimal.
	Large int
}

// rounds is the number of records per key.
const rounds = 6

// jobKeys returns the keys of a storageJob.
func jobKeys() []string {
	keys := make([]string, 20)
	for i := range keys {
		keys[i] = fmt.Sprint("k", i)
	}
	return keys
}

// storageJob is one job on a Place, over all its runs.
type storageJob struct {
	*testing.T
	StorageSetup
	gates []*Gate
	out   *collect.Sink[string]
	// where is Place.Dir unless the job has moved.
	where string
}

func newStorageJob(t *testing.T, p StorageSetup) *storageJob {
	l := &storageJob{T: t, StorageSetup: p, out: collect.NewExactlyOnce[string](), where: p.Dir}
	for range rounds {
		l.gates = append(l.gates, NewGate())
	}
	return l
}

// build defines a job that counts the records of each key. A gate follows each round.
func (l *storageJob) build(j *stream.Job) {
	var items []Item[string]
	for i, g := range l.gates {
		for _, k := range jobKeys() {
			items = append(items, R(k, int64(i+1)))
		}
		items = append(items, Hold[string](g))
	}
	s := Splits(j, "in", 0, items)
	stream.To(stream.Process(stream.KeyBy(s, func(s string) string { return s }), "count", func(r *state.Registry) *tally {
		return &tally{n: state.ValueIn[int64](r, "n"), load: state.ValueIn[string](r, "load"), size: l.Large / len(jobKeys())}
	}), "out", l.out)
}

// tally counts the records of a key, and emits "key=count".
type tally struct {
	n    state.Value[int64]
	load state.Value[string]
	size int
}

func (f *tally) Process(c *stream.Ctx[string, string], _ string) error {
	n, err := f.n.Get()
	if err != nil {
		return err
	}
	c.Emit(fmt.Sprintf("%s=%d", c.Key(), n+1))
	if f.size > 0 {
		// Random data keeps its size when it is compressed.
		if err := f.load.Set(noise(f.size, uint64(n)+uint64(c.Key()[len(c.Key())-1]))); err != nil {
			return err
		}
	}
	return f.n.Set(n + 1)
}

func noise(n int, seed uint64) string {
	b := make([]byte, n)
	x := seed*2654435761 + 1
	for i := range b {
		x ^= x << 13
		x ^= x >> 7
		x ^= x << 17
		b[i] = byte(x >> 32)
	}
	return string(b)
}

// counts returns the expected output of the first n rounds.
func counts(n int) []string {
	var all []string
	for i := range n {
		for _, k := range jobKeys() {
			all = append(all, fmt.Sprintf("%s=%d", k, i+1))
		}
	}
	slices.Sort(all)
	return all
}

// wantOutput waits for the output of the first rounds and checks that there is no other output.
func (l *storageJob) wantOutput(rounds int) {
	l.Helper()
	ctx, cancel := context.WithTimeout(l.Context(), time.Minute)
	defer cancel()
	if err := l.out.Wait(ctx, rounds*len(jobKeys())); err != nil {
		l.Error(err)
	}
	if got := slices.Sorted(slices.Values(l.out.Values())); !slices.Equal(got, counts(rounds)) {
		l.Fatalf("after %d rounds the output is\n%v, want\n%v", rounds, got, counts(rounds))
	}
}

// jobRun is one run of a storageJob.
type jobRun struct {
	*storageJob
	job    *local.Job
	ctx    context.Context
	cancel context.CancelFunc
	done   chan error
	events chan local.Event
}

func (l *storageJob) start(o local.Options) *jobRun {
	l.Helper()
	i := &jobRun{storageJob: l, done: make(chan error, 1), events: make(chan local.Event, 10000)}
	i.ctx, i.cancel = context.WithTimeout(l.Context(), 5*time.Minute)
	o.Checkpoint.Dir, o.Schemes = l.where, []storage.Scheme{l.Scheme}
	if o.Checkpoint.Interval == 0 {
		o.Checkpoint.Interval = 20 * time.Millisecond
	}
	o.Checkpoint.Retained = 2
	if o.Restart == nil {
		o.Restart = checkpoint.None{}
	}
	o.OnEvent = func(e local.Event) { i.events <- e }
	i.job = Job(l.T, o, l.build)
	go func() { i.done <- i.job.Run(i.ctx) }()
	return i
}

// wait returns the next event of a kind.
func (i *jobRun) wait(kind local.EventKind) local.Event {
	i.Helper()
	for {
		select {
		case e := <-i.events:
			if e.Kind == kind {
				return e
			}
		case err := <-i.done:
			i.Fatalf("the job ended with %v before it was %q", err, kind)
		}
	}
}

// reach waits until the records before a gate are read.
func (i *jobRun) reach(g *Gate) {
	i.Helper()
	select {
	case <-g.Reached():
	case err := <-i.done:
		i.Fatalf("the job ended with %v before a gate", err)
	}
}

// kill ends the run at once, without a last snapshot.
func (i *jobRun) kill() {
	i.Helper()
	i.cancel()
	if err := <-i.done; !errors.Is(err, context.Canceled) {
		i.Fatalf("the job that was killed ended with %v", err)
	}
}

// end waits until the job has finished.
func (i *jobRun) end() {
	i.Helper()
	defer i.cancel()
	if err := <-i.done; err != nil {
		i.Fatal(err)
	}
}

// list returns the names below a URL.
func (l *storageJob) list(where, below string) []string {
	l.Helper()
	o := location.NewOpener(l.Scheme)
	b, err := o.Open(l.Context(), where)
	if err != nil {
		l.Fatal(err)
	}
	var names []string
	err = b.List(l.Context(), below, func(name string, _ int64) error {
		names = append(names, name)
		return nil
	})
	if err = errors.Join(err, o.Close()); err != nil {
		l.Fatal(err)
	}
	return names
}

// OnStorage tests a job on a storage. The job is killed and restarted, takes a savepoint to
// p.Other, and resumes from it there. The output must be exactly-once.
func OnStorage(t *testing.T, p StorageSetup) {
	l := newStorageJob(t, p)
	for round, g := range l.gates[:3] {
		i := l.start(local.Options{})
		i.reach(g)
		l.wantOutput(round + 1)
		i.kill()
		l.wantOutput(round + 1)
		g.Open()
	}
	i := l.start(local.Options{Parallelism: 2})
	i.reach(l.gates[3])
	for range 4 {
		i.wait(local.CheckpointCompleted)
	}
	path, err := i.job.Savepoint(i.ctx, p.Other)
	if err != nil {
		t.Fatal(err)
	}
	i.kill()
	l.wantOutput(4)
	l.wantRetained()
	if !strings.HasPrefix(path, withoutParams(p.Other)+"/savepoint-test-") {
		t.Errorf("the savepoint is stored in %s, want a directory below %s", path, p.Other)
	}
	for _, g := range l.gates {
		g.Open()
	}
	l.where = location.Join(p.Other, "jobs")
	if _, query, ok := strings.Cut(p.Other, "?"); ok {
		l.where += "?" + query
	}
	moved := l.start(local.Options{RestorePath: path, Parallelism: 3})
	moved.end()
	l.wantOutput(rounds)
	// Only the first job knows the URL parameters of the directory that Dispose checks.
	if err := i.job.Dispose(t.Context(), path); err != nil {
		t.Fatal(err)
	}
	for _, name := range l.list(p.Other, "") {
		if !strings.HasPrefix(name, "jobs/") {
			t.Errorf("%s remains after the savepoint was disposed of", name)
		}
	}
}

func withoutParams(where string) string { return location.Join(where) }

// wantRetained checks that old checkpoints are deleted. It allows some extra checkpoints, because
// the job may have been killed during a deletion.
func (l *storageJob) wantRetained() {
	l.Helper()
	complete := map[string]bool{}
	for _, name := range l.list(l.Dir, "test") {
		if dir, ok := strings.CutSuffix(name, "/_metadata"); ok {
			complete[dir] = true
		}
		if strings.Contains(name, "probe-") {
			l.Errorf("the storage probe left %s behind", name)
		}
	}
	if n := len(complete); n < 2 || n > 4 {
		l.Errorf("%d checkpoints are left, want the 2 retained: %v", n, complete)
	}
}

// OnFailingStorage tests a job whose storage becomes unavailable when away is called and available
// again when back is called. Checkpoints must fail in between without a restart of the job, and
// then succeed again.
func OnFailingStorage(t *testing.T, p StorageSetup, away, back func()) {
	l := newStorageJob(t, p)
	// The storage must report its error before the checkpoint times out. HDFS waits for up to a minute if a DataNode
	// has stopped before it could report the last block of a file.
	tolerant := checkpoint.Options{TolerableFailures: checkpoint.Unlimited, Timeout: 90 * time.Second}
	i := l.start(local.Options{Checkpoint: tolerant})
	i.reach(l.gates[0])
	i.wait(local.CheckpointCompleted)
	away()
	failed := i.wait(local.CheckpointFailed)
	// The outage can begin at any step of a checkpoint: at a shared file, in its own directory, or at the ledger.
	text := fmt.Sprint(failed.Err)
	names := func(folder string) bool { return strings.Contains(text, folder) }
	if !names("/shared/") && !names("/chk-") && !names("/ledger/") {
		t.Errorf("the failure does not name a file of the checkpoint: %v", failed.Err)
	}
	t.Log(failed.Err)
	l.gates[0].Open()
	i.reach(l.gates[1]) // The job continues without checkpoints.
	back()
	i.wait(local.CheckpointCompleted)
	if n := i.job.Status().Restarts; n != 0 {
		t.Errorf("%d restarts", n)
	}
	l.wantOutput(2)
	for _, g := range l.gates {
		g.Open()
	}
	i.end()
	l.wantOutput(rounds)
}

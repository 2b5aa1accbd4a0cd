//go:build long

package local_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// tumbling counts per key in windows of 10 ms.
func tumbling(out *collect.Sink[string], items []jobtest.Item[string]) func(*stream.Job) {
	return func(j *stream.Job) {
		s := jobtest.Script(j, "in", items...)
		r := stream.Aggregate(stream.KeyBy(s, itself), "windows", window.Tumbling(10*ms), agg.Count[string](),
			func(k string, w window.Span, n int64) string {
				return fmt.Sprintf("%s@%d=%d", k, w.Start, n)
			})
		stream.To(r, "out", out)
	}
}

// A drained job has fired its windows, published the results and finished. If it is started from
// the savepoint anyway, it resumes reading at the same position.
func TestDrain(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	gate := jobtest.NewGate()
	out := collect.NewExactlyOnce[string]()
	build := tumbling(out, script(
		[]jobtest.Item[string]{jobtest.R("a", 1), jobtest.R("a", 2), jobtest.R("a", 13)}, hold(gate),
		[]jobtest.Item[string]{jobtest.R("a", 14)}))
	r := launch(t, dir, local.Options{Parallelism: 2}, build)
	r.reach(gate)
	r.checkpoint()
	want(t, "before the drain", out.Values())
	path, err := r.job.DrainWithSavepoint(r.ctx, filepath.Join(dir, "saved"))
	if err != nil {
		t.Fatal(err)
	}
	r.end()
	if s := r.job.Status().State; s != "finished" {
		t.Errorf("the job is %s", s)
	}
	want(t, "once drained", out.Values(), "a@0=2", "a@10=1")
	if _, err := os.Stat(filepath.Join(path, "_committed")); err != nil {
		t.Error(err)
	}
	if err := launch(t, dir, local.Options{}, build).result(); !errors.Is(err, recovery.ErrFinished) {
		t.Errorf("the same command: %v", err)
	}
	gate.Open()
	launch(t, dir, local.Options{RestorePath: path}, build).end()
	want(t, "of the rest", out.Values(), "a@0=2", "a@10=1", "a@10=1")
}

func TestUnusableDirectoryLeavesTheJobRunning(t *testing.T) {
	t.Parallel()
	gate := jobtest.NewGate()
	out := collect.NewExactlyOnce[string]()
	r := launch(t, t.TempDir(), local.Options{}, tumbling(out, script(
		[]jobtest.Item[string]{jobtest.R("a", 1)}, hold(gate), []jobtest.Item[string]{jobtest.R("a", 2)})))
	r.reach(gate)
	file := filepath.Join(t.TempDir(), "file")
	expect.NoError(t, os.WriteFile(file, nil, 0o600))
	for _, drain := range []bool{false, true} {
		_, err := r.job.SavepointWith(r.ctx, local.SavepointOptions{Dir: filepath.Join(file, "below"), Stop: true, Drain: drain})
		expect.Error(t, err, "the job keeps running", syscall.ENOTDIR.Error())
	}
	_, err := r.job.Savepoint(r.ctx, "~/savepoints")
	expect.Error(t, err, "write the absolute path")
	gate.Open()
	r.end()
	want(t, "output", out.Values(), "a@0=2")
	if restarts := r.job.Status().Restarts; restarts != 0 {
		t.Errorf("%d restarts", restarts)
	}
}

// A drain whose savepoint fails has no effect: the windows keep accumulating.
func TestDrainFails(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	gate := jobtest.NewGate()
	out := collect.NewExactlyOnce[string]()
	build := tumbling(out, script(
		[]jobtest.Item[string]{jobtest.R("a", 1), jobtest.R("a", 2)}, hold(gate),
		[]jobtest.Item[string]{jobtest.R("a", 3)}))
	r := launch(t, dir, local.Options{Restart: checkpoint.FixedDelay{Attempts: 1, Delay: ms}}, build)
	r.reach(gate)
	r.checkpoint()
	// The target passes the trial write, but a file is in the place of the savepoint.
	target := t.TempDir()
	expect.NoError(t, os.WriteFile(filepath.Join(target, "savepoint-test-2"), nil, 0o600))
	_, err := r.job.DrainWithSavepoint(r.ctx, target)
	expect.Error(t, err, "savepoint 2 failed", syscall.ENOTDIR.Error())
	r.wait(local.Restarting)
	gate.Open()
	r.end()
	want(t, "output", out.Values(), "a@0=3")
}

// History lists checkpoints and savepoints, including failed ones, and the snapshot that the job
// was restored from.
func TestHistory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	gate := jobtest.NewGate()
	keys := numbered("k", 5)
	// With transactions, a savepoint that still lists those of the checkpoint would cause a further checkpoint.
	build := countJob(collect.New[string](), script(records(keys...), hold(gate)))
	r := launch(t, dir, local.Options{Parallelism: 2}, build)
	r.reach(gate)
	r.checkpoint() // 1
	path, err := r.job.Savepoint(r.ctx, filepath.Join(dir, "saved"))
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	_, err = r.job.Savepoint(r.ctx, filepath.Join(file, "below"))
	expect.Error(t, err, syscall.ENOTDIR.Error())
	h := r.job.History()
	if h.Completed != 2 || h.Failed != 1 || h.Restored != 0 || h.LastRestored != nil || len(h.Snapshots) != 3 {
		t.Fatalf("got %+v", h)
	}
	for i, w := range []local.SnapshotStatus{
		{ID: 3, State: local.SnapshotFailed, Savepoint: true, Path: filepath.Join(file, "below", "savepoint-test-3")},
		{ID: 2, State: local.SnapshotCompleted, Savepoint: true, Path: path},
		{ID: 1, State: local.SnapshotCompleted, Path: filepath.Join(dir, "test", "chk-1")},
	} {
		s := h.Snapshots[i]
		if s.ID != w.ID || s.State != w.State || s.Savepoint != w.Savepoint || s.Path != w.Path || s.Subtasks != 4 || s.Ended.Before(s.Triggered) {
			t.Errorf("snapshot %d: %+v", w.ID, s)
		}
		if done := w.State == local.SnapshotCompleted; done != (s.Failure == "") || done && (s.Acknowledged != 4 || s.Bytes == 0) {
			t.Errorf("snapshot %d: %+v", w.ID, s)
		}
	}
	r.kill()

	r = launch(t, dir, local.Options{RestorePath: path, Rewind: true}, build)
	r.wait(local.Started)
	h = r.job.History()
	if h.Restored != 1 || h.LastRestored == nil || h.LastRestored.Path != path || h.LastRestored.ID != 2 || !h.LastRestored.Savepoint || len(h.Snapshots) != 0 {
		t.Errorf("after the restore: %+v, %+v", h, h.LastRestored)
	}
	r.kill()
}

//go:build long

package command

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/savepoint"
)

func TestInspectTakesTheNewestSnapshotOfAJob(t *testing.T) {
	m := newMachine(t)
	l := m.start(local.Options{})
	job := filepath.Join(m.dir, "test")
	m.weir("inspect", job).want(t, exitFailed, "job test has no snapshot that a restart would restore", "weir checkpoints "+job)
	_, err := savepoint.Open(t.Context(), job)
	expect.ErrorIs(t, err, savepoint.ErrNotSnapshot)
	expect.Error(t, err, "job test has no snapshot")
	m.weir("checkpoint", "test").want(t, exitDone)
	m.weir("checkpoint", "test").want(t, exitDone)
	want := m.weir("inspect", filepath.Join(job, "chk-2"), "--output", "json")
	for _, path := range []string{job, m.dir} {
		expectOpens(t, path, filepath.Join(job, "chk-2"))
		r := m.weir("inspect", path, "--output", "json")
		r.want(t, exitDone)
		if r.out != want.out || r.err != "Using "+filepath.Join(job, "chk-2")+", the snapshot that a restart of job test would restore.\n" {
			t.Errorf("%s: %s%s", path, r.err, r.out)
		}
	}
	m.weir("verify", job).want(t, exitFailed, "not a snapshot")

	saved := strings.TrimSpace(m.weir("stop", "test", "--savepoint", t.TempDir()).out)
	l.wantEnd(nil)
	expectOpens(t, job, saved)
	m.weir("inspect", job).want(t, exitDone, "Savepoint 3 of job test", "the snapshot that a restart of job test would restore")

	n := newMachine(t)
	n.gate.Open()
	n.start(local.Options{RestorePath: saved}).wantEnd(nil)
	n.weir("inspect", n.dir).want(t, exitDone, "Final snapshot", "the last snapshot of job test, which has finished")
}

func expectOpens(t *testing.T, path, want string) {
	t.Helper()
	if s, err := savepoint.Open(t.Context(), path); err != nil {
		t.Error(err)
	} else if s.Path() != want {
		t.Errorf("savepoint.Open(%s) opens %s, want %s", path, s.Path(), want)
	}
}

func TestInspectNeedsOneJob(t *testing.T) {
	d := newDir(t)
	d.start(recovery.StartOptions{})
	d.publish(1, codec.Format{})
	if _, err := recovery.Start(t.Context(), recovery.StartOptions{Job: "other", Blobs: d.blobs}); err != nil {
		t.Fatal(err)
	}
	weir(t, "", "inspect", d.root).want(t, exitFailed, "has 2 jobs (other, pages): pass the directory of one job")
	_, err := savepoint.Open(t.Context(), d.root)
	expect.Error(t, err, `the jobs "other", "pages"`)
}

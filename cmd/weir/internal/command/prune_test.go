//go:build long

package command

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func (l *live) takeCheckpoints(n int) {
	l.Helper()
	for range n {
		_, err := l.job.Checkpoint(l.Context())
		expect.NoError(l, err)
	}
}

func (l *live) stopWithSavepoint() string {
	l.Helper()
	path, err := l.job.StopWithSavepoint(l.Context(), l.TempDir())
	expect.NoError(l, err)
	l.wantEnd(nil)
	return path
}

func (m *machine) wantFiles(pattern string, want int) {
	m.Helper()
	found, err := filepath.Glob(filepath.Join(m.dir, "test", pattern))
	if err != nil || len(found) != want {
		m.Errorf("found %q, %v; want %d of %s", found, err, want, pattern)
	}
}

// deploy runs the job five times, each from the savepoint of the run before. It returns the log of the last run.
func (m *machine) deploy(claim bool) string {
	var log bytes.Buffer
	o := local.Options{
		Checkpoint: checkpoint.Options{Retained: 3, Incremental: true},
		Logger:     slog.New(slog.NewTextHandler(&log, nil)),
	}
	for range 5 {
		log.Reset()
		l := m.start(o)
		<-m.gate.Reached()
		l.takeCheckpoints(6)
		o.RestorePath, o.Claim = l.stopWithSavepoint(), claim
	}
	return log.String()
}

func TestDeploymentsLeaveCheckpointsThatPruneDeletes(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	if log := m.deploy(false); !strings.Contains(log, "--prune") || !strings.Contains(log, "checkpoints=12") {
		t.Errorf("the job does not report its 12 leftovers: %s", log)
	}
	m.weir("checkpoints", m.dir).want(t, exitDone, "leftover: the job does not need it")
	m.weir("checkpoints", m.dir, "--output", "json").want(t, exitDone, `"leftover": true`)
	m.wantFiles("chk-*", 15)

	running := m.start(local.Options{Checkpoint: checkpoint.Options{Incremental: true}})
	pruned := m.weir("checkpoints", m.dir, "--prune")
	pruned.want(t, exitDone, "deleted 12 leftover checkpoints")
	pruned.wantNot(t, "kept", " 0 shared files")
	m.wantFiles("chk-*", 3)
	m.wantFiles("shared/*-a[1-4]-*", 0)
	m.weir("checkpoints", m.dir, "--verify").want(t, exitDone)
	m.weir("checkpoints", m.dir, "--prune", "--output", "json").want(t, exitDone, `"deleted": []`)

	running.takeCheckpoints(1)
	running.end()
	<-running.ended
	m.gate.Open()
	m.start(local.Options{}).wantEnd(nil)
	if got := m.out.Values(); len(got) != 2 || len(slices.Compact(got)) != 2 {
		t.Errorf("the job has written %q, want two different counts", got)
	}
}

func TestDeploymentsThatClaimLeaveNothing(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	if log := m.deploy(true); strings.Contains(log, "--prune") {
		t.Error(log)
	}
	m.weir("checkpoints", m.dir, "--prune").want(t, exitDone, "deleted 0 leftover checkpoints")
	m.wantFiles("chk-*", 3)
}

// Only the ledger's record of the stop proves that the output of the checkpoint is committed.
func TestPruneAfterAStopAndAFreshStart(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	l := m.start(local.Options{})
	<-m.gate.Reached()
	l.takeCheckpoints(1)
	l.stopWithSavepoint()
	m.start(local.Options{Fresh: true}).takeCheckpoints(1)
	m.weir("checkpoints", m.dir, "--prune").want(t, exitDone, "deleted 1 leftover checkpoint ")
}

func TestPruneKeepsWhatAnotherJobNeeds(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	for _, fresh := range []bool{false, true} {
		l := m.start(local.Options{Fresh: fresh})
		l.job.Suspend() // The final snapshot has a commit marker, so another job can restore it.
		l.wantEnd(nil)
	}
	leftover, elsewhere := filepath.Join(m.dir, "test", "chk-1"), t.TempDir()
	reader := m.start(local.Options{RestorePath: leftover, Checkpoint: checkpoint.Options{Dir: elsewhere}})
	m.weir("checkpoints", m.dir, "--prune").want(t, exitDone, "the running job test was restored from it")
	weir(t, "", "checkpoints", m.dir, "--prune", "--address", reader.url).want(t, exitDone, "the running job test")

	reader.end()
	<-reader.ended
	expect.NoError(t, os.Rename(filepath.Join(elsewhere, "test"), filepath.Join(m.dir, "copy")))
	m.weir("checkpoints", filepath.Join(m.dir, "test"), "--prune").want(t, exitDone,
		"a restart of job copy resumes from it")
	wantDir(t, leftover)

	expect.NoError(t, os.RemoveAll(filepath.Join(m.dir, "copy")))
	m.weir("checkpoints", m.dir, "--prune").want(t, exitDone, "deleted "+leftover)
}

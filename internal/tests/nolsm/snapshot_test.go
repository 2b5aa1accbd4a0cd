//go:build weir_nolsm

package nolsm

import (
	"bufio"
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/engine/master"
	stored "github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/savepoint"
	"github.com/weirstream/weir/storage"
	"github.com/weirstream/weir/stream"
)

func TestRestoreOfLSMFilesIsRefusedBeforeTheClaim(t *testing.T) {
	dir, snapshot := suspendedOnLSM(t)
	before := contents(t, dir)
	other := t.TempDir()
	for _, args := range [][]string{
		runFlags(dir, "--http=off"),
		runFlags(dir, "--http=off", "-s", snapshot),
		runFlags(other, "--http=off", "-s", snapshot),
		{"check", "-s", snapshot},
	} {
		wantTagNamed(t, 1, command(t, job, args...), `operator "sum"`, "canonical savepoint")
	}
	if !maps.Equal(contents(t, dir), before) {
		t.Errorf("the refused starts have changed the files in %s", dir)
	}
	if files := contents(t, other); len(files) > 0 {
		t.Errorf("a refused start has written %q", files)
	}
}

// directories opens the URL dir://local/PATH as the directory PATH.
type directories struct{}

func (directories) Schemes() []string { return []string{"dir"} }

func (directories) Open(_ context.Context, u *url.URL) (storage.Blobs, error) {
	return file.New(u.Path), nil
}

// At a URL, a start takes the lease from the job that runs there.
func TestRefusedRestoreTakesNoLease(t *testing.T) {
	_, snapshot := suspendedOnLSM(t)
	build := func(j *stream.Job) {
		keyed := stream.KeyBy(numbers(j), func(n int64) int64 { return n })
		stream.Print(stream.Reduce(keyed, "sum", func(a, b int64) int64 { return a + b }), "sums")
	}
	dir := t.TempDir()
	err := runner.Run(t.Context(), "job", build, runner.WithRestore(snapshot), runner.WithAllowNonRestoredState(),
		runner.WithStorage(directories{}), runner.WithOption("execution.checkpointing.dir", "dir://local"+dir))
	expect.Error(t, err, tag)
	wantEmpty(t, dir)
}

func TestStandbyRefusesLSMFiles(t *testing.T) {
	expect.SkipWithoutLocks(t)
	dir, _ := suspendedOnLSM(t)
	unlock, err := file.New(dir).LockDir("job")
	expect.NoError(t, err)
	before := contents(t, dir)
	cmd := command(t, job, runFlags(dir, "--http=off", "--standby")...)
	log, err := cmd.StderrPipe()
	expect.NoError(t, err)
	expect.NoError(t, cmd.Start())
	refused := false
	for lines := bufio.NewScanner(log); !refused && lines.Scan(); {
		refused = strings.Contains(lines.Text(), "would fail if it took over") && strings.Contains(lines.Text(), tag)
	}
	_ = cmd.Process.Kill() // The standby may have ended already.
	_ = cmd.Wait()
	if !refused {
		t.Error("the standby has logged no refusal that names the tag")
	}
	if !maps.Equal(contents(t, dir), before) {
		t.Errorf("the standby has changed the files in %s", dir)
	}
	expect.NoError(t, unlock())
}

// The state is small, so neither snapshot has lsm files. A standby must keep checking only where they can appear.
func TestAnswerIsProvisionalWhileTheLeaderMayWriteLSMFiles(t *testing.T) {
	j := stream.NewJob("job")
	keyed := stream.KeyBy(numbers(j), func(n int64) int64 { return n })
	stream.Print(stream.Reduce(keyed, "sum", func(a, b int64) int64 { return a + b }), "sums")
	g, err := j.Build()
	expect.NoError(t, err)
	isProvisional := func(m *stored.Metadata) (provisional bool) {
		o := master.PlanOptions{Parallelism: 1}
		o.AllowNonRestoredState = true // The source has another id.
		o.OnProvisional = func() { provisional = true }
		_, _, err := master.Plan(g, m, o, slog.New(slog.DiscardHandler))
		expect.NoError(t, err)
		return provisional
	}
	for backend, want := range map[string]bool{"heap": false, "lsm": true} {
		dir := t.TempDir()
		firstCount(t, fullJob, dir, "--state-backend="+backend, "-D", "state.backend.lsm.dir="+t.TempDir())
		found, err := filepath.Glob(filepath.Join(dir, "job", "chk-*"))
		expect.NoError(t, err)
		m, err := stored.Load(t.Context(), file.New(filepath.Join(dir, "job")), filepath.Base(found[0]))
		expect.NoError(t, err)
		if got := isProvisional(m); got != want {
			t.Errorf("%s: the answer is provisional: %t, want %t", backend, got, want)
		}
		m.Release = 8 // It did not record the backend.
		encoded, err := stored.EncodeMetadata(m)
		expect.NoError(t, err)
		m, err = stored.DecodeMetadata(encoded)
		expect.NoError(t, err)
		if !isProvisional(m) {
			t.Errorf("%s: the answer for an earlier release is final", backend)
		}
	}
}

func TestJobThatNeedsNoLSMFilesStarts(t *testing.T) {
	t.Run("after a run on heap", func(t *testing.T) {
		dir, _ := suspendedOnLSM(t)
		before := firstCount(t, fullJob, dir)
		if n := firstCount(t, job, dir); n <= before {
			t.Errorf("the first count is %d, want more than %d", n, before)
		}
	})
	t.Run("from a canonical savepoint", func(t *testing.T) {
		_, snapshot := suspendedOnLSM(t)
		canonical := filepath.Join(t.TempDir(), "canonical")
		if out, err := command(t, fullJob, "convert", snapshot, canonical).CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		if n := firstCount(t, job, t.TempDir(), "-s", canonical); n < 2 {
			t.Errorf("the first count is %d, so the state was not restored", n)
		}
	})
	t.Run("from scratch", func(t *testing.T) {
		dir, _ := suspendedOnLSM(t)
		if n := firstCount(t, job, dir, "--fresh"); n != 1 {
			t.Errorf("the first count is %d, want 1", n)
		}
	})
	t.Run("without the operator", func(t *testing.T) {
		dir, _ := suspendedOnLSM(t)
		t.Setenv("ID_SUFFIX", "-2")
		if n := firstCount(t, job, dir, "--allow-non-restored-state"); n != 1 {
			t.Errorf("the first count is %d, want 1", n)
		}
	})
}

func TestTool(t *testing.T) {
	_, snapshot := suspendedOnLSM(t)
	out := t.TempDir()
	wantTagNamed(t, 0, command(t, tool, "inspect", snapshot))
	wantTagNamed(t, 0, command(t, tool, "verify", snapshot), "intact", "only checksums were compared")
	wantTagNamed(t, 1, command(t, tool, "inspect", snapshot, "--key", "1"))
	wantTagNamed(t, 2, command(t, tool, "diff", snapshot, snapshot))
	wantTagNamed(t, 1, command(t, tool, "regroup", snapshot, filepath.Join(out, "new"), "--max-parallelism=256"))
	wantEmpty(t, out)
}

func TestSavepointPackage(t *testing.T) {
	_, snapshot := suspendedOnLSM(t)
	s, err := savepoint.Open(t.Context(), snapshot)
	expect.NoError(t, err)
	expect.Error(t, savepoint.From(s).SetMaxParallelism(256), tag)

	out := t.TempDir()
	err = savepoint.From(s).Write(t.Context(), filepath.Join(out, "copy"))
	if _, ok := errors.AsType[*savepoint.UnreadableError](err); !ok || !strings.Contains(err.Error(), tag) {
		t.Errorf("Write returns %v, want an UnreadableError that names the tag", err)
	}
	wantEmpty(t, out)

	w := savepoint.From(s)
	expect.NoError(t, w.Drop("sum"))
	expect.NoError(t, w.Write(t.Context(), filepath.Join(out, "dropped")))
}

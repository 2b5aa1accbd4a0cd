//go:build long

package local_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/storage/location"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/internal/testutil/jobtest"
)

// stopInto stops a new job that has counted two records with a savepoint.
func stopInto(t *testing.T, dir string, native bool, counted ...string) string {
	t.Helper()
	gate := jobtest.NewGate()
	defer gate.Open()
	r := launch(t, t.TempDir(), goldenOptions(t, "lsm"), countJob(collect.New[string](), script(records(counted...), hold(gate), records("a"))))
	r.reach(gate)
	path, err := r.job.SavepointWith(r.ctx, local.SavepointOptions{Dir: dir, Stop: true, Native: native})
	if err != nil {
		t.Fatal(err)
	}
	r.end()
	return path
}

func wantRestored(t *testing.T, path, count string) {
	t.Helper()
	out := collect.New[string]()
	launch(t, t.TempDir(), local.Options{RestorePath: path}, countJob(out, script(records("-", "-"), hold(opened()), records("a")))).end()
	want(t, path, out.Values(), count)
}

// Jobs with the same name reach the same snapshot id in the same attempt.
func TestSavepointsOfSameNamedJobsInOneDirectory(t *testing.T) {
	t.Parallel()
	for _, native := range []bool{false, true} {
		dir := t.TempDir()
		first, second := stopInto(t, dir, native, "a", "a"), stopInto(t, dir, native, "a", "b")
		wantRestored(t, first, "a=3")
		wantRestored(t, second, "a=2")
	}
}

func TestDisposeKeepsForeignFiles(t *testing.T) {
	t.Parallel()
	for _, native := range []bool{false, true} {
		outer := stopInto(t, t.TempDir(), native, "a", "a")
		inner, notes := stopInto(t, outer, native, "a", "b"), filepath.Join(outer, "count-0-a1-namesake")
		if err := os.WriteFile(notes, nil, 0o666); err != nil {
			t.Fatal(err)
		}
		// The job that wrote it has been dropped.
		dropped := recovery.Directory{Blobs: mem.New(), ReplacesHome: true}
		if err := recovery.Dispose(t.Context(), location.NewOpener(), outer, dropped); err != nil {
			t.Fatal(err)
		}
		left, err := filepath.Glob(filepath.Join(outer, "*"))
		if err != nil {
			t.Fatal(err)
		}
		want(t, "what is left", left, notes, inner)
		wantRestored(t, inner, "a=2")
	}
}

//go:build long

package local_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/savepoint"
	"github.com/weirstream/weir/stream"
)

func TestFailureIsReportedWithoutSecrets(t *testing.T) {
	t.Parallel()
	r := launch(t, t.TempDir(), local.Options{Restart: checkpoint.None{}}, func(j *stream.Job) {
		failing := stream.Map(stream.FromSlice(j, "in", []int{1}), func(int) int { panic(errors.New("cannot reach http://user:hush@host")) })
		stream.To(failing, "out", connector.Discard[int]())
	})
	for _, text := range []string{r.wait(local.Failed).Err.Error(), r.result().Error(), r.job.Status().Failure} {
		if strings.Contains(text, "hush") || !strings.Contains(text, "user:xxxxx@host") {
			t.Errorf("not redacted: %s", text)
		}
	}
}

// expectReadable checks whether others may read everything below root, or nothing.
func expectReadable(t *testing.T, root string, byOthers bool) {
	t.Helper()
	files := 0
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		if !d.IsDir() {
			files++
		}
		if info.Mode()&0o040 == 0 || (info.Mode()&0o007 != 0) != byOthers {
			t.Errorf("%s has mode %v; others may read: want %t", path, info.Mode(), byOthers)
		}
		return nil
	})
	if err != nil || files == 0 {
		t.Errorf("%d files below %s, error %v", files, root, err)
	}
}

func TestSnapshotsAreReadableByOwnerAndGroupOnly(t *testing.T) {
	t.Parallel()
	if info, err := os.Stat(t.TempDir()); err != nil || runtime.GOOS == "windows" || info.Mode()&0o044 != 0o044 {
		t.Skip("the system or the umask hides the difference")
	}
	for _, worldReadable := range []bool{false, true} {
		dir := t.TempDir()
		checkpoints := filepath.Join(dir, "checkpoints")
		savepoints := filepath.Join(dir, "savepoints")
		rewritten := filepath.Join(dir, "rewritten")
		o := goldenOptions(t, "lsm")
		o.Checkpoint.WorldReadable = worldReadable
		gate := jobtest.NewGate()
		defer gate.Open()
		r := launch(t, checkpoints, o, countJob(collect.New[string](), script(records("a", "b"), hold(gate), records("a"))))
		r.reach(gate)
		r.checkpoint()
		path, err := r.job.SavepointWith(r.ctx, local.SavepointOptions{Dir: savepoints, Stop: true, Native: true})
		if err != nil {
			t.Fatal(err)
		}
		r.end()
		s, err := savepoint.Open(t.Context(), path)
		if err != nil {
			t.Fatal(err)
		}
		w := savepoint.From(s)
		w.SetWorldReadable(worldReadable)
		if err := w.Write(t.Context(), rewritten); err != nil {
			t.Fatal(err)
		}
		for _, root := range []string{checkpoints, savepoints, rewritten} {
			expectReadable(t, root, worldReadable)
		}
	}
}

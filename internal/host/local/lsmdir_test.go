//go:build long

package local_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/storage/localdisk"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
)

func TestDefaultFolderOfLSMIsPrivate(t *testing.T) {
	expect.SkipOnWindows(t, "file modes")
	temporary, dir := t.TempDir(), t.TempDir()
	t.Setenv("TMPDIR", temporary)
	gate := jobtest.NewGate()
	o := local.Options{StateBackend: local.LSM, LSMMemory: 1000}
	r := launch(t, dir, o, countJob(collect.New[string](), script(records("a"), hold(gate))))
	defer r.end() // The job must not write while its folders are removed.
	defer gate.Open()
	r.reach(gate)
	entries, err := os.ReadDir(temporary)
	if err != nil || len(entries) != 1 {
		t.Fatalf("the temporary directory has %v; error: %v", entries, err)
	}
	info, err := entries[0].Info()
	if err != nil || !strings.HasPrefix(info.Name(), "weir-lsm-state-") || info.Mode().Perm() != 0o700 {
		t.Errorf("the temporary directory has %v; error: %v", entries, err)
	}
}

func TestLSMRefusesADirectoryThatOthersCanChange(t *testing.T) {
	expect.SkipOnWindows(t, "file modes")
	t.Parallel()
	for name, c := range map[string]struct {
		mode    fs.FileMode
		below   string
		refused bool
	}{
		"open":          {0o777, "", true},
		"below an open": {0o777, "lsm", true},
		"chmod +t":      {0o777 | fs.ModeSticky, "lsm", false},
		"chmod o-w":     {0o775, "", false},
	} {
		t.Run(name, func(t *testing.T) {
			o := lsm(t)
			o.Restart = checkpoint.FixedDelay{Attempts: checkpoint.Unlimited} // The refusal must end the job all the same.
			if err := os.Chmod(o.LSMDir, c.mode); err != nil {
				t.Fatal(err)
			}
			o.LSMDir = filepath.Join(o.LSMDir, c.below)
			err := <-launch(t, t.TempDir(), o, countJob(collect.New[string](), script(records("a")))).done
			if c.refused && !errors.Is(err, localdisk.ErrNotPrivate) || !c.refused && err != nil {
				t.Errorf("the job ended with %v", err)
			}
		})
	}
}

package localcopy

import (
	"context"
	"os"
	"sync"
	"testing"

	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// The workers of a machine start together, so one sweeps while another creates its folder.
func TestASweepSparesTheFolderOfAStartingWorker(t *testing.T) {
	root := t.TempDir()
	sweeper := newFolder(root, "job")
	expect.NoError(t, sweeper.claim())
	defer sweeper.release()
	if sweeper.unlock == nil {
		t.Skip("the system has no file locks")
	}
	ctx, cancel := context.WithCancel(t.Context())
	var sweeping sync.WaitGroup
	defer sweeping.Wait()
	defer cancel()
	sweeping.Go(func() {
		for ctx.Err() == nil {
			if err := sweeper.sweep(); err != nil {
				t.Error(err)
				return
			}
		}
	})
	for range 50 {
		worker := newFolder(root, "job")
		expect.NoError(t, worker.claim())
		_, err := os.Stat(worker.path(file.LockName))
		worker.release()
		expect.NoError(t, err)
	}
}

func TestAFolderIsClaimedAgainAfterAnotherProgramHasCleanedUp(t *testing.T) {
	f := newFolder(t.TempDir(), "job")
	expect.NoError(t, f.claim())
	defer f.release()
	for _, removed := range []string{f.path(file.LockName), f.path(""), f.root} {
		expect.NoError(t, os.WriteFile(f.path(randomName()), nil, 0o600))
		expect.NoError(t, os.RemoveAll(removed))
		expect.NoError(t, f.claim())
		_, err := os.Stat(f.path(file.LockName))
		expect.NoError(t, err)
		if entries, err := os.ReadDir(f.root); len(entries) != 1 {
			t.Errorf("without %s, the root holds %v, want one folder; error: %v", removed, entries, err)
		}
	}
}

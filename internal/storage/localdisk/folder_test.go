package localdisk

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func newKind(t *testing.T) Kind {
	return Kind{Root: t.TempDir(), Name: "own-*", Staging: "own-*.new", Perm: 0o700}
}

func sweep(f *Folder) (err error) {
	for _, dir := range f.Abandoned() {
		err = errors.Join(err, f.RemoveSibling(dir))
	}
	return err
}

func wantEntries(t *testing.T, dir string, want ...string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	expect.NoError(t, err)
	var got []string
	for _, e := range entries {
		got = append(got, e.Name())
	}
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("%s holds %v, want %v", dir, got, want)
	}
}

// The workers of a machine start together, so one sweeps while another creates its folder.
func TestASweepSparesTheFolderOfAStartingProcess(t *testing.T) {
	expect.SkipWithoutLocks(t)
	kind := newKind(t)
	ctx, cancel := context.WithCancel(t.Context())
	var sweeping sync.WaitGroup
	defer sweeping.Wait()
	defer cancel()
	sweeping.Go(func() {
		for sweeper := NewFolder(kind); ctx.Err() == nil; {
			if err := sweep(sweeper); err != nil {
				t.Error(err)
				return
			}
		}
	})
	for range 50 {
		worker := NewFolder(kind)
		expect.NoError(t, worker.Claim())
		_, err := os.Stat(worker.Path(file.LockName))
		worker.Release()
		expect.NoError(t, err)
	}
}

func TestASweepDeletesOnlyAbandonedFolders(t *testing.T) {
	expect.SkipWithoutLocks(t)
	kind := newKind(t)
	const old = 2 * stagingGrace
	for name, age := range map[string]time.Duration{"own-1": 0, "own-2.new": old, "own-3.new": 0, "users-1": old} {
		expect.NoError(t, os.MkdirAll(filepath.Join(kind.Root, name, "1-op"), 0o777))
		at := time.Now().Add(-age)
		expect.NoError(t, os.Chtimes(filepath.Join(kind.Root, name), at, at))
	}
	running, ended := NewFolder(kind), NewFolder(kind)
	expect.NoError(t, errors.Join(running.Claim(), ended.Claim()))
	defer running.Release()
	ended.Release()
	expect.NoError(t, sweep(NewFolder(kind)))
	wantEntries(t, kind.Root, filepath.Base(running.Dir()), "own-3.new", "users-1")
}

func TestAFolderIsClaimedAgainAfterAnotherProgramHasCleanedUp(t *testing.T) {
	kind := newKind(t)
	f := NewFolder(kind)
	expect.NoError(t, f.Claim())
	defer f.Release()
	for _, removed := range []string{f.Path(file.LockName), f.Dir(), kind.Root} {
		expect.NoError(t, os.WriteFile(f.Path(RandomName()), nil, 0o600))
		expect.NoError(t, os.RemoveAll(removed))
		expect.NoError(t, f.Claim())
		_, err := os.Stat(f.Path(file.LockName))
		expect.NoError(t, err)
		wantEntries(t, kind.Root, filepath.Base(f.Dir()))
	}
}

func TestAFailedClaimLeavesNothing(t *testing.T) {
	kind, full := newKind(t), errors.New("no space left")
	expect.ErrorIs(t, NewFolder(kind).claim(func(string) (func() error, error) { return nil, full }), full)
	wantEntries(t, kind.Root)
}

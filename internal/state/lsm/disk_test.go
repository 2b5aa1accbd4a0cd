package lsm

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func open(t *testing.T, o Options) *Disk {
	t.Helper()
	o.Memory, o.Stores, o.Logger = 1<<20, 1, slog.New(slog.DiscardHandler)
	d, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// Open removes the directory of a killed process and keeps that of a running process. An orderly
// Close leaves nothing.
func TestStaleDirectoriesAreSwept(t *testing.T) {
	expect.SkipWithoutLocks(t)
	root := t.TempDir()
	left := filepath.Join(root, folderPrefix+"dead", "1-op")
	if err := os.MkdirAll(left, 0o777); err != nil {
		t.Fatal(err)
	}
	first := open(t, Options{Dir: root})
	tier, err := first.Tier("op/../1")
	if err != nil {
		t.Fatal(err)
	}
	second := open(t, Options{Dir: root})
	if _, err := os.Stat(filepath.Dir(left)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the stale directory still exists: %v", err)
	}
	for _, d := range []*Disk{first, second} {
		if _, err := os.Stat(d.Dir()); err != nil {
			t.Errorf("a directory in use is gone: %v", err)
		}
	}
	tier.Close()
	if err := errors.Join(first.Close(), second.Close()); err != nil {
		t.Fatal(err)
	}
	if names, err := os.ReadDir(root); len(names) != 0 || err != nil {
		t.Errorf("left at the end: %v, %v", names, err)
	}
}

// Concurrent calls of Open never sweep each other's new directories.
func TestDirectoriesInUseAreNotSwept(t *testing.T) {
	root := t.TempDir()
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			for range 30 {
				d, err := Open(Options{Dir: root, Memory: 1 << 20, Stores: 1, Logger: slog.New(slog.DiscardHandler)})
				if err != nil {
					t.Error(err)
					return
				}
				if _, err := os.Stat(filepath.Join(d.Dir(), file.LockName)); err != nil {
					t.Errorf("a directory in use is gone: %v", err)
				}
				if err := d.Close(); err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
}

func TestDirectoryCannotBeCreated(t *testing.T) {
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := Open(Options{Dir: name, Memory: 1 << 20, Stores: 1, Logger: slog.New(slog.DiscardHandler)})
	if err == nil || !strings.Contains(err.Error(), "local state directory (state.backend.lsm.dir)") || !strings.Contains(err.Error(), name) {
		t.Fatalf("error %v", err)
	}
}

// A failing disk fails the task and the snapshot with an error that names the cause; nothing hangs.
func TestFailingDisk(t *testing.T) {
	var broken errorfs.Toggle
	broken.Injector = errorfs.ErrInjected
	fs := errorfs.Wrap(vfs.NewMem(), &broken)
	d := open(t, Options{Dir: "state", FS: fs})
	pool := memory.NewPool(0)
	defer pool.Close()
	cur := &entry.Cursor{}
	o := heap.Options{Operator: "op", Fields: []*entry.Field{heap.NewTimerField(entry.EventTime)}, Cursor: cur,
		MaxParallelism: 1, Range: keygroup.Range{}, Pool: pool, Share: memory.NewBudget(0, 1).Share()}
	var err error
	if o.Tier, err = d.Tier("op"); err != nil {
		t.Fatal(err)
	}
	s, err := heap.New[int64](o)
	if err != nil {
		t.Fatal(err)
	}
	set := func(from, n int64) (err error) {
		defer func() { err, _ = recover().(error) }()
		eachKey(s, from, n, func(k int64) { cur.Timers.Set(entry.EventTime, k) })
		return nil
	}
	if err := set(0, 3000); err != nil {
		t.Fatal(err)
	}
	flushed := s.Freeze()
	if err := flushed.FlushDirty(false); err != nil { // so that there are files
		t.Fatal(err)
	}
	if err := set(3000, 10); err != nil {
		t.Fatal(err)
	}
	f := s.Freeze()
	broken.On()
	if err := f.FlushDirty(false); !errors.Is(err, heap.ErrTier) || !errors.Is(err, errorfs.ErrInjected) {
		t.Errorf("snapshot on a failing disk: %v", err)
	}
	if err := set(0, 3000); !errors.Is(err, heap.ErrTier) || !strings.Contains(err.Error(), `operator "op"`) {
		t.Errorf("records on a failing disk: %v", err)
	}
	broken.Off()
	f.Release()
	flushed.Release()
	s.Close()
	if err := d.Close(); err != nil {
		t.Error(err)
	}
}

// Pebble stays within its part of the memory, also on the Go heap.
func TestPebbleStaysWithinItsMemoryShare(t *testing.T) {
	const given, stores = 64 << 20, 2
	d, err := Open(Options{Dir: t.TempDir(), Memory: given, Stores: stores, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	if got := d.Share().Room(); got != given-given/pebbleShare {
		t.Errorf("without a database, the entries may take %d bytes", got)
	}
	d.countDatabases(stores)
	d.growCache()
	entries := d.Share().Room()
	if got := d.cache.MaxSize()*pebbleCost + entries; got != given {
		t.Errorf("the block cache and the entries take %d bytes, want %d", got, given)
	}
	if got := 2 * stores * int64(d.memTable(stores)) * pebbleCost; got != given/memTableShare {
		t.Errorf("memtables take %d bytes, want %d", got, given/memTableShare)
	}
}

func TestWarningsAboutTheBudget(t *testing.T) {
	for budget, want := range map[int64]int{32 << 20: 1, 1 << 30: 0} {
		var log strings.Builder
		d, err := Open(Options{Dir: t.TempDir(), Memory: budget, Stores: 320, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		if err != nil {
			t.Fatal(err)
		}
		tier, err := d.Tier("op")
		if err != nil {
			t.Fatal(err)
		}
		large := make([]byte, 2<<20)
		err = errors.Join(tier.Elements().Put([]byte("a"), large), tier.Elements().Put([]byte("b"), large))
		tier.Close()
		if err = errors.Join(err, d.Close()); err != nil || strings.Count(log.String(), "keyed subtasks") != want || strings.Count(log.String(), "a value exceeds") != want {
			t.Errorf("budget %d: want each warning %d times; log %q, error %v", budget, want, log.String(), err)
		}
	}
}

package file

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

// syncLikeWindows refuses what FlushFileBuffers refuses: every handle without write
// access, which includes every directory that the os package opens.
func syncLikeWindows(f *os.File) error {
	flags, err := unix.FcntlInt(f.Fd(), unix.F_GETFL, 0)
	if err != nil {
		return err
	}
	if flags&unix.O_ACCMODE == unix.O_RDONLY {
		return &os.PathError{Op: "sync", Path: f.Name(), Err: os.ErrPermission}
	}
	return f.Sync()
}

// lockLikeNFS locks as the NFS client of Linux does for flock: with a byte-range lock
// on the whole file, for which the kernel checks the access mode of the descriptor.
func lockLikeNFS(f *os.File, mode lockMode) error {
	lock := unix.Flock_t{Type: unix.F_RDLCK}
	if mode == exclusive {
		lock.Type = unix.F_WRLCK
	}
	err := unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &lock)
	if errors.Is(err, unix.EAGAIN) {
		return errHeld
	}
	return err
}

// writeInEveryWay calls each method that syncs, and leaves job/chk-1/kept.
func writeInEveryWay(t *testing.T, b *Blobs) {
	t.Helper()
	ctx := t.Context()
	err := errors.Join(
		b.Put(ctx, "job/chk-1/data", func(w io.Writer) error { _, err := io.WriteString(w, "data"); return err }),
		b.PutIfAbsent(ctx, "job/ledger/1", []byte("claim")),
		b.PutIfAbsent(ctx, "job/chk-1/kept", []byte("rows")),
		b.Delete(ctx, "job/chk-1/data"),
	)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := b.Get(ctx, "job/chk-1/kept"); err != nil || string(got) != "rows" {
		t.Errorf("the kept blob is %q, %v", got, err)
	}
}

func TestWritesFollowTheSyncRulesOfWindows(t *testing.T) {
	b, files := New(filepath.Join(t.TempDir(), "new")), 0
	b.sys.syncsDirs = false
	b.sys.sync = func(f *os.File) error { files++; return syncLikeWindows(f) }
	writeInEveryWay(t, b)
	if files != 3 {
		t.Errorf("%d files were synced, want the 3 that were written", files)
	}
}

func TestDirectoriesAreSyncedOnLinux(t *testing.T) {
	root := t.TempDir()
	b := New(filepath.Join(root, "new"))
	var synced []string
	var mu sync.Mutex
	b.sys.sync = func(f *os.File) error {
		mu.Lock()
		defer mu.Unlock()
		synced = append(synced, f.Name())
		return f.Sync()
	}
	writeInEveryWay(t, b)
	for _, dir := range []string{"", "new", "new/job", "new/job/chk-1", "new/job/ledger"} {
		if !slices.Contains(synced, filepath.Join(root, dir)) {
			t.Errorf("directory %q was not synced; synced: %q", dir, synced)
		}
	}
}

// The three syncs are those of the file, of the new directory, and of its parent.
func TestFirstBlobOfADirectoryWaitsForTwoOfThreeSyncs(t *testing.T) {
	b := New(t.TempDir())
	writeInEveryWay(t, b)
	synctest.Test(t, func(t *testing.T) {
		var syncs atomic.Int64
		b.sys.sync = func(*os.File) error {
			syncs.Add(1)
			<-time.After(time.Second)
			return nil
		}
		began := time.Now()
		if err := b.PutIfAbsent(t.Context(), "job/chk-2/_metadata", nil); err != nil {
			t.Fatal(err)
		}
		if rounds := time.Since(began) / time.Second; syncs.Load() != 3 || rounds != 2 {
			t.Errorf("%d syncs in %d rounds, want 3 in 2", syncs.Load(), int(rounds))
		}
	})
}

func TestLocksFollowTheRulesOfNFS(t *testing.T) {
	b := New(t.TempDir())
	b.sys.tryLock = lockLikeNFS
	unlock, err := b.LockDir("job")
	if err != nil {
		t.Fatal(err)
	}
	holder, held, err := b.Holder("job")
	if err != nil || !held || !strings.HasSuffix(holder, "pid "+strconv.Itoa(os.Getpid())) {
		t.Errorf("while locked: holder %q, held %t, %v", holder, held, err)
	}
	if _, err := b.LockDir("job"); !errors.As(err, new(*LockedError)) {
		t.Errorf("second lock: %v", err)
	}
	if err := unlock(); err != nil {
		t.Fatal(err)
	}
	if holder, held, err := b.Holder("job"); err != nil || held {
		t.Errorf("after unlock: holder %q, held %t, %v", holder, held, err)
	}
}

func TestConcurrentHolderCallsDoNotReportEachOther(t *testing.T) {
	b := New(t.TempDir())
	unlock, err := b.LockDir("job")
	if err == nil {
		err = unlock()
	}
	if err != nil {
		t.Fatal(err)
	}
	b.sys.tryLock = func(f *os.File, mode lockMode) error {
		err := tryLock(f, mode)
		if _, held, err := New(b.dir).Holder("job"); err != nil || held {
			t.Errorf("during another call of Holder: held %t, %v", held, err)
		}
		return err
	}
	if _, held, err := b.Holder("job"); err != nil || held {
		t.Errorf("held %t, %v", held, err)
	}
}

package lsm

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// health records the first fatal error of a database. Pebble retries a failed write forever, for
// example on a full disk, which would block every waiter. It also exits the process if the manifest
// cannot be written or a block is corrupt. Weir abandons the database instead: the task fails and
// restarts with an empty directory.
type health struct {
	once sync.Once
	// ended is closed once cause is set.
	ended chan struct{}
	cause error
	// flushes receives a signal after each flush, and compactions after each compaction.
	flushes, compactions chan struct{}
}

func newHealth() *health {
	return &health{ended: make(chan struct{}), flushes: make(chan struct{}, 1), compactions: make(chan struct{}, 1)}
}

func (h *health) fail(err error) {
	err = withDiskFullHint(err)
	h.once.Do(func() {
		h.cause = err
		close(h.ended)
	})
}

// withDiskFullHint adds the remedy to an error that reports a full disk.
func withDiskFullHint(err error) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return fmt.Errorf("%w: free space on that disk, or set state.backend.lsm.dir to another disk", err)
	}
	return err
}

// err returns the fatal error, or nil while the database is usable.
func (h *health) err() error {
	select {
	case <-h.ended:
		return h.cause
	default:
		return nil
	}
}

// wait waits for a flush or a fatal error. flushed is nil if no flush was started.
func (h *health) wait(flushed <-chan struct{}) error {
	if flushed != nil {
		select {
		case <-flushed:
		case <-h.ended:
		}
	}
	return h.err()
}

// flushedNothing is how Pebble reports a flush that has succeeded without making a
// table. It does not export the error.
const flushedNothing = "pebble: empty table"

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// listener returns a Pebble event listener that updates h.
func (h *health) listener(log *slog.Logger) *pebble.EventListener {
	return &pebble.EventListener{
		FlushEnd: func(i pebble.FlushInfo) {
			if i.Err != nil && i.Err.Error() != flushedNothing {
				h.fail(fmt.Errorf("flush the memtable: %w", i.Err))
				return
			}
			signal(h.flushes)
		},
		CompactionEnd: func(pebble.CompactionInfo) { signal(h.compactions) },
		DataCorruption: func(i pebble.DataCorruptionInfo) {
			h.fail(fmt.Errorf("file %s is corrupt: %w", i.Path, i.Details))
		},
		BackgroundError: func(err error) {
			if h.err() == nil { // after a fatal error Pebble retries in a tight loop
				log.Error("background write of local state failed", "error", err)
			}
		},
	}
}

// manifestWatchFS is a file system that reports failed writes to the manifest of the database in
// dir.
type manifestWatchFS struct {
	vfs.FS
	dir    string
	health *health
}

func (w manifestWatchFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := w.FS.Create(name, c)
	if err != nil || w.PathDir(name) != w.dir || !strings.HasPrefix(w.PathBase(name), manifestPrefix) {
		return f, err
	}
	return manifestFile{f, w.health}, nil
}

func (w manifestWatchFS) Unwrap() vfs.FS { return w.FS }

// manifestFile hides write errors from Pebble and fails the database instead, so the incomplete
// manifest is never used.
type manifestFile struct {
	vfs.File
	health *health
}

func (f manifestFile) Write(p []byte) (int, error) {
	if _, err := f.File.Write(p); err != nil {
		f.health.fail(fmt.Errorf("write the manifest: %w", err))
	}
	return len(p), nil
}

package lsm

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"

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
	// closing is true once the database is being closed; see closingFS.
	closing atomic.Bool
}

func newHealth() *health {
	return &health{ended: make(chan struct{}), flushes: make(chan struct{}, 1), compactions: make(chan struct{}, 1)}
}

func (h *health) fail(err error) {
	err = withRemedy(err)
	h.once.Do(func() {
		h.cause = err
		close(h.ended)
	})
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
		CompactionEnd:  func(pebble.CompactionInfo) { signal(h.compactions) },
		DataCorruption: func(i pebble.DataCorruptionInfo) { h.fail(corruptFile(i)) },
		BackgroundError: func(err error) {
			switch {
			case errors.Is(err, errClosing): // closingFS has ended a compaction on purpose.
			case errors.Is(withRemedy(err), errUnsafeDir): // No retry brings back a file.
				h.fail(fmt.Errorf("background work of the database: %w", err))
			case h.err() == nil: // After a fatal error, Pebble retries in a tight loop.
				// Pebble retries the compaction, so the job survives a disk that is full for a moment.
				log.Error("background write of local state failed", "error", err)
			}
		},
	}
}

// manifestMarkerPrefix starts the name of the empty file that names the current manifest.
const manifestMarkerPrefix = "marker.manifest."

// isVital reports whether Pebble calls Fatalf if it cannot create the file with this base name. It creates an empty
// write-ahead log even if that log is off.
func isVital(base string) bool {
	return strings.HasPrefix(base, manifestPrefix) || strings.HasPrefix(base, manifestMarkerPrefix) || strings.HasSuffix(base, ".log")
}

// manifestWatchFS is a file system that fails the database in dir if its manifest, or another vital file, cannot be
// written. Pebble does not see these errors, because it would call Fatalf, possibly on a goroutine of its own.
type manifestWatchFS struct {
	vfs.FS
	dir    string
	health *health
}

func (w manifestWatchFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := w.FS.Create(name, c)
	base := w.PathBase(name)
	if w.PathDir(name) != w.dir || !isVital(base) {
		return f, err
	}
	if err != nil {
		w.health.fail(err)
		// Pebble gets a file in memory instead of the error. The database has failed, so nothing will need the file.
		return vfs.NewMem().Create(base, c)
	}
	return manifestFile{f, w.health}, nil
}

// GetDiskUsage keeps its failure from becoming a background error, because Pebble only tunes compactions with the result.
func (w manifestWatchFS) GetDiskUsage(path string) (vfs.DiskUsage, error) {
	usage, err := w.FS.GetDiskUsage(path)
	if err != nil {
		return usage, vfs.ErrUnsupported
	}
	return usage, nil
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

func (f manifestFile) Close() error {
	if err := f.File.Close(); err != nil {
		f.health.fail(err)
	}
	return nil
}

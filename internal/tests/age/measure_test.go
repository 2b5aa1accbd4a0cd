//go:build long && cgo && !race

package age

import (
	"errors"
	"io/fs"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/state/lsm"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// tableSuffix ends the names of Pebble's tables.
const tableSuffix = ".sst"

// usage is the number and the size of some files.
type usage struct{ files, bytes int64 }

func (u *usage) add(bytes int64) {
	u.files++
	u.bytes += bytes
}

// stored returns the blobs of the storage whose names match.
func (r *rig) stored(match func(name string) bool) (u usage) {
	expect.NoError(r.t, r.storage.Blobs.List(r.t.Context(), "", func(name string, size int64) error {
		if match(name) {
			u.add(size)
		}
		return nil
	}))
	return u
}

// kept returns what the job keeps in the storage, apart from the ledger: the checkpoint, and the logs, staged files
// and notes of its sinks.
func (r *rig) kept() usage {
	return r.stored(func(name string) bool { return !inLedger(name) && !strings.HasPrefix(name, inputFolder+"/") })
}

// onDisk returns the local files whose names have a suffix.
func (r *rig) onDisk(suffix string) (u usage) {
	r.walk(r.local, func(name string, size int64) {
		if strings.HasSuffix(name, suffix) {
			u.add(size)
		}
	})
	return u
}

// walk visits the files below a directory. The job may delete files meanwhile.
func (r *rig) walk(dir string, visit func(name string, size int64)) {
	expect.NoError(r.t, filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = entry.Info()
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err == nil && !info.IsDir() {
			visit(name, info.Size())
		}
		return err
	}))
}

// stateMemory returns the bytes of memory that keyed state uses.
func (r *rig) stateMemory() int64 {
	const name = "weir_state_memory_bytes"
	families, err := r.metrics.Gather()
	expect.NoError(r.t, err)
	for _, family := range families {
		if family.GetName() == name {
			return int64(family.GetMetric()[0].GetGauge().GetValue())
		}
	}
	r.t.Fatalf("the job has no metric %s", name)
	return 0
}

// goHeap returns the live bytes of the process on Go's heap, without the blobs of the storage. No other test may run
// at the same time.
func (r *rig) goHeap() int64 {
	collectGarbage()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc) - r.stored(func(string) bool { return true }).bytes
}

// wantTables checks that the state has reached the disk: Pebble's tables must have more than the given bytes.
func (r *rig) wantTables(bytes int64) {
	r.t.Helper()
	if got := r.onDisk(tableSuffix).bytes; got <= bytes {
		r.t.Errorf("the state does not reach the disk: its tables have %d bytes; want more than %d", got, bytes)
	}
}

var pebbleFormat = regexp.MustCompile(`pebble/[0-9]+`)

// hasSpilled reports whether a database in the checkpoint has held a spilled collection, which its format records.
func (r *rig) hasSpilled() (found bool) {
	expect.NoError(r.t, r.storage.Blobs.List(r.t.Context(), checkpointFolder, func(name string, _ int64) error {
		if path.Base(name) != "_metadata" {
			return nil
		}
		metadata, err := r.storage.Blobs.Get(r.t.Context(), name)
		found = found || slices.ContainsFunc(pebbleFormat.FindAllString(string(metadata), -1), lsm.AllowsSpills)
		return err
	}))
	return found
}

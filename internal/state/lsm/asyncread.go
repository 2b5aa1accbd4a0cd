package lsm

import (
	"runtime"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A goroutine that blocks in a system call keeps its processor until the runtime notices.
// Afterwards it queues for a processor behind compactions, which run for 10 ms each. With blocking
// reads, the readers of a batch would be hardly faster than a single reader. Instead, each reader
// asks the kernel to start reading its block, yields so that the others can do the same, and then
// finds the block in the page cache.

// yieldBytes is how many bytes a sequential reader of a table reads before it yields to the readers
// of a batch.
const yieldBytes = 32 << 10

// asyncReadFS is a file system whose table reads yield instead of blocking while a fetch with
// several readers is in progress.
type asyncReadFS struct {
	vfs.FS
	// fetches counts the fetches in progress that use several readers.
	fetches *atomic.Int32
}

func (y asyncReadFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := y.FS.Open(name, opts...)
	if err != nil || !isTable(name) {
		return f, err
	}
	return &asyncReadFile{f, f.Fd(), y.fetches}, nil
}

func (y asyncReadFS) Unwrap() vfs.FS { return y.FS }

type asyncReadFile struct {
	vfs.File
	fd      uintptr
	fetches *atomic.Int32
}

func (f *asyncReadFile) ReadAt(p []byte, off int64) (int, error) {
	if f.fetches.Load() == 0 {
		return f.File.ReadAt(p, off)
	}
	read := readOrRequest(f.fd, p, off)
	// This holds for about one read in each yieldBytes of a sequential reader, such as a compaction.
	hasHadItsTurn := off%yieldBytes < int64(len(p))
	if !read || hasHadItsTurn {
		runtime.Gosched()
	}
	if read {
		return len(p), nil
	}
	return f.File.ReadAt(p, off)
}

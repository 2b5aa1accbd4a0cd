package lsm

import (
	"runtime"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A goroutine that waits in a system call keeps its processor until the runtime
// notices, and afterwards queues for one behind compactions, which have 10 ms each. So
// the readers of a batch would read hardly more than one does. Instead each asks the
// system for its block, lets the others do the same, and then finds it there.

// turnBytes is after how many bytes of a table whoever reads through it lets the
// readers of a batch go on.
const turnBytes = 32 << 10

// yielding is a file system whose tables are read in turns while several readers are
// at work.
type yielding struct {
	vfs.FS
	// fetches counts those with several readers.
	fetches *atomic.Int32
}

func (y yielding) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := y.FS.Open(name, opts...)
	if err != nil || !isTable(name) {
		return f, err
	}
	return &yieldingFile{f, f.Fd(), y.fetches}, nil
}

func (y yielding) Unwrap() vfs.FS { return y.FS }

type yieldingFile struct {
	vfs.File
	fd      uintptr
	fetches *atomic.Int32
}

func (f *yieldingFile) ReadAt(p []byte, off int64) (int, error) {
	if f.fetches.Load() == 0 {
		return f.File.ReadAt(p, off)
	}
	read := readOrRequest(f.fd, p, off)
	if !read || off%turnBytes < int64(len(p)) {
		runtime.Gosched()
	}
	if read {
		return len(p), nil
	}
	return f.File.ReadAt(p, off)
}

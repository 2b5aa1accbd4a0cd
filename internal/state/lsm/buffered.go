package lsm

import (
	"errors"
	"path/filepath"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// writeBuffer is how many bytes of a table are written at a time. Pebble writes each 4 KiB block
// separately; without a buffer, system calls take a sixth of a compaction's time.
const writeBuffer = 128 << 10

// writeBuffers holds unused buffers. The tables of a parked database are much smaller than a buffer.
var writeBuffers = sync.Pool{New: func() any { return new([writeBuffer]byte) }}

// isWrittenOnce reports whether the named file is never read before it is closed.
func isWrittenOnce(name string) bool {
	return isTable(name) || strings.HasPrefix(filepath.Base(name), loadPrefix)
}

// bufferedFile buffers writes. A write error is returned by a later Write, Sync or Close.
type bufferedFile struct {
	vfs.File
	buffer []byte
	err    error
}

func newBufferedFile(f vfs.File) *bufferedFile {
	return &bufferedFile{File: f, buffer: writeBuffers.Get().(*[writeBuffer]byte)[:0]}
}

func (f *bufferedFile) Write(p []byte) (int, error) {
	if len(f.buffer)+len(p) > cap(f.buffer) {
		if err := f.flush(); err != nil {
			return 0, err
		}
		if len(p) >= cap(f.buffer) {
			return f.File.Write(p)
		}
	}
	f.buffer = append(f.buffer, p...)
	return len(p), f.err
}

func (f *bufferedFile) flush() error {
	if len(f.buffer) > 0 && f.err == nil {
		_, f.err = f.File.Write(f.buffer)
		f.buffer = f.buffer[:0]
	}
	return f.err
}

func (f *bufferedFile) Stat() (vfs.FileInfo, error) {
	if err := f.flush(); err != nil {
		return nil, err
	}
	return f.File.Stat()
}

func (f *bufferedFile) Sync() error     { return errors.Join(f.flush(), f.File.Sync()) }
func (f *bufferedFile) SyncData() error { return errors.Join(f.flush(), f.File.SyncData()) }

func (f *bufferedFile) Close() error {
	err := errors.Join(f.flush(), f.File.Close())
	if f.buffer != nil { // A second Close must not put the buffer into the pool again.
		writeBuffers.Put((*[writeBuffer]byte)(f.buffer[:writeBuffer]))
		f.buffer = nil
	}
	return err
}

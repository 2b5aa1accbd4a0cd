package lsm

import (
	"errors"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
)

var errClosing = errors.New("the database is being closed")

// closingFS fails the writes to tables once closing is true, which ends the compactions in progress. Pebble's Close
// would wait for them, about 3 s for 600 MB, although a closed database is deleted.
type closingFS struct {
	vfs.FS
	closing *atomic.Bool
}

func (c closingFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := c.FS.Create(name, category)
	if err != nil || !isTable(name) {
		return f, err
	}
	return closingFile{f, c.closing}, nil
}

func (c closingFS) Unwrap() vfs.FS { return c.FS }

type closingFile struct {
	vfs.File
	closing *atomic.Bool
}

func (f closingFile) Write(p []byte) (int, error) {
	if f.closing.Load() {
		return 0, errClosing
	}
	return f.File.Write(p)
}

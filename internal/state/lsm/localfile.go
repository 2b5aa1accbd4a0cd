package lsm

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/state/heap"
)

// localFile is a heap.LocalFile in the directory of the attempt. It stays open, so on Unix it is still readable after
// another program has deleted it.
type localFile struct {
	disk *Disk
	path string
	// file is open for writing until Seal, and then for reading. It is nil if Seal has failed.
	file vfs.File
}

// NewFile implements heap.Tier.
func (t *Tier) NewFile() (heap.LocalFile, error) {
	d := t.disk
	path := d.newDir(t.name) + ".records"
	file, err := d.fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, onDisk(err)
	}
	d.open.Add(1)
	return &localFile{d, path, file}, nil
}

func (f *localFile) Append(p []byte) error {
	_, err := f.file.Write(p)
	return onDisk(err)
}

func (f *localFile) Seal() error {
	err := f.file.Close()
	f.file = nil
	if err == nil {
		f.file, err = f.disk.fs.Open(f.path)
	}
	return onDisk(err)
}

func (f *localFile) ReadAt(p []byte, offset int64) error {
	if n, err := f.file.ReadAt(p, offset); n < len(p) {
		return onDisk(err)
	}
	return nil
}

func (f *localFile) Damaged() error {
	return onDisk(fmt.Errorf("local file %s has changed since it was written: %w", f.path, errUnsafeDir))
}

func (f *localFile) Remove() {
	defer f.disk.open.Done()
	var err error
	if f.file != nil {
		err = f.file.Close()
	}
	if err := errors.Join(err, f.disk.fs.Remove(f.path)); err != nil {
		f.disk.o.Logger.Warn("cannot remove a local file", "path", f.path, "error", err)
	}
}

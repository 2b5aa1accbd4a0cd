package lsm

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/state/heap"
)

// keptFiles bounds the local files that stay open, over all tiers. Four joins at parallelism 16 can have 3,000 files.
// The other files are opened for each read.
const keptFiles = 256

// They also take at most 1/keptFilesShare of the process's descriptors, because the job may need the rest: 8 of 256.
const keptFilesShare = 32

// localFile is a heap.LocalFile in the directory of the attempt. While it is open, Unix keeps it readable even if another
// program deletes it.
type localFile struct {
	disk *Disk
	path string
	// file is open for writing until Seal. Afterwards it is open for reading if kept is true, and otherwise nil.
	file vfs.File
	kept bool
	size int64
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
	return &localFile{disk: d, path: path, file: file}, nil
}

// LocalFileBytes implements heap.Tier.
func (t *Tier) LocalFileBytes() int64 { return t.disk.localFileBytes.Load() }

func (f *localFile) Append(p []byte) error {
	f.size += int64(len(p))
	f.disk.localFileBytes.Add(int64(len(p)))
	_, err := f.file.Write(p)
	return onDisk(err)
}

func (f *localFile) Seal() error {
	err := f.file.Close()
	f.file = nil
	if err != nil {
		return onDisk(err)
	}
	select {
	case f.disk.kept <- struct{}{}:
		f.kept = true
		f.file, err = f.disk.fs.Open(f.path)
	default: // Enough files stay open, so ReadAt opens this one each time.
	}
	return onDisk(err)
}

func (f *localFile) ReadAt(p []byte, offset int64) (err error) {
	file := f.file
	if !f.kept {
		if file, err = f.disk.fs.Open(f.path); err != nil {
			return onDisk(err)
		}
		defer file.Close()
	}
	if n, err := file.ReadAt(p, offset); n < len(p) {
		return onDisk(err)
	}
	return nil
}

func (f *localFile) Damaged() error {
	return onDisk(fmt.Errorf("local file %s has changed since it was written: %w", f.path, errUnsafeDir))
}

func (f *localFile) Remove() {
	defer f.disk.open.Done()
	f.disk.localFileBytes.Add(-f.size)
	var err error
	if f.file != nil {
		err = f.file.Close()
	}
	if f.kept {
		<-f.disk.kept
	}
	if err := errors.Join(err, f.disk.fs.Remove(f.path)); err != nil {
		f.disk.o.Logger.Warn("cannot remove a local file", "path", f.path, "error", err)
	}
}

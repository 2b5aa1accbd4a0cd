package lsm

import (
	"github.com/cockroachdb/pebble/v2/vfs"
)

// noSyncFS is a file system that ignores syncs and buffers the writes to tables.
type noSyncFS struct{ vfs.FS }

func (u noSyncFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := wrap(u.FS.Create(name, c))
	if err == nil && isWrittenOnce(name) {
		f = newBufferedFile(f)
	}
	return f, err
}

func (u noSyncFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return wrap(u.FS.OpenReadWrite(name, c, opts...))
}

func (u noSyncFS) OpenDir(name string) (vfs.File, error) { return wrap(u.FS.OpenDir(name)) }

func (u noSyncFS) ReuseForWrite(old, name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return wrap(u.FS.ReuseForWrite(old, name, c))
}

func (u noSyncFS) Unwrap() vfs.FS { return u.FS }

func wrap(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return noSyncFile{f}, nil
}

type noSyncFile struct{ vfs.File }

func (noSyncFile) Sync() error                { return nil }
func (noSyncFile) SyncData() error            { return nil }
func (noSyncFile) SyncTo(int64) (bool, error) { return false, nil }

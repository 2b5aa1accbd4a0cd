package lsm

import (
	"errors"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/storage/localdisk"
)

// checkedFS is a file system that does not trust the disk. It keeps a record in memory of each file that was written
// through it, and checks reads against that record (checkedfile.go). Files can only be appended to.
type checkedFS struct {
	vfs.FS

	mu sync.Mutex
	// dirs has the records by directory and base name. Hard links share a record. The directories of databases have no
	// subdirectories, so RemoveAll and Rename do not look for any.
	dirs map[string]map[string]*fileRecord
}

func newCheckedFS(fs vfs.FS) *checkedFS {
	return &checkedFS{FS: fs, dirs: map[string]map[string]*fileRecord{}}
}

// record returns the record of a file. It fails for a file that was not written through c.
func (c *checkedFS) record(name string) (*fileRecord, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.dirs[c.PathDir(name)][c.PathBase(name)]
	if r == nil {
		return nil, &os.PathError{Op: "open", Path: name, Err: os.ErrNotExist}
	}
	return r, nil
}

func (c *checkedFS) remember(name string, r *fileRecord) {
	c.mu.Lock()
	defer c.mu.Unlock()
	dir := c.PathDir(name)
	if c.dirs[dir] == nil {
		c.dirs[dir] = map[string]*fileRecord{}
	}
	c.dirs[dir][c.PathBase(name)] = r
}

// forget drops the record of a file, or the records of a directory, and returns them by their paths relative to name.
func (c *checkedFS) forget(name string) map[string]*fileRecord {
	c.mu.Lock()
	defer c.mu.Unlock()
	siblings := c.dirs[c.PathDir(name)]
	base := c.PathBase(name)
	if r := siblings[base]; r != nil {
		delete(siblings, base)
		return map[string]*fileRecord{".": r}
	}
	files := c.dirs[name]
	delete(c.dirs, name)
	return files
}

// List returns the files that the directory must have, whatever the disk has. Otherwise Pebble would take a database
// whose files are gone for a new database, and a snapshot would leave out a table that is gone.
func (c *checkedFS) List(dir string) ([]string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Sorted(maps.Keys(c.dirs[dir])), nil
}

func (c *checkedFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := c.FS.Create(name, category)
	if err != nil {
		return nil, withMissingHint(err)
	}
	r := &fileRecord{mask: localdisk.NewMask()}
	c.remember(name, r)
	return &recordingFile{f, r}, nil
}

// OpenReadWrite opens a file for appending with WriteAt, and creates it if it has no record.
func (c *checkedFS) OpenReadWrite(name string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	r, err := c.record(name)
	if err != nil {
		return c.Create(name, category)
	}
	f, err := c.FS.OpenReadWrite(name, category, opts...)
	if err != nil {
		return nil, withMissingHint(err)
	}
	return &recordingFile{f, r}, nil
}

// Open opens the bytes that have been written to a file so far.
func (c *checkedFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	r, err := c.record(name)
	if err != nil {
		return nil, err
	}
	f, err := c.FS.Open(name, opts...)
	if err != nil {
		return nil, withMissingHint(err)
	}
	checked := &checkedFile{File: f, name: name, record: r, want: r.written()}
	if strings.HasPrefix(c.PathBase(name), manifestPrefix) {
		// Pebble takes the first invalid record for the end of a manifest, so it would stop before the check.
		return checked.load()
	}
	return checked, nil
}

// Stat also serves directories, which have no record.
func (c *checkedFS) Stat(name string) (vfs.FileInfo, error) {
	info, err := c.FS.Stat(name)
	if err != nil {
		return nil, withMissingHint(err)
	}
	if r, err := c.record(name); err == nil {
		return r.describe(info), nil
	}
	return info, nil
}

func (c *checkedFS) OpenDir(name string) (vfs.File, error) {
	dir, err := c.FS.OpenDir(name)
	return dir, withMissingHint(err)
}

func (c *checkedFS) Link(from, to string) error {
	r, err := c.record(from)
	if err != nil {
		return err
	}
	if err := c.FS.Link(from, to); err != nil {
		return withMissingHint(err)
	}
	c.remember(to, r)
	return nil
}

func (c *checkedFS) Rename(from, to string) error {
	if err := c.FS.Rename(from, to); err != nil {
		return withMissingHint(err)
	}
	for name, r := range c.forget(from) {
		c.remember(c.PathJoin(to, name), r)
	}
	return nil
}

// Remove succeeds if the file is already gone.
func (c *checkedFS) Remove(name string) error {
	c.forget(name)
	if err := c.FS.Remove(name); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

func (c *checkedFS) RemoveAll(name string) error {
	c.forget(name)
	return c.FS.RemoveAll(name)
}

func (c *checkedFS) Unwrap() vfs.FS { return c.FS }

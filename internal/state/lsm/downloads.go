package lsm

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"strconv"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/localdisk"
)

// minDownloaded is the size of the smallest table that Downloads takes. A job with many subtasks has thousands of
// smaller tables, most of which are read into memory and need no file.
const minDownloaded = 64 << 10

// Downloads holds the tables of a snapshot from their verification until the databases are open. They have the form of
// all local files (see checkedFS), so a database takes one with a hard link. It implements download.Tables, and is
// safe for concurrent use.
type Downloads struct {
	root string
	log  *slog.Logger
	fs   *checkedFS

	mu sync.Mutex
	// paths is nil unless the directory exists.
	paths  map[snapshot.File]string
	folder *localdisk.Folder
}

// NewDownloads returns a place for tables below root, which is Options.Dir. It does not touch the disk.
func NewDownloads(root string, log *slog.Logger) *Downloads {
	return &Downloads{root: root, log: log, fs: newCheckedFS(vfs.Default)}
}

// Takes implements download.Tables.
func (d *Downloads) Takes(local string, size int64) bool {
	return isTable(local) && size >= minDownloaded
}

// Open implements download.Tables.
func (d *Downloads) Open() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	folder, err := claimFolder(d.root, d.log)
	if err != nil {
		return err
	}
	d.folder = folder
	d.paths = map[snapshot.File]string{}
	return nil
}

// Create implements download.Tables.
func (d *Downloads) Create(f snapshot.File) (io.WriteCloser, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	path, err := d.vacate(f)
	if err != nil {
		return nil, err
	}
	return d.fs.Create(path, vfs.WriteCategoryUnspecified)
}

// Link implements download.Tables.
func (d *Downloads) Link(f snapshot.File, link func(to string) (localdisk.Mask, error)) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	path, err := d.vacate(f)
	if err != nil {
		return err
	}
	mask, err := link(path)
	if err == nil {
		d.fs.remember(path, &fileRecord{mask: mask, hasTrailer: true, sum: fileSum{f.Size, f.CRC}})
	}
	return err
}

// vacate returns the path of a table, and removes any earlier file there, which may be a link that must not be written.
// The caller holds mu.
func (d *Downloads) vacate(f snapshot.File) (string, error) {
	if d.paths == nil {
		return "", os.ErrClosed
	}
	if path := d.paths[f]; path != "" {
		return path, d.fs.Remove(path)
	}
	d.paths[f] = d.folder.Path("download-" + strconv.Itoa(len(d.paths)))
	return d.paths[f], nil
}

// path returns the path of a table. If there is none, no file has the result as its name.
func (d *Downloads) path(f snapshot.File) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.paths[f]
}

// ReadAt implements download.Tables. It keeps no file open, because a snapshot may have more tables than the process
// has descriptors.
func (d *Downloads) ReadAt(f snapshot.File, p []byte, off int64) error {
	in, err := d.fs.Open(d.path(f))
	if err != nil {
		return err
	}
	_, err = in.ReadAt(p, off)
	return errors.Join(err, in.Close())
}

// link gives a table a further name in fs. It reports false if d is nil, if d lacks the whole table, or if the file
// system has no hard links.
func (d *Downloads) link(f snapshot.File, fs *checkedFS, to string) bool {
	if d == nil {
		return false
	}
	from := d.path(f)
	record, err := d.fs.record(from)
	if err != nil || record.written() != (fileSum{f.Size, f.CRC}) {
		return false
	}
	if err := fs.FS.Link(from, to); err != nil {
		return false
	}
	fs.remember(to, record)
	return true
}

// Clear implements download.Tables.
func (d *Downloads) Clear() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.paths == nil {
		return nil
	}
	d.paths = nil
	d.fs.forget(d.folder.Dir())
	return d.folder.Remove()
}

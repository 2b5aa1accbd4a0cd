package lsm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/ordered"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/state/spill"
	"github.com/weirstream/weir/internal/storage"
)

// View reads a database directly from checkpoint storage. It reads on demand and writes nothing to
// the local disk. It is not safe for concurrent use.
type View struct {
	stored  *Stored
	db      *pebble.DB
	overlay *overlay
}

// viewDir is the directory of the database in a viewFS.
const viewDir = "db"

// viewFiles bounds the open tables of a View, each of which holds a chunk in memory.
const viewFiles = 16

// OpenSnapshot opens a stored database for reading. Every block is verified when it is read; a
// corrupt block causes an error that wraps snapshot.ErrChecksum. The caller must close the View.
func OpenSnapshot(ctx context.Context, s *Stored) (*View, error) {
	over, err := openStoredOverlay(ctx, s)
	if err != nil {
		return nil, err
	}
	fs := &viewFS{FS: vfs.NewMem(), ctx: ctx, stored: s, tables: map[string]*StoredFile{}}
	if err := fs.fill(); err != nil {
		return nil, err
	}
	o := &pebble.Options{FS: fs, ReadOnly: true, DisableWAL: true, FormatMajorVersion: formatVersion, Logger: logger{slog.New(slog.DiscardHandler)}}
	o.DisableTableStats = true
	o.Merger = newMerger()
	// The default listener exits the process; here the read's error is enough.
	o.EventListener = &pebble.EventListener{DataCorruption: func(pebble.DataCorruptionInfo) {}}
	o.FileCache = pebble.NewFileCache(1, viewFiles)
	defer o.FileCache.Unref()
	db, err := pebble.Open(viewDir, o)
	if pebble.IsCorruptionError(err) {
		return nil, s.wrapCorruption(err)
	}
	if err != nil { // Open uses only the manifest and the sizes of the tables, which are in memory, so a retry cannot help.
		return nil, s.corrupt(snapshot.ErrMalformed, fmt.Errorf("its manifest and its tables do not belong together: %w", err))
	}
	if err := checkKnown(s, db); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return &View{s, db, over}, nil
}

// wrapCorruption wraps a Pebble corruption error in snapshot.ErrChecksum. It returns other errors
// unchanged.
func (s *Stored) wrapCorruption(err error) error {
	if err == nil || !pebble.IsCorruptionError(err) {
		return err
	}
	return s.corrupt(snapshot.ErrChecksum, err)
}

// corrupt returns the error for a corrupt database. kind is an error value of package snapshot.
func (s *Stored) corrupt(kind, cause error) error {
	return fmt.Errorf("database of key groups %v of snapshot %s in %s is corrupt: %w: %w", s.Groups, s.Dir, s.Blobs, kind, cause)
}

// Sections calls fn with the sections of a range of key groups, in the canonical format. layout
// describes the states in the rows.
func (v *View) Sections(groups keygroup.Range, key codec.Format, layout []snapshot.State, fn func(group int, st snapshot.State, count int, data []byte) error) error {
	rows := heap.NewRowReader(key, layout, v.group, v.scan)
	for g := groups.First; g <= groups.Last; g++ {
		if err := rows.Write(g, sectionFunc(func(st snapshot.State, count int, data []byte) error { return fn(g, st, count, data) })); err != nil {
			return err
		}
	}
	return nil
}

// Load passes the state of an operator in a range of key groups to a loader. layout describes the states in
// the rows; those that op does not list are skipped.
func (v *View) Load(groups keygroup.Range, op *snapshot.Operator, layout []snapshot.State, to snapshot.Loader) error {
	rows := heap.NewRowReader(*op.KeyFormat, layout, v.group, v.scan)
	for g := groups.First; g <= groups.Last; g++ {
		spilled, err := v.db.EstimateDiskUsage(spill.GroupKey(g), spill.GroupKey(g+1))
		if err = v.stored.wrapCorruption(err); err == nil {
			err = rows.Load(g, op, int64(spilled), to)
		}
		if err != nil {
			return fmt.Errorf("key group %d: %w", g, err)
		}
	}
	return nil
}

type sectionFunc func(st snapshot.State, count int, data []byte) error

func (f sectionFunc) Section(st snapshot.State, count int, data []byte) error {
	return f(st, count, data)
}

// rows calls fn with all rows of a range of key groups.
func (v *View) rows(groups keygroup.Range, fn func(key, row []byte) error) error {
	for g := groups.First; g <= groups.Last; g++ {
		if err := v.group(g, fn); err != nil {
			return err
		}
	}
	return nil
}

func (v *View) group(g int, fn func(key, row []byte) error) error {
	over, err := v.overlay.rows(g)
	if err != nil {
		return err
	}
	merged := merger{over, fn}
	if err := v.scan(groupKey(g), merged.add); err != nil {
		return err
	}
	return merged.end()
}

// scan calls fn with the rows of the database whose keys begin with prefix. It ignores the overlay.
func (v *View) scan(prefix []byte, fn func(key, row []byte) error) error {
	var failed error
	err := keySpace(nil).walk(v.db, prefix, ordered.PrefixEnd(prefix), func(key, row []byte) (bool, error) {
		failed = fn(key, row)
		return failed == nil, nil
	})
	return cmp.Or(failed, v.stored.wrapCorruption(err))
}

// Close closes the view.
func (v *View) Close() error { return v.db.Close() }

// groupKey returns the key that sorts just before all rows of a key group.
func groupKey(g int) []byte { return []byte{byte(g >> 8), byte(g)} }

// viewFS is an in-memory file system whose tables are read from checkpoint storage.
type viewFS struct {
	vfs.FS
	ctx    context.Context
	stored *Stored
	tables map[string]*StoredFile
}

// fill copies the small files into memory and creates an empty placeholder for each table.
func (v *viewFS) fill() error {
	if err := v.MkdirAll(viewDir, 0o777); err != nil {
		return err
	}
	for i := range v.stored.Files {
		f := &v.stored.Files[i]
		to := v.PathJoin(viewDir, f.Local)
		out, err := v.Create(to, vfs.WriteCategoryUnspecified)
		if err != nil {
			return err
		}
		if isTable(f.Local) {
			v.tables[to] = f
		} else if err := v.stored.read(v.ctx, f, out); err != nil {
			return errors.Join(err, out.Close())
		}
		if err := out.Close(); err != nil {
			return err
		}
	}
	return v.stored.makeMarkers(v.FS, viewDir)
}

func (v *viewFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := v.FS.Open(name, opts...)
	if t := v.tables[name]; err == nil && t != nil {
		cursor := storage.NewCursor(v.ctx, v.stored.Blobs, v.stored.name(t))
		return &viewFile{File: f, fs: v, table: t, cursor: cursor}, nil
	}
	return f, err
}

func (v *viewFS) Stat(name string) (vfs.FileInfo, error) {
	info, err := v.FS.Stat(name)
	if t := v.tables[name]; err == nil && t != nil {
		return sizedInfo{info, t.Size}, nil
	}
	return info, err
}

// viewFile reads a table from checkpoint storage. It caches the last chunk.
type viewFile struct {
	vfs.File
	fs    *viewFS
	table *StoredFile

	mu     sync.Mutex
	cursor *storage.Cursor
	start  int64
	held   []byte
}

// viewAhead is the number of chunks that a viewFile reads ahead once it is read in order. A scan has a table of each
// level open, and these share the budget.
const viewAhead = 4

func (f *viewFile) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.cursor.Close()
	return f.File.Close()
}

func (f *viewFile) Stat() (vfs.FileInfo, error) {
	info, err := f.File.Stat()
	return sizedInfo{info, f.table.Size}, err
}

func (f *viewFile) Read([]byte) (int, error)    { return 0, os.ErrInvalid }
func (f *viewFile) Prefetch(int64, int64) error { return nil }

func (f *viewFile) ReadAt(p []byte, off int64) (n int, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for n < len(p) {
		at := off + int64(n)
		if at < 0 || at >= f.table.Size {
			return n, io.EOF
		}
		if at < f.start || at >= f.start+int64(len(f.held)) {
			if err := f.load(at); err != nil {
				return n, err
			}
		}
		n += copy(p[n:], f.held[at-f.start:])
	}
	return n, nil
}

// load reads the chunk that contains an offset.
func (f *viewFile) load(at int64) (err error) {
	size := f.table.Size
	s := f.fs.stored
	chunk := min(max(size/viewFiles, storage.ChunkBytes/8), storage.ChunkBytes) // Many small tables are read at once.
	start := at / chunk * chunk
	n := min(chunk, size-start)
	isInOrder := start == f.start+int64(len(f.held))
	if isInOrder {
		f.held, err = f.cursor.Read(start, n, min(size, start+n+viewAhead*chunk))
	} else { // A jump to the index must not discard what was read ahead.
		f.held, err = s.Blobs.GetRange(f.fs.ctx, s.name(f.table), start, n)
	}
	f.start = start
	if err != nil {
		f.held = nil
		return s.wrap(f.table, err)
	}
	return nil
}

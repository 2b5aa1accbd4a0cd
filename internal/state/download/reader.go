package download

import (
	"context"
	"io"
	"log/slog"
	"path"
	"slices"
	"sync/atomic"

	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/localdisk"
)

// Tables is the place of the files that a backend opens as they are. It must be safe for concurrent use.
type Tables interface {
	// Takes reports whether a file belongs here. local is as in snapshot.NativeFile.
	Takes(local string, size int64) bool
	// Open creates the place, and the directory of the Reader. It may be called again after Clear.
	Open() error
	Create(snapshot.File) (io.WriteCloser, error)
	// Link is like Create, but lets link make a file that begins with the masked content. It verifies nothing.
	Link(f snapshot.File, link func(to string) (localdisk.Mask, error)) error
	// ReadAt fills p. It need not detect changed bytes.
	ReadAt(f snapshot.File, p []byte, off int64) error
	// Clear removes the place if it exists. Create, Link and ReadAt then fail.
	Clear() error
}

// Copy describes the local copy through which a snapshot is read. It is zero if there is none.
type Copy struct {
	// HasRoom is true if the copy can keep the files that it lacks, so that a second read of any file is local.
	HasRoom bool
	// Link makes a hard link to the copy of a file, which begins with the masked content but may be damaged. Its error
	// wraps fs.ErrNotExist if the copy lacks the file. After any error, the caller removes the link.
	Link func(f snapshot.File, to string) (localdisk.Mask, error)
}

// Snapshot is a snapshot that an attempt may restore. Its files are known to have the sizes that Meta lists.
type Snapshot struct {
	Blobs storage.Blobs
	Dir   string
	Meta  *snapshot.Metadata
	Copy  Copy
	// Pending is true if transactions wait for their commit until the snapshot is verified.
	Pending bool
	// OnRead receives the new bytes of each read of a download, on any goroutine. It may be nil.
	OnRead func(bytes int64)
}

// isLocal reports whether a second read of the snapshot costs no more than the read of a temporary file.
func (s *Snapshot) isLocal() bool { return s.Copy.HasRoom || storage.IsDirectory(s.Blobs) }

// location identifies a snapshot.
type location struct{ storage, dir string }

func locationOf(b storage.Blobs, dir string) location { return location{b.String(), snapshot.Dir(dir)} }

// Reader supplies the files of a snapshot to one attempt in one process. It is safe for concurrent use.
type Reader struct {
	dir    string
	tables Tables
	log    *slog.Logger
	// spaceOf is localdisk.SpaceOf, unless a test overrides it.
	spaceOf func(dir string) (localdisk.Space, error)
	// turn admits one Download at a time, so that their buffers do not add up.
	turn chan struct{}
	// kept belongs to the snapshot of the last Download, or is nil.
	kept atomic.Pointer[keptFiles]
	// lists maps a listKey to a *heldList.
	lists concurrent.Map
}

// NewReader returns a reader that keeps files in dir. tables may be nil. It does not touch the disk.
func NewReader(dir string, tables Tables, log *slog.Logger) *Reader {
	return &Reader{dir: dir, tables: tables, log: log, spaceOf: localdisk.SpaceOf, turn: make(chan struct{}, 1)}
}

// Tables returns the argument of NewReader.
func (r *Reader) Tables() Tables { return r.tables }

// Download verifies some files of a snapshot and keeps them. Its errors are those of snapshot.Verify. It deletes the
// files of any other snapshot.
func (r *Reader) Download(ctx context.Context, s Snapshot, files []snapshot.File) error {
	select {
	case r.turn <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	defer func() { <-r.turn }()
	at, kept := locationOf(s.Blobs, s.Dir), r.kept.Load()
	if kept == nil || kept.at != at {
		r.Release()
		kept = &keptFiles{reader: r, at: at, whole: map[string][]*keptFile{}}
		r.kept.Store(kept)
	}
	files = slices.DeleteFunc(slices.Clone(files), func(f snapshot.File) bool {
		return kept.find(path.Join(at.dir, f.Stored()), f.Offset, f.Size) != nil
	})
	p := newPass(s, kept, files)
	if s.OnRead != nil {
		p.Blobs = storage.Counted(p.Blobs, s.OnRead)
	}
	return snapshot.VerifyEach(ctx, r.Open(s.Blobs, s.Dir), s.Dir, s.Meta, files, p.read)
}

// Open returns a storage that reads the kept files of the snapshot in dir from the local disk, and passes all other
// requests to blobs.
func (r *Reader) Open(blobs storage.Blobs, dir string) storage.Blobs {
	kept := r.kept.Load()
	if kept == nil || kept.at != locationOf(blobs, dir) {
		return blobs
	}
	return keptBlobs{blobs, kept}
}

// IsLocal reports whether some files of the snapshot in dir are all read from a file system, which reads ahead itself.
func (r *Reader) IsLocal(blobs storage.Blobs, dir string, files []snapshot.File) bool {
	if storage.IsDirectory(blobs) {
		return true
	}
	kept := r.kept.Load()
	return kept != nil && kept.at == locationOf(blobs, dir) && !slices.ContainsFunc(files, func(f snapshot.File) bool {
		_, cached := kept.cached.Load(f.Name)
		return !cached && kept.find(path.Join(dir, f.Stored()), f.Offset, f.Size) == nil
	})
}

// Release deletes the kept files. The results of Open remain usable.
func (r *Reader) Release() {
	r.lists.Clear()
	if kept := r.kept.Load(); kept != nil {
		kept.discard(nil)
	}
}

type keptBlobs struct {
	storage.Blobs
	kept *keptFiles
}

// GetRange implements storage.Blobs.
func (b keptBlobs) GetRange(ctx context.Context, name string, off, n int64) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if f := b.kept.find(name, off, n); f != nil {
		data, err := b.kept.read(f, off-f.Offset, n)
		if err == nil {
			return data, nil
		}
		b.kept.discard(err)
	}
	return b.Blobs.GetRange(ctx, name, off, n)
}

// MaxConcurrentRequests keeps the result of storage.Concurrency.
func (b keptBlobs) MaxConcurrentRequests() int { return storage.Concurrency(b.Blobs) }

package snapshot

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/internal/storage"
)

// Writer identifies the subtask and the attempt that write files.
type Writer struct {
	Lineage string
	Attempt int64
	Stage   string
	Subtask int
}

// Uploads tracks the files that one subtask writes during an attempt. A new checkpoint may only
// refer to files that the newest completed checkpoint lists, because the files of other checkpoints
// can be deleted at any time. Uploads is safe for concurrent use.
type Uploads struct {
	writer Writer
	// large is true if the last data file that held all of the subtask's state was too large for a pack.
	large atomic.Bool

	mu        sync.Mutex
	seq       int64
	completed int64
	usable    sortedFiles
	// done holds, by checkpoint, the files of finished uploads whose checkpoint has not completed
	// yet.
	done map[int64]sortedFiles
	// progress counts the bytes that were written for each checkpoint after the completed one.
	progress map[int64]*atomic.Int64
}

// sortedFiles is sorted by name, and is never modified. A map would take several times the memory for few files.
type sortedFiles []File

func sortFiles(files []File) sortedFiles {
	files = slices.Clone(files)
	slices.SortFunc(files, func(a, b File) int { return strings.Compare(a.Name, b.Name) })
	return files
}

// NewUploads returns the Uploads of a subtask. restored lists the files of the restored snapshot
// that new checkpoints may refer to. Files that are not shared are ignored.
func NewUploads(w Writer, restored []File) *Uploads {
	usable := slices.DeleteFunc(sortFiles(restored), func(f File) bool { return !IsShared(f.Name) })
	return &Uploads{writer: w, usable: usable, done: map[int64]sortedFiles{}, progress: map[int64]*atomic.Int64{}}
}

// Complete records that a checkpoint has completed, so later checkpoints may refer to its files. It
// must be called before any later checkpoint is triggered.
func (u *Uploads) Complete(checkpoint int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	files, ok := u.done[checkpoint]
	if !ok || checkpoint <= u.completed {
		return // a savepoint
	}
	u.completed, u.usable = checkpoint, files
	for id := range u.done {
		if id <= checkpoint {
			delete(u.done, id)
		}
	}
	maps.DeleteFunc(u.progress, func(id int64, _ *atomic.Int64) bool { return id <= checkpoint })
}

// Uncompleted returns the bytes that have been written so far for each checkpoint after the newest completed one.
func (u *Uploads) Uncompleted() map[int64]int64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	written := make(map[int64]int64, len(u.progress))
	for id, n := range u.progress {
		written[id] = n.Load()
	}
	return written
}

// Forget stops later checkpoints from referring to the shared files for which gone returns true. It
// returns the names of those files, sorted. The name of a file in a pack is that of the pack.
func (u *Uploads) Forget(gone func(name string) bool) []string {
	u.mu.Lock()
	usable := u.usable
	u.mu.Unlock()
	var names []string
	for _, f := range StoredFiles(usable) {
		if IsShared(f.Name) && gone(f.Name) {
			names = append(names, f.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	u.mu.Lock()
	defer u.mu.Unlock()
	u.usable = slices.DeleteFunc(slices.Clone(u.usable), func(f File) bool {
		_, found := slices.BinarySearch(names, f.Stored())
		return found
	})
	return names
}

// Begin starts the upload of a snapshot to dir. If share is true, the snapshot may refer to files
// of earlier checkpoints, and later checkpoints may refer to its files. Otherwise the snapshot is
// self-contained in dir.
func (u *Uploads) Begin(checkpoint int64, blobs storage.Blobs, dir string, share bool) *Upload {
	u.mu.Lock()
	defer u.mu.Unlock()
	up := &Upload{all: u, id: checkpoint, blobs: blobs, dir: dir, share: share, progress: new(atomic.Int64)}
	if share {
		up.usable = u.usable
	}
	if share && checkpoint > u.completed {
		u.progress[checkpoint] = up.progress
	}
	return up
}

// next returns the next file sequence number.
func (u *Uploads) next() int64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.seq++
	return u.seq
}

// Upload is one subtask's part of one snapshot: the files that it writes and the existing files
// that it refers to. Only the methods that add files may run concurrently.
type Upload struct {
	all    *Uploads
	id     int64
	blobs  storage.Blobs
	dir    string
	share  bool
	usable sortedFiles
	// packs is nil unless small files are packed.
	packs *packLayout
	// progress counts the bytes that the storage has accepted.
	progress *atomic.Int64

	// mu guards files, packed, written and bytes while files are being added.
	mu      sync.Mutex
	files   []File
	packed  []Packed
	written []string
	bytes   int64
}

// Name returns the name of the subtask's data file. In a savepoint the name includes the lineage,
// because other jobs with the same name may have written, or be writing, to that directory.
func (u *Upload) Name() string {
	w := u.all.writer
	name := Name(w.Stage, w.Subtask, w.Attempt)
	if !u.share {
		name += "-" + fileName(w.Lineage)
	}
	return name
}

// newName returns an unused file name.
func (u *Upload) newName(share bool) string {
	w := u.all.writer
	if share {
		return SharedName(w.Lineage, w.Attempt, w.Stage, w.Subtask, u.all.next())
	}
	return fmt.Sprintf("%s-%d", u.Name(), u.all.next())
}

// Usable reports whether the snapshot may refer to the named file of an earlier snapshot, and
// returns the file's size and checksum.
func (u *Upload) Usable(name string) (File, bool) {
	i, ok := slices.BinarySearchFunc(u.usable, name, func(f File, name string) int { return strings.Compare(f.Name, name) })
	if !ok {
		return File{}, false
	}
	return u.usable[i], true
}

// Refer adds an existing file to the snapshot. f must come from Usable.
func (u *Upload) Refer(f File) { u.add(f, 0) }

// Put writes a file under a generated name and adds it to the snapshot. The file is stored in
// SharedDir if the upload shares files.
func (u *Upload) Put(ctx context.Context, write func(io.Writer) error) (File, error) {
	return u.put(ctx, u.newName(u.share), write)
}

// PutExclusive is like Put, but the file belongs only to this snapshot and is stored in its directory.
func (u *Upload) PutExclusive(ctx context.Context, write func(io.Writer) error) (File, error) {
	return u.put(ctx, u.newName(false), write)
}

// put stores a file and adds it to the snapshot.
func (u *Upload) put(ctx context.Context, name string, write func(io.Writer) error) (File, error) {
	f, err := u.write(ctx, name, write)
	if err == nil {
		u.add(f, f.Size)
	}
	return f, err
}

// write stores a file under a name that is relative to the snapshot's directory.
func (u *Upload) write(ctx context.Context, name string, write func(io.Writer) error) (File, error) {
	at := path.Join(u.dir, name)
	out := &summingWriter{}
	u.willWrite(at)
	var failed error
	err := u.blobs.Put(ctx, at, func(w io.Writer) error {
		*out = summingWriter{w: countingWriter{w, u.progress}}
		failed = write(out)
		return failed
	})
	if err != nil {
		if failed == nil || out.err != nil {
			err = storageError{err}
		}
		return File{}, fmt.Errorf("%s: %w", at, err)
	}
	return File{Name: name, Size: out.size, CRC: out.sum}, nil
}

// willWrite notes a file for Abandon. The file may exist even if its write fails.
func (u *Upload) willWrite(name string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.written = append(u.written, name)
}

func (u *Upload) add(f File, written int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.files = append(u.files, f)
	u.bytes += written
}

type countingWriter struct {
	w     io.Writer
	count *atomic.Int64
}

func (c countingWriter) Write(p []byte) (int, error) {
	n, err := c.w.Write(p)
	c.count.Add(int64(n))
	return n, err
}

// summingWriter tracks the size and the checksum of the written bytes, and the storage's error.
type summingWriter struct {
	w    io.Writer
	size int64
	sum  uint32
	err  error
}

func (s *summingWriter) Write(p []byte) (int, error) {
	n, err := s.w.Write(p)
	s.size += int64(n)
	s.sum = crc32.Update(s.sum, castagnoli, p[:n])
	if err != nil {
		s.err = err
	}
	return n, err
}

// Files returns all files that the snapshot refers to, both new and existing, in no fixed order.
func (u *Upload) Files() []File { return u.files }

// Bytes returns the total size of the files that this upload wrote or packed.
func (u *Upload) Bytes() int64 { return u.bytes }

// storageError marks an error of Put that came from the storage.
type storageError struct{ error }

func (e storageError) Unwrap() error { return e.error }

// StorageFailed reports whether an error of Upload.Put came from the storage rather than from the
// write callback.
func StorageFailed(err error) bool { return errors.As(err, new(storageError)) }

// Done records that all files are written. Once the checkpoint completes, later checkpoints may
// refer to its files.
func (u *Upload) Done() {
	if !u.share {
		return
	}
	u.all.mu.Lock()
	defer u.all.mu.Unlock()
	if u.id > u.all.completed {
		u.all.done[u.id] = sortFiles(u.files)
	}
}

// Abandon deletes the files that this upload wrote. Call it only if the upload will never be
// acknowledged to the coordinator.
func (u *Upload) Abandon(ctx context.Context) error {
	return storage.DeleteAll(ctx, u.blobs, u.written)
}

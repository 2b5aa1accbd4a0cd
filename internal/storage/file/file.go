// Package file stores blobs as files below a directory of a local or network file system.
//
// A write that has returned successfully survives a power loss. The blob is written to a temporary
// file in its final directory, synced, and moved to its name. Then the directory is synced, as is
// the parent of every new directory. A crash therefore leaves complete blobs and stray temporary
// files, but never a partial blob under its name. RemoveStale deletes the stray files. Windows
// cannot sync a directory, so there a power loss can undo the most recent writes and deletions.
//
// A read reports a blob as missing only after it has ruled out that NFS has answered from its cache.
//
// LockDir keeps two processes from using the same directory.
package file

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/base/killpoint"
	"github.com/weirstream/weir/internal/storage"
)

// tempPrefix marks files that are still being written. It cannot collide with a blob name, which
// never begins with a dot.
const tempPrefix = ".tmp-"

// ownTempPrefix marks the temporary files of this process. Modification times are too
// coarse to distinguish them from the files of a process that has just been killed.
var ownTempPrefix = fmt.Sprintf("%s%08x", tempPrefix, rand.Uint32())

// Blobs is a storage below one directory.
type Blobs struct {
	dir string
	sys system
	// denied are the permission bits that new files and directories do not get.
	denied fs.FileMode
	// durable holds the directories known to be synced into their parents.
	durable concurrent.Map
}

var _ storage.Dated = (*Blobs)(nil)

// New returns the storage below dir. The first write creates the directory.
func New(dir string) *Blobs {
	return &Blobs{dir: filepath.Clean(dir), sys: hostSystem(), denied: otherUsers}
}

// otherUsers are the permission bits of users outside the owner and the group.
const otherUsers fs.FileMode = 0o007

// SetWorldReadable implements storage.Permissions.
func (b *Blobs) SetWorldReadable(on bool) {
	b.denied = otherUsers
	if on {
		b.denied = 0
	}
}

// String returns the directory.
func (b *Blobs) String() string { return b.dir }

// Put implements storage.Blobs.
func (b *Blobs) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	return b.put(ctx, name, write, os.Rename)
}

// PutIfAbsent implements storage.Blobs. The file system must support hard links, because link(2) is
// the only call that both fails if the name is taken and never exposes a partial file.
func (b *Blobs) PutIfAbsent(ctx context.Context, name string, data []byte) error {
	write := func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	}
	return b.put(ctx, name, write, linkNew)
}

func linkNew(temp, final string) error {
	err := os.Link(temp, final)
	switch {
	case errors.Is(err, fs.ErrExist):
		if sameFile(temp, final) {
			return nil // NFS: the link was made, the reply to it was lost
		}
		return storage.ErrExists
	case errors.Is(err, errors.ErrUnsupported), errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("the file system must support hard links: %w", err)
	}
	return err
}

func sameFile(x, y string) bool {
	xi, xerr := os.Stat(x)
	yi, yerr := os.Stat(y)
	return xerr == nil && yerr == nil && os.SameFile(xi, yi)
}

// put writes a temporary file and calls publish to give it its final name.
func (b *Blobs) put(ctx context.Context, name string, write func(io.Writer) error, publish func(temp, final string) error) error {
	final, err := b.path(ctx, name)
	if err != nil {
		return err
	}
	if err := b.writeAndPublish(ctx, final, write, publish); err != nil {
		b.removeEmpty(filepath.Dir(final)) // The directory may have been created only for this blob, for example on a full disk.
		return fmt.Errorf("write %s: %w", final, withAdvice(filepath.Dir(final), err))
	}
	return nil
}

func (b *Blobs) writeAndPublish(ctx context.Context, final string, write func(io.Writer) error, publish func(temp, final string) error) error {
	var f *os.File
	temp, err := b.makeTemp(filepath.Dir(final), func(temp string) (err error) {
		f, err = os.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666&^b.denied)
		return err
	})
	if err != nil {
		return err
	}
	defer os.Remove(temp) // A rename has already removed it; a link or a failure has not.
	err = write(&writebackWriter{file: f})
	killpoint.Tear("file.torn", final, f)
	if err == nil {
		err = b.syncWithDir(f, filepath.Dir(final))
	}
	return b.closeAndPublish(ctx, f, err, final, publish)
}

// syncWithDir syncs a file, and meanwhile makes its directory durable. Each checkpoint has a new directory, so its
// first blob would otherwise wait for three syncs in a row.
func (b *Blobs) syncWithDir(f *os.File, dir string) error {
	if _, ok := b.durable.Load(dir); ok {
		return b.sys.sync(f)
	}
	var dirErr error
	var syncing sync.WaitGroup
	syncing.Go(func() { dirErr = b.makeDir(dir) })
	err := b.sys.sync(f)
	syncing.Wait()
	return errors.Join(err, dirErr)
}

// closeAndPublish closes a synced temporary file and gives it its final name. err is the error from
// writing or syncing the file; if it is not nil, the file is only closed.
func (b *Blobs) closeAndPublish(ctx context.Context, f *os.File, err error, final string, publish func(temp, final string) error) error {
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	killpoint.ReachFile("file.synced", final)
	if err := publish(f.Name(), final); err != nil {
		return err
	}
	killpoint.ReachFile("file.placed", final)
	return b.sys.syncDir(filepath.Dir(final))
}

// makeTemp creates dir and a temporary file in it. dir may not be durable yet. It retries because a
// concurrent Delete may remove the new directory while it is still empty.
func (b *Blobs) makeTemp(dir string, create func(temp string) error) (string, error) {
	for attempt := 0; ; attempt++ {
		if err := b.createDir(dir); err != nil {
			return "", err
		}
		temp := filepath.Join(dir, fmt.Sprintf("%s%016x", ownTempPrefix, rand.Uint64()))
		err := create(temp)
		if err == nil {
			return temp, nil
		}
		if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrExist) || attempt == 100 {
			return "", err
		}
	}
}

// createDir is makeDir, but leaves the sync of a new directory in a durable parent to a later call of makeDir.
func (b *Blobs) createDir(dir string) error {
	_, known := b.durable.Load(dir)
	_, inDurable := b.durable.Load(filepath.Dir(dir))
	if !known && inDurable {
		err := os.Mkdir(dir, 0o777&^b.denied)
		if err == nil || errors.Is(err, fs.ErrExist) {
			return nil
		}
	}
	return b.makeDir(dir)
}

// makeDir creates dir and its parents durably. It also syncs a directory that another writer has
// created, because that writer may not have synced it yet.
func (b *Blobs) makeDir(dir string) error {
	info, err := os.Stat(dir)
	exists := err == nil && info.IsDir()
	if _, ok := b.durable.Load(dir); ok && exists {
		return nil
	}
	parent := filepath.Dir(dir)
	if parent == dir || exists && outside(b.dir, dir) {
		return nil
	}
	if err := b.makeDir(parent); err != nil {
		return err
	}
	err = os.Mkdir(dir, 0o777&^b.denied)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil // The parent was removed concurrently; makeTemp retries.
	case err != nil && !errors.Is(err, fs.ErrExist):
		return err
	}
	if err := b.sys.syncDir(parent); err != nil && !(exists && errors.Is(err, fs.ErrPermission)) {
		return err // The exception is for a root whose parent this user cannot read.
	}
	b.durable.Store(dir, nil)
	return nil
}

// outside reports whether dir, which is on the path to or below root, is above root. If such a
// directory exists, this storage need not sync it.
func outside(root, dir string) bool { return len(dir) < len(root) }

// Get implements storage.Blobs.
func (b *Blobs) Get(ctx context.Context, name string) ([]byte, error) {
	file, err := b.path(ctx, name)
	if err != nil {
		return nil, err
	}
	data, err := b.sys.readFileCurrent(file)
	if err != nil {
		return nil, notFound(file, err)
	}
	return data, nil
}

// GetRange implements storage.Blobs.
func (b *Blobs) GetRange(ctx context.Context, name string, off, n int64) ([]byte, error) {
	file, err := b.path(ctx, name)
	if err != nil {
		return nil, err
	}
	f, err := b.sys.openCurrent(file)
	if err != nil {
		return nil, notFound(file, err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if info.IsDir() {
		return nil, fmt.Errorf("%s: %w", file, storage.ErrNotFound)
	}
	// Check before allocating: n may come from a corrupt file.
	if size := info.Size(); off < 0 || n < 0 || off > size || n > size-off {
		return nil, fmt.Errorf("read %d bytes at offset %d of %s, which has %d bytes: %w", n, off, file, size, io.ErrUnexpectedEOF)
	}
	data := make([]byte, n)
	if _, err := io.ReadFull(io.NewSectionReader(f, off, n), data); err != nil {
		return nil, fmt.Errorf("read %d bytes at %d of %s: %w", n, off, file, err)
	}
	return data, nil
}

// notFound returns storage.ErrNotFound if err means that the file does not exist, and otherwise
// err.
func notFound(file string, err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.EISDIR) || errors.Is(err, syscall.ENOTDIR) {
		return fmt.Errorf("%s: %w", file, storage.ErrNotFound)
	}
	return err
}

// Stat implements storage.Dated.
func (b *Blobs) Stat(ctx context.Context, name string) (size int64, written time.Time, err error) {
	file, err := b.path(ctx, name)
	if err != nil {
		return 0, time.Time{}, err
	}
	info, err := b.sys.statCurrent(file)
	if err != nil {
		return 0, time.Time{}, notFound(file, err)
	}
	if info.IsDir() {
		return 0, time.Time{}, fmt.Errorf("%s: %w", file, storage.ErrNotFound)
	}
	return info.Size(), info.ModTime(), nil
}

// List implements storage.Blobs. prefix is a directory, "" for all.
func (b *Blobs) List(ctx context.Context, prefix string, fn func(name string, size int64) error) error {
	return b.ListDated(ctx, prefix, func(name string, size int64, _ time.Time) error { return fn(name, size) })
}

// ListDated implements storage.Dated.
func (b *Blobs) ListDated(ctx context.Context, prefix string, fn func(name string, size int64, written time.Time) error) error {
	name := strings.TrimSuffix(prefix, "/")
	if name != "" {
		if err := storage.CheckName(name); err != nil {
			return err
		}
	}
	return b.list(ctx, name, fn)
}

func (b *Blobs) list(ctx context.Context, dir string, fn func(name string, size int64, written time.Time) error) error {
	entries, err := b.sys.readDirCurrent(filepath.Join(b.dir, filepath.FromSlash(dir)))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil // nothing there, or removed meanwhile
	}
	if err != nil {
		return err
	}
	slices.SortFunc(entries, func(x, y fs.DirEntry) int { return strings.Compare(sortKey(x), sortKey(y)) })
	for _, e := range entries {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := b.listEntry(ctx, dir, e, fn); err != nil {
			return err
		}
	}
	return nil
}

// sortKey orders the entries of a directory as the names of the blobs below
// them: "a-b" before "a/x".
func sortKey(e fs.DirEntry) string {
	if e.IsDir() {
		return e.Name() + "/"
	}
	return e.Name()
}

func (b *Blobs) listEntry(ctx context.Context, dir string, e fs.DirEntry, fn func(name string, size int64, written time.Time) error) error {
	name := e.Name()
	if dir != "" {
		name = dir + "/" + name
	}
	if storage.CheckName(name) != nil {
		return nil //nolint:nilerr // a temporary file, a lock, or none of ours
	}
	if e.IsDir() {
		return b.list(ctx, name, fn)
	}
	info, err := e.Info()
	if errors.Is(err, fs.ErrNotExist) {
		return nil // removed meanwhile
	}
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return nil
	}
	return fn(name, info.Size(), info.ModTime())
}

// Delete implements storage.Blobs. It also removes directories that become empty.
func (b *Blobs) Delete(ctx context.Context, name string) error {
	file, err := b.path(ctx, name)
	if err != nil {
		return err
	}
	err = os.Remove(file)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, syscall.ENOTEMPTY) {
		return nil // no such file, or a directory of blobs
	}
	if err != nil {
		return err
	}
	return b.sys.syncDir(b.removeEmpty(filepath.Dir(file)))
}

// removeEmpty removes dir and then its parents below the root, as long as they are empty. It
// returns the first directory that remains. Writers create the directories again when needed.
func (b *Blobs) removeEmpty(dir string) string {
	for dir != b.dir && b.removeDir(dir) {
		dir = filepath.Dir(dir)
	}
	return dir
}

// RemoveStale deletes the temporary files below prefix that were last written before the given
// time, which crashed processes have left behind. The time must be early enough to exclude writes
// in progress in other processes. Empty directories of that age, and those that become empty, are
// removed too. RemoveStale returns the number of deleted files.
func (b *Blobs) RemoveStale(ctx context.Context, prefix string, before time.Time) (int, error) {
	return b.RemoveStaleExcept(ctx, prefix, "", before)
}

// RemoveStaleExcept is RemoveStale that does not enter the subdirectory skip of prefix.
// Neither method removes a file that this process is writing.
func (b *Blobs) RemoveStaleExcept(ctx context.Context, prefix, skip string, before time.Time) (int, error) {
	removed := 0
	root := filepath.Join(b.dir, filepath.FromSlash(prefix))
	err := filepath.WalkDir(root, func(file string, e fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		if skip != "" && e.IsDir() && file == filepath.Join(root, skip) {
			return fs.SkipDir
		}
		// A process was killed before it created the first file, or after it deleted the last.
		if e.IsDir() && file != root && isOlder(e, before) && b.removeDir(file) {
			return fs.SkipDir
		}
		if !e.Type().IsRegular() || !strings.HasPrefix(e.Name(), tempPrefix) || strings.HasPrefix(e.Name(), ownTempPrefix) {
			return nil
		}
		if !isOlder(e, before) {
			return nil
		}
		if os.Remove(file) == nil { // else it is tried again next time
			removed++
		}
		if dir := filepath.Dir(file); dir != root && b.removeDir(dir) {
			return fs.SkipDir
		}
		return nil
	})
	return removed, err
}

// isOlder reports whether an entry still exists, and was last written before a time.
func isOlder(e fs.DirEntry, before time.Time) bool {
	info, err := e.Info()
	return err == nil && info.ModTime().Before(before)
}

// removeDir removes a directory if it is empty, and reports whether it did. It spares symbolic links.
func (b *Blobs) removeDir(dir string) bool {
	if syscall.Rmdir(dir) != nil {
		return false
	}
	b.durable.Delete(dir)
	return true
}

// path checks the name and returns its file.
func (b *Blobs) path(ctx context.Context, name string) (string, error) {
	if err := storage.CheckName(name); err != nil {
		return "", err
	}
	return filepath.Join(b.dir, filepath.FromSlash(name)), ctx.Err()
}

package hdfs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/colinmarc/hdfs/v2"

	"github.com/weirstream/weir/internal/storage"
)

// contentFile is a file that holds the content of a blob.
type contentFile struct {
	path    string
	size    int64
	written time.Time
}

// find returns the path from which to read a name. If the name contains a percent sign and its
// escaped path does not exist, the percent sign is left unescaped: other programs, such as Hive
// with "day=1%2F3", do not escape it.
func (b *blobs) find(c *hdfs.Client, name string) string {
	own := b.path(name)
	if strings.Contains(name, "%") {
		if _, err := c.Stat(own); notFound(err) {
			return b.verbatimPath(name)
		}
	}
	return own
}

// contentOf finds the content of the blob at a path.
func contentOf(c *hdfs.Client, file string) (contentFile, error) {
	info, err := c.Stat(file)
	if err == nil && info.IsDir() {
		file = path.Join(file, contentName)
		info, err = c.Stat(file)
	}
	if err != nil {
		return contentFile{}, err
	}
	return contentFile{file, info.Size(), info.ModTime()}, nil
}

// openContent opens the content of the blob at a path. Open fetches the file's size, so contentOf would only add a
// request.
func openContent(c *hdfs.Client, file string) (*hdfs.FileReader, error) {
	r, err := c.Open(file)
	if err != nil || !r.Stat().IsDir() {
		return r, err
	}
	if err := r.Close(); err != nil {
		return nil, err
	}
	return c.Open(path.Join(file, contentName))
}

// selector returns the range to read of a blob that has the given size.
type selector func(size int64) (off, n int64, err error)

func wholeBlob(size int64) (off, n int64, err error) { return 0, size, nil }

// readContent reads a part of the blob at a path. watch may be nil.
func readContent(watch *storage.Watch, c *hdfs.Client, file string, part selector) (_ []byte, err error) {
	r, err := openContent(c, file)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	off, n, err := part(r.Stat().Size())
	if err != nil {
		return nil, err
	}
	data := make([]byte, n)
	_, err = io.ReadFull(watch.Reader(io.NewSectionReader(r, off, n)), data)
	return data, err
}

// Get implements storage.Blobs.
func (b *blobs) Get(ctx context.Context, name string) ([]byte, error) {
	return b.read(ctx, name, wholeBlob)
}

// GetRange implements storage.Blobs.
func (b *blobs) GetRange(ctx context.Context, name string, off, n int64) ([]byte, error) {
	return b.read(ctx, name, func(size int64) (int64, int64, error) {
		// Check before allocating: n may come from a corrupt file.
		if off < 0 || n < 0 || off > size || n > size-off {
			return 0, 0, fmt.Errorf("%d bytes at offset %d of a %d-byte blob: %w", n, off, size, storage.ErrPastEnd)
		}
		return off, n, nil
	})
}

func (b *blobs) read(ctx context.Context, name string, part selector) ([]byte, error) {
	ctx, watch := b.watch(ctx, storage.Reading)
	defer watch.Stop()
	c, _, err := b.open(ctx, name)
	if err != nil {
		return nil, err
	}
	data, err := readContent(watch, c, b.find(c, name), part)
	if err != nil {
		return nil, b.failed("read", name, err)
	}
	return data, nil
}

// Stat implements storage.Dated.
func (b *blobs) Stat(ctx context.Context, name string) (size int64, written time.Time, err error) {
	ctx, watch := b.watch(ctx, storage.Reading)
	defer watch.Stop()
	c, _, err := b.open(ctx, name)
	if err != nil {
		return 0, time.Time{}, err
	}
	content, err := contentOf(c, b.find(c, name))
	if err != nil {
		return 0, time.Time{}, b.failed("read", name, err)
	}
	return content.size, content.written, nil
}

// List implements storage.Blobs.
func (b *blobs) List(ctx context.Context, prefix string, fn func(name string, size int64) error) error {
	return b.ListDated(ctx, prefix, func(name string, size int64, _ time.Time) error { return fn(name, size) })
}

// ListDated implements storage.Dated.
func (b *blobs) ListDated(ctx context.Context, prefix string, fn func(name string, size int64, written time.Time) error) error {
	return b.list(ctx, prefix, "", fn)
}

// ListExcept implements storage.SubdirectorySkipper.
func (b *blobs) ListExcept(ctx context.Context, dir, skip string, fn func(name string, size int64) error) error {
	return b.list(ctx, dir, escaper.Replace(skip), func(name string, size int64, _ time.Time) error { return fn(name, size) })
}

func (b *blobs) list(ctx context.Context, prefix, skip string, fn func(name string, size int64, written time.Time) error) error {
	dir := strings.TrimSuffix(prefix, "/")
	if dir != "" {
		if err := storage.CheckName(dir); err != nil {
			return err
		}
	}
	ctx, watch := b.watch(ctx, storage.Listing)
	defer watch.Stop()
	c, err := b.connect(ctx)
	if err != nil {
		return b.failed("list", dir, err)
	}
	var found []entry
	dirs := []string{b.find(c, dir)}
	if unescaper.Replace(dir) == dir { // Otherwise the verbatim path is the escaped path of another name.
		dirs = append(dirs, b.verbatimPath(dir))
	}
	for _, stored := range slices.Compact(dirs) {
		if err := walkExcept(ctx, c, stored, skip, func(e entry) { found = append(found, e) }); err != nil {
			return b.failed("list", dir, err)
		}
	}
	watch.Stop() // Time spent in fn is not a stall of the storage.
	var blobs []entry
	for _, e := range found {
		name := strings.TrimPrefix(strings.TrimPrefix(e.path, b.root), "/")
		e.path = b.nameOf(strings.TrimSuffix(name, "/"+contentName))
		if storage.CheckName(e.path) == nil && e.path != dir {
			blobs = append(blobs, e)
		}
	}
	slices.SortStableFunc(blobs, func(x, y entry) int { return strings.Compare(x.path, y.path) })
	for _, e := range slices.CompactFunc(blobs, func(x, y entry) bool { return x.path == y.path }) {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := fn(e.path, e.size, e.changed); err != nil {
			return err
		}
	}
	return nil
}

// entry is a file, or a temporary directory, found by walk.
type entry struct {
	path    string
	size    int64
	changed time.Time
	temp    bool
}

// walk calls fn for each file below dir. It reports a temporary directory as one entry and does not
// enter it. Files that are removed concurrently are skipped.
func walk(ctx context.Context, c *hdfs.Client, dir string, fn func(entry)) error {
	return walkExcept(ctx, c, dir, "", fn)
}

// walkExcept is walk without the direct subdirectory skip.
func walkExcept(ctx context.Context, c *hdfs.Client, dir, skip string, fn func(entry)) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	infos, err := readDir(c, dir)
	if err != nil {
		return err
	}
	storage.WatchOf(ctx).Progress()
	for _, info := range infos {
		if info.IsDir() && info.Name() == skip {
			continue
		}
		e := entry{path.Join(dir, info.Name()), info.Size(), info.ModTime(), strings.HasPrefix(info.Name(), tempPrefix)}
		if info.IsDir() && !e.temp {
			if err := walk(ctx, c, e.path, fn); err != nil {
				return err
			}
			continue
		}
		fn(e)
	}
	return nil
}

// readDir lists a directory. It returns no entries if dir is missing or is a file.
func readDir(c *hdfs.Client, dir string) ([]os.FileInfo, error) {
	d, err := c.Open(dir)
	if err == nil {
		if !d.Stat().IsDir() {
			return nil, d.Close()
		}
		var infos []os.FileInfo
		infos, err = d.Readdir(0)
		if err = errors.Join(err, d.Close()); err == nil {
			return infos, nil
		}
	}
	if notFound(err) {
		return nil, nil
	}
	return nil, err
}

// Delete implements storage.Blobs. It also removes directories that become empty.
func (b *blobs) Delete(ctx context.Context, name string) error {
	ctx, watch := b.watch(ctx, storage.Deleting)
	defer watch.Stop()
	c, file, err := b.open(ctx, name)
	if err != nil {
		return err
	}
	if err := b.delete(c, file); err != nil && !notFound(err) {
		return b.failed("delete", name, err)
	}
	b.removeEmpty(c, path.Dir(file))
	return nil
}

func (b *blobs) delete(c *hdfs.Client, file string) error {
	content, err := contentOf(c, file)
	if err != nil {
		return err
	}
	if err := c.Remove(content.path); err != nil {
		return err
	}
	if content.path != file {
		b.removeEmpty(c, file)
	}
	return nil
}

// removeEmpty removes dir and then its parents below the root, as long as they are empty. Writers
// create them again when needed.
func (b *blobs) removeEmpty(c *hdfs.Client, dir string) {
	// Remove fails for a directory that is not empty, but removes a file.
	for dir != b.root && strings.HasPrefix(dir, b.root) && isDir(c, dir) && c.Remove(dir) == nil {
		dir = path.Dir(dir)
	}
}

// RemoveStale removes the temporary files and directories below prefix that were last written
// before the given time, which crashed processes have left behind. It returns their number.
func (b *blobs) RemoveStale(ctx context.Context, prefix string, before time.Time) (int, error) {
	ctx, watch := b.watch(ctx, storage.Deleting)
	defer watch.Stop()
	c, err := b.connect(ctx)
	if err != nil {
		return 0, b.failed("look for unfinished files in", prefix, err)
	}
	var stale []string
	err = walk(ctx, c, b.path(prefix), func(e entry) {
		if e.temp && e.changed.Before(before) {
			stale = append(stale, e.path)
		}
	})
	removed := 0
	for _, name := range stale {
		if err != nil {
			break
		}
		if err = c.RemoveAll(name); err == nil {
			removed++
			watch.Progress()
			b.removeEmpty(c, path.Dir(name))
		}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return removed, b.failed("look for unfinished files in", prefix, err)
	}
	return removed, nil
}

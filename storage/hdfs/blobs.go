package hdfs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"net/url"
	"os"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/colinmarc/hdfs/v2"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/storage"
)

const (
	// tempPrefix marks files and directories that are still being written. It cannot collide with a
	// blob name, in which no element begins with a dot.
	tempPrefix = ".tmp-"
	// contentName is the file that holds the content of a blob written by PutIfAbsent, inside a
	// directory with the blob's name. Renaming a file replaces an existing file, but renaming a
	// directory fails if the target is a non-empty directory. Only the latter detects atomically
	// that a name is taken.
	contentName = ".blob"
	// maxCreateTries limits the tries to create a file whose directory another process keeps
	// removing because it is empty.
	maxCreateTries = 100
	// replicationTimeout limits the wait for the replication of a file's last block.
	replicationTimeout = time.Minute
)

// blobs is a storage below a directory.
type blobs struct {
	name, root, cluster string
	options             hdfs.ClientOptions
	// fileMode and dirMode are the permissions of new files and directories.
	fileMode, dirMode fs.FileMode

	mu     sync.Mutex
	client *hdfs.Client // nil until it is used
}

var (
	_ storage.Dated = (*blobs)(nil)
	_ io.Closer     = (*blobs)(nil)
)

func newBlobs(u *url.URL, o hdfs.ClientOptions) (*blobs, error) {
	where := *u
	where.RawQuery = ""
	root := path.Clean("/" + u.Path)
	for _, part := range strings.Split(root, "/") {
		if strings.Contains(part, ":") {
			return nil, fmt.Errorf("%s: HDFS does not allow a colon in a path", where.String())
		}
	}
	b := &blobs{name: where.String(), root: root, options: o}
	b.SetWorldReadable(false)
	return b, nil
}

// SetWorldReadable implements storage.Permissions.
func (b *blobs) SetWorldReadable(on bool) {
	b.fileMode, b.dirMode = 0o640, 0o750
	if on {
		b.fileMode, b.dirMode = 0o644, 0o755
	}
}

// watch starts the watch of an operation. The client's requests cannot be observed,
// so its failovers and retries show as a lack of progress.
func (b *blobs) watch(ctx context.Context, operation string) (context.Context, *storage.Watch) {
	return storage.StartWatch(ctx, operation, strings.Join(b.options.Addresses, ","))
}

// String returns the URL.
func (b *blobs) String() string { return b.name }

// Place returns the default cluster if the URL has no host, and otherwise "".
func (b *blobs) Place() string { return b.cluster }

// Close closes the connection.
func (b *blobs) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.client == nil {
		return nil
	}
	c := b.client
	b.client = nil
	return c.Close()
}

// connect returns the client and connects it on first use. It fails if ctx has ended.
func (b *blobs) connect(ctx context.Context) (*hdfs.Client, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.client == nil {
		c, err := hdfs.NewClient(b.options)
		if err != nil {
			return nil, b.unreachable(err)
		}
		// The client caches the defaults without a lock, so fetch them before the client is shared.
		if _, err := c.ServerDefaults(); err != nil {
			_ = c.Close() // The connection is usually closed already.
			return nil, b.unreachable(err)
		}
		b.client = c
	}
	return b.client, nil
}

// unreachable adds advice to the error of a failed connection to the NameNodes.
func (b *blobs) unreachable(err error) error {
	return fmt.Errorf("no NameNode answers at %s: check that it is running and that this is its RPC address, as in fs.defaultFS, not the address of its web UI: %w",
		strings.Join(b.options.Addresses, ", "), err)
}

// HDFS does not allow a colon in a file name.
var (
	escaper   = strings.NewReplacer("%", "%25", ":", "%3A")
	unescaper = strings.NewReplacer("%25", "%", "%3A", ":")
)

// open checks a name and returns its path and a client.
func (b *blobs) open(ctx context.Context, name string) (c *hdfs.Client, file string, err error) {
	if err := storage.CheckName(name); err != nil {
		return nil, "", err
	}
	c, err = b.connect(ctx)
	if err != nil {
		return nil, "", b.failed("reach", name, err)
	}
	if storage.VerbatimNames(ctx) {
		return c, b.verbatimPath(name), nil
	}
	return c, b.path(name), nil
}

func (b *blobs) path(name string) string { return path.Join(b.root, escaper.Replace(name)) }

// verbatimPath is like path, but keeps percent signs.
func (b *blobs) verbatimPath(name string) string {
	return path.Join(b.root, strings.ReplaceAll(name, ":", "%3A"))
}

// nameOf returns a name under which find finds a file. stored is the file's path below the root.
func (b *blobs) nameOf(stored string) string {
	name := unescaper.Replace(stored)
	if file := path.Join(b.root, stored); b.path(name) == file || b.verbatimPath(name) == file {
		return name
	}
	return stored
}

// failed wraps err with the operation, the path and any advice. It is the only function that maps
// client errors to ErrNotFound and ErrFatal.
func (b *blobs) failed(what, name string, err error) error {
	where := b.name
	if name != "" {
		where += "/" + name
	}
	switch {
	case notFound(err):
		return fmt.Errorf("%s: %w", where, storage.ErrNotFound)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%s %s: access is denied to user %s: make that user the owner of the directory (hdfs dfs -chown), or connect as another user (hdfs://USER@…, HADOOP_USER_NAME): %w: %w",
			what, where, b.options.User, storage.ErrFatal, err)
	case strings.Contains(err.Error(), "kerberos enabled"):
		return fmt.Errorf("%s %s: the cluster requires Kerberos: pass hdfs.Storage an option that sets KerberosClient: %w: %w", what, where, storage.ErrFatal, err)
	}
	return fmt.Errorf("%s %s: %w", what, where, storage.HideEOF(err))
}

// notFound reports whether err means that a file does not exist. That includes a path whose parent
// is a file.
func notFound(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || strings.Contains(fmt.Sprint(err), "ParentNotDirectoryException") || strings.Contains(fmt.Sprint(err), "is not a directory")
}

// Put implements storage.Blobs.
func (b *blobs) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	ctx, watch := b.watch(ctx, storage.Writing)
	defer watch.Stop()
	c, final, err := b.open(ctx, name)
	if err != nil {
		return err
	}
	err = b.put(ctx, c, final, watch.Producer(write))
	if err != nil {
		b.removeEmpty(c, path.Dir(final)) // The directory may have been created only for this blob.
		return b.failedWrite(name, err)
	}
	return nil
}

// failedWrite is like failed, but never returns ErrNotFound, which has no meaning for a write.
func (b *blobs) failedWrite(name string, err error) error {
	if errors.Is(err, fs.ErrPermission) || !notFound(err) {
		return b.failed("write", name, err)
	}
	return fmt.Errorf("write %s/%s: %w", b.name, name, storage.HideEOF(err))
}

func (b *blobs) put(ctx context.Context, c *hdfs.Client, final string, write func(io.Writer) error) error {
	temp := path.Join(path.Dir(final), newTemp())
	if err := b.writeFile(ctx, c, temp, write); err != nil {
		_ = c.Remove(temp) // If this fails, RemoveStale removes the file later.
		return err
	}
	err := c.Rename(temp, final)
	if err != nil && isDir(c, final) {
		// It was written by PutIfAbsent.
		if err = b.delete(c, final); err == nil {
			err = c.Rename(temp, final)
		}
	}
	if err != nil {
		_ = c.Remove(temp)
	}
	return err
}

func newTemp() string { return fmt.Sprintf("%s%016x", tempPrefix, rand.Uint64()) }

func isDir(c *hdfs.Client, name string) bool {
	info, err := c.Stat(name)
	return err == nil && info.IsDir()
}

// writeFile creates and writes a file, creating its directory if needed.
func (b *blobs) writeFile(ctx context.Context, c *hdfs.Client, name string, write func(io.Writer) error) error {
	f, err := b.create(c, name)
	if err != nil {
		return err
	}
	w := &cancelWriter{ctx, f}
	err = write(w)
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		_ = f.Close() // Closing releases the lease.
		return err
	}
	return closeFile(ctx, f)
}

// create creates a file and its directory. It retries if a concurrent Delete removes the still
// empty directory between the two steps.
func (b *blobs) create(c *hdfs.Client, name string) (*hdfs.FileWriter, error) {
	defaults, err := c.ServerDefaults()
	if err != nil {
		return nil, err
	}
	for attempt := 1; ; attempt++ {
		err := c.MkdirAll(path.Dir(name), b.dirMode)
		if err != nil && !errors.Is(err, fs.ErrExist) {
			return nil, err
		}
		f, err := c.CreateFile(name, defaults.Replication, defaults.BlockSize, b.fileMode)
		if err == nil || !errors.Is(err, fs.ErrNotExist) || attempt == maxCreateTries {
			return f, err
		}
	}
}

// closeFile closes a file, which may take until its last block is replicated.
func closeFile(ctx context.Context, f *hdfs.FileWriter) error {
	ctx, cancel := context.WithTimeout(ctx, replicationTimeout)
	defer cancel()
	for delay := backoff.New(5*time.Millisecond, time.Second); ; {
		err := f.Close()
		if !hdfs.IsErrReplicating(err) {
			return err
		}
		if delay.AtLimit() { // Shorter waits are normal.
			storage.WatchOf(ctx).Failed(err)
		}
		if !delay.Wait(ctx) {
			return errors.Join(err, ctx.Err())
		}
	}
}

// cancelWriter is a writer that fails once its context has ended.
type cancelWriter struct {
	ctx context.Context
	w   io.Writer
}

func (w *cancelWriter) Write(p []byte) (int, error) {
	if err := w.ctx.Err(); err != nil || len(p) == 0 {
		return 0, err // An empty write would make the client start a block that it never fills.
	}
	return w.w.Write(p)
}

// PutIfAbsent implements storage.Blobs.
func (b *blobs) PutIfAbsent(ctx context.Context, name string, data []byte) error {
	ctx, watch := b.watch(ctx, storage.Writing)
	defer watch.Stop()
	c, final, err := b.open(ctx, name)
	if err != nil {
		return err
	}
	temp := path.Join(path.Dir(final), newTemp())
	err = b.writeFile(ctx, c, path.Join(temp, contentName), func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
	if err == nil {
		if err = c.Rename(temp, final); err == nil {
			return nil
		}
		err = b.resolveFailedRename(c, temp, final, data, err)
	}
	_ = c.RemoveAll(temp)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, storage.ErrExists):
		return fmt.Errorf("%s/%s: %w", b.name, name, err)
	}
	b.removeEmpty(c, path.Dir(final))
	return b.failedWrite(name, err)
}

// resolveFailedRename returns the result of a PutIfAbsent whose rename reported a failure. The
// rename may have succeeded and only its response been lost. In that case temp is gone and final
// holds data, and the result is nil.
func (b *blobs) resolveFailedRename(c *hdfs.Client, temp, final string, data []byte, failure error) error {
	_, err := contentOf(c, final)
	switch {
	case notFound(err):
		return failure
	case err != nil:
		return errors.Join(failure, err)
	}
	if _, err := c.Stat(temp); errors.Is(err, os.ErrNotExist) {
		if stored, err := readContent(nil, c, final, wholeBlob); err == nil && string(stored) == string(data) {
			return nil
		}
	}
	return storage.ErrExists
}

// Package bucket implements storage.Blobs on a gocloud.dev/blob bucket. It is the shared part of
// the storages for S3, Google Cloud Storage and Azure, which supply the client and the
// classification of its errors in a Config.
package bucket

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"gocloud.dev/blob"

	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/storage"
)

const (
	// partSize is the size of an upload part. S3 allows 10,000 parts, so the largest blob is 160
	// GB. Some compatible servers demand parts of equal size. A writer sends at most concurrency parts at once.
	partSize    = 16 << 20
	concurrency = 3
	// smallPart is the part size for PutIfAbsent, which writes small blobs. It is the minimum that
	// S3 accepts.
	smallPart = 5 << 20
	// maxConflictTries limits the tries of a conditional write that collides with concurrent
	// writes.
	maxConflictTries = 10
	// maxReadTries limits the tries of a read whose response is interrupted.
	maxReadTries = 3
	// nonceKey is the metadata key by which PutIfAbsent recognizes its own blob.
	nonceKey = "weir-put"
	// ContentType is the media type of all blobs.
	ContentType = "application/octet-stream"
	// reading names the only operation that may return ErrNotFound.
	reading = "read"
)

// Kind is the class of a client error.
type Kind int

const (
	// Transient means that a retry may succeed.
	Transient Kind = iota
	// NotFound means that the blob does not exist. A missing bucket is Fatal.
	NotFound
	// Exists means that a conditional write found an existing blob.
	Exists
	// Conflict means that a conditional write collided with a concurrent write, which may itself
	// have failed.
	Conflict
	// Fatal means that retrying cannot help.
	Fatal
	// NoCredentials means that the client could not obtain credentials. It is fatal until a request
	// has succeeded. After that it is transient, because credentials are renewed.
	NoCredentials
)

// Config describes a bucket and the behavior of its service.
type Config struct {
	// Bucket is closed by Close.
	Bucket *blob.Bucket
	// Name is the URL without parameters. Path is its path without leading and trailing slashes,
	// and is the prefix of all keys.
	Name, Path string
	// Endpoint identifies the server or account if Name does not.
	Endpoint string
	// Classify returns the kind of a client error and, for a fatal error, advice for the user.
	Classify func(error) (kind Kind, advice string)
	// Reach names the settings that select the server, for the message about an unreachable server.
	Reach string
	// Stale aborts the unfinished uploads to keys with the prefix that began before the given time,
	// and returns their number. It may be nil.
	Stale func(ctx context.Context, prefix string, before time.Time) (int, error)
	// Multipart returns the requests for a large blob. It is nil if only the client's own uploader can write one.
	Multipart func(key string) Multipart
	// ClientParts is the number of parts that the client's own uploader holds in memory.
	ClientParts int64
	// Altered is the advice for a server that returns other bytes than were written.
	// May be empty.
	Altered string
	// Escaped holds the characters that the client escapes, unless the context asks for verbatim names.
	Escaped string
	// BeforeRead is that field of blob.ReaderOptions. It may be nil.
	BeforeRead func(as func(any) bool) error
	// Tag returns the ETag or the generation of a response. It may be nil.
	Tag func(*blob.Reader) string
	// RewritesLimited is true if the service enforces storage.RewritePause.
	RewritesLimited bool
	// Directories is nil if the service never has directories.
	Directories *Directories
	// Closers are closed in order, after Bucket. The owner of the connections comes last.
	Closers []io.Closer
}

// Blobs is a storage in a bucket.
type Blobs struct {
	Config
	budget *budget
	worked atomic.Bool
	// namespace is the kind of namespace, once a deletion has shown it.
	namespace atomic.Int32
}

var (
	_ storage.Dated   = (*Blobs)(nil)
	_ storage.Tagged  = (*Blobs)(nil)
	_ storage.Locator = (*Blobs)(nil)
	_ io.Closer       = (*Blobs)(nil)
)

// New returns the storage that c describes.
func New(c Config) *Blobs { return &Blobs{Config: c, budget: processBudget()} }

// String returns the URL.
func (b *Blobs) String() string { return b.Name }

// Place implements storage.Locator.
func (b *Blobs) Place() string { return b.Config.Endpoint }

// AlteredAdvice returns Config.Altered, for storage.Probe.
func (b *Blobs) AlteredAdvice() string { return b.Altered }

// LimitsRewrites implements storage.RewriteLimiter.
func (b *Blobs) LimitsRewrites() bool { return b.RewritesLimited }

// address names the server in warnings.
func (b *Blobs) address() string { return cmp.Or(b.Config.Endpoint, b.Name) }

// errDirectory is the result of reading a directory as a blob.
var errDirectory = errors.New("it is a directory")

// classify is Classify for the errors of this package too.
func (b *Blobs) classify(err error) (kind Kind, advice string) {
	if errors.Is(err, errDirectory) {
		return NotFound, ""
	}
	return b.Classify(err)
}

func (b *Blobs) kindOf(err error) Kind {
	kind, _ := b.classify(err)
	return kind
}

// hasVerbatimForm reports whether a key may also be stored without the client's escapes.
func (b *Blobs) hasVerbatimForm(ctx context.Context, key string) bool {
	return strings.ContainsAny(key, b.Escaped) && !storage.VerbatimNames(ctx)
}

// attributes returns the attributes of a blob.
func (b *Blobs) attributes(ctx context.Context, key string) (*blob.Attributes, error) {
	a, err := b.Bucket.Attributes(ctx, key)
	if err != nil && b.hasVerbatimForm(ctx, key) && b.kindOf(err) == NotFound {
		return b.attributes(storage.WithVerbatimNames(ctx), key)
	}
	if err == nil && b.Directories != nil && b.Directories.Described(a) {
		return nil, errDirectory
	}
	return a, err
}

// Close closes the bucket, and its connections.
func (b *Blobs) Close() error {
	err := b.Bucket.Close()
	for _, c := range b.Closers {
		err = errors.Join(err, c.Close())
	}
	return err
}

// key checks a name and returns its key.
func (b *Blobs) key(ctx context.Context, name string) (string, error) {
	if err := storage.CheckName(name); err != nil && !storage.AnyKeys(ctx) {
		return "", err
	}
	return b.below(name), ctx.Err()
}

// isListed reports whether a listing has an object with this name.
func isListed(ctx context.Context, name string, size int64) bool {
	if !storage.AnyKeys(ctx) {
		return storage.CheckName(name) == nil
	}
	isDirectoryMarker := name == "" || strings.HasSuffix(name, "/") && size == 0
	return !isDirectoryMarker
}

func (b *Blobs) below(name string) string {
	switch {
	case b.Path == "":
		return name
	case name == "":
		return b.Path + "/"
	}
	return b.Path + "/" + name
}

// failed wraps err with the operation, the URL and any advice, and maps it to the errors of package
// storage.
func (b *Blobs) failed(ctx context.Context, what, name string, err error) error {
	if name != "" {
		name = "/" + name
	}
	where := b.Name + name
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("%s %s: %w", what, where, err)
	}
	kind, advice := b.classify(err)
	err = redact.Error(storage.HideEOF(err)) // The URL of a request may hold a signature.
	if kind == NoCredentials && !b.worked.Load() {
		kind = Fatal
	}
	switch kind {
	case NotFound:
		if what != reading {
			// The bucket is missing, or the client does not recognize the response.
			return fmt.Errorf("%s %s: the server does not have this location: correct the bucket, or %s: %w", what, where, b.Reach, err)
		}
		return fmt.Errorf("%s: %w", where, storage.ErrNotFound)
	case Exists:
		return fmt.Errorf("%s: %w", where, storage.ErrExists)
	case Fatal:
		return fmt.Errorf("%s %s: %s: %w: %w", what, where, advice, storage.ErrFatal, err)
	}
	if storage.IsUnreachable(err) {
		return fmt.Errorf("%s %s: the server cannot be reached: check that it is running, or correct %s: %w", what, where, b.Reach, err)
	}
	return fmt.Errorf("%s %s: %w", what, where, err)
}

// Put implements storage.Blobs. A large blob is uploaded in parts while it is written, within
// the budget of the process. A failed upload leaves no blob.
func (b *Blobs) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	key, err := b.key(ctx, name)
	if err != nil {
		return err
	}
	ctx, watch := storage.StartWatch(ctx, storage.Writing, b.address())
	defer watch.Stop()
	err = b.put(ctx, key, watch.Producer(write), &blob.WriterOptions{BufferSize: partSize, MaxConcurrency: concurrency})
	if err != nil {
		return b.failed(ctx, "write", name, err)
	}
	return nil
}

// PutIfAbsent implements storage.Blobs. A client retries a request whose response was lost, and
// then finds its own blob. A random nonce in the blob's metadata identifies that case.
func (b *Blobs) PutIfAbsent(ctx context.Context, name string, data []byte) error {
	key, err := b.key(ctx, name)
	if err != nil {
		return err
	}
	ctx, watch := storage.StartWatch(ctx, storage.Writing, b.address())
	defer watch.Stop()
	nonce := rand.Text()
	for attempt := 1; ; attempt++ {
		err := b.put(ctx, key, func(w io.Writer) error {
			_, err := w.Write(data)
			return err
		}, &blob.WriterOptions{IfNotExist: true, Metadata: map[string]string{nonceKey: nonce}, BufferSize: smallPart, MaxConcurrency: 1})
		if err == nil {
			return nil
		}
		kind, _ := b.Classify(err)
		switch {
		case kind == Exists && ctx.Err() == nil:
			return b.checkOwnBlob(ctx, key, name, nonce)
		case kind != Conflict || attempt == maxConflictTries:
			return b.failed(ctx, "write", name, err)
		}
		watch.Failed(err)
		select {
		case <-ctx.Done():
		case <-time.After(time.Duration(attempt) * 20 * time.Millisecond):
		}
	}
}

// checkOwnBlob returns nil if the existing blob carries the nonce, which means that this call of
// PutIfAbsent wrote it. Otherwise it returns ErrExists, or the error of the request.
func (b *Blobs) checkOwnBlob(ctx context.Context, key, name, nonce string) error {
	a, err := b.Bucket.Attributes(ctx, key)
	if err != nil {
		if kind, _ := b.Classify(err); kind != NotFound {
			return b.failed(ctx, "write", name, err)
		}
		// The blob has been deleted in the meantime.
	} else if a.Metadata[nonceKey] == nonce {
		return nil
	}
	return fmt.Errorf("%s/%s: %w", b.Name, name, storage.ErrExists)
}

// Get implements storage.Blobs.
func (b *Blobs) Get(ctx context.Context, name string) ([]byte, error) {
	key, err := b.key(ctx, name)
	if err != nil {
		return nil, err
	}
	ctx, watch := storage.StartWatch(ctx, storage.Reading, b.address())
	defer watch.Stop()
	data, _, err := b.read(ctx, key, 0, -1)
	if err != nil {
		return nil, b.failed(ctx, reading, name, err)
	}
	return data, nil
}

// read reads n bytes at off, or to the end if n is negative, and returns the tag of their version. It retries an
// interrupted read, because clients retry a request only until its response begins.
func (b *Blobs) read(ctx context.Context, key string, off, n int64) (data []byte, tag string, err error) {
	for attempt := 1; ; attempt++ {
		r, err := b.Bucket.NewRangeReader(ctx, key, off, n, &blob.ReaderOptions{BeforeRead: b.BeforeRead})
		if err != nil && b.hasVerbatimForm(ctx, key) && b.kindOf(err) == NotFound {
			return b.read(storage.WithVerbatimNames(ctx), key, off, n)
		}
		if err != nil {
			return nil, "", err
		}
		if b.Directories != nil && b.Directories.Opened(r) {
			return nil, "", errors.Join(errDirectory, r.Close())
		}
		// Check before allocating: n may come from a corrupt file.
		size := r.Size()
		if off > size || n > size-off {
			return nil, "", errors.Join(pastEnd(off, n, size), r.Close())
		}
		length := n
		if n < 0 {
			length = size - off
		}
		data, tag = make([]byte, length), b.tagOf(r)
		_, err = io.ReadFull(r, data)
		b.worked.Store(true)
		if err = errors.Join(err, r.Close()); err == nil || attempt == maxReadTries || ctx.Err() != nil {
			return data, tag, err
		}
		storage.WatchOf(ctx).Failed(err)
	}
}

// tagOf includes the size and the time, because a compatible server may send no ETag.
func (b *Blobs) tagOf(r *blob.Reader) string {
	tag := fmt.Sprintf("%d %d ", r.Size(), r.ModTime().Unix())
	if b.Tag != nil {
		tag += b.Tag(r)
	}
	return tag
}

func pastEnd(off, n, size int64) error {
	return fmt.Errorf("%d bytes at offset %d of a %d-byte blob: %w", n, off, size, storage.ErrPastEnd)
}

// GetRange implements storage.Blobs.
func (b *Blobs) GetRange(ctx context.Context, name string, off, n int64) ([]byte, error) {
	data, _, err := b.GetTaggedRange(ctx, name, off, n)
	return data, err
}

// GetTaggedRange implements storage.Tagged.
func (b *Blobs) GetTaggedRange(ctx context.Context, name string, off, n int64) (data []byte, tag string, err error) {
	key, err := b.key(ctx, name)
	if err != nil {
		return nil, "", err
	}
	ctx, watch := storage.StartWatch(ctx, storage.Reading, b.address())
	defer watch.Stop()
	if off >= 0 && n > 0 {
		if data, tag, err = b.read(ctx, key, off, n); err == nil {
			return data, tag, nil
		}
	}
	// Services report a range past the end in different ways, and an empty range cannot be
	// requested, so decide by the blob's size.
	a, failed := b.attributes(ctx, key)
	switch {
	case failed != nil:
		err = failed
	case off < 0 || n < 0 || off > a.Size || n > a.Size-off:
		err = pastEnd(off, n, a.Size)
	}
	if err != nil {
		return nil, "", b.failed(ctx, reading, name, err)
	}
	return []byte{}, "", nil
}

// List implements storage.Blobs.
func (b *Blobs) List(ctx context.Context, prefix string, fn func(name string, size int64) error) error {
	return b.ListDated(ctx, prefix, func(name string, size int64, _ time.Time) error { return fn(name, size) })
}

// ListDated implements storage.Dated. It reads and sorts the whole listing first, because not every
// server lists in order.
func (b *Blobs) ListDated(ctx context.Context, prefix string, fn func(name string, size int64, written time.Time) error) error {
	dir := strings.TrimSuffix(prefix, "/")
	if dir != "" {
		isForeign := storage.AnyKeys(ctx) && fs.ValidPath(dir)
		if err := storage.CheckName(dir); err != nil && !isForeign {
			return err
		}
		dir += "/"
	}
	watched, watch := storage.StartWatch(ctx, storage.Listing, b.address())
	entries, err := b.entries(watched, dir)
	watch.Stop()
	if err != nil {
		return b.failed(ctx, "list", dir, err)
	}
	for _, e := range entries {
		if err := ctx.Err(); err != nil {
			return err
		}
		if e.directory {
			continue
		}
		if err := fn(e.name, e.size, e.written); err != nil {
			return err
		}
	}
	return nil
}

type entry struct {
	name      string
	size      int64
	written   time.Time
	directory bool
}

// Stat implements storage.Dated.
func (b *Blobs) Stat(ctx context.Context, name string) (size int64, written time.Time, err error) {
	key, err := b.key(ctx, name)
	if err != nil {
		return 0, time.Time{}, err
	}
	ctx, watch := storage.StartWatch(ctx, storage.Reading, b.address())
	defer watch.Stop()
	a, err := b.attributes(ctx, key)
	if err != nil {
		return 0, time.Time{}, b.failed(ctx, reading, name, err)
	}
	return a.Size, toSecond(a.ModTime), nil
}

// toSecond truncates t to the precision that all responses share. A listing may be more precise
// than the header of a single blob.
func toSecond(t time.Time) time.Time { return t.Truncate(time.Second) }

func (b *Blobs) entries(ctx context.Context, dir string) ([]entry, error) {
	var all []entry
	options := &blob.ListOptions{Prefix: b.below(dir)}
	if b.Directories != nil {
		options.BeforeList = b.Directories.BeforeList
	}
	it := b.Bucket.List(options)
	for {
		o, err := it.Next(ctx)
		if err == io.EOF { //nolint:errorlint // what wraps it is a connection that broke off
			break
		}
		if err != nil {
			return nil, err
		}
		name := strings.TrimPrefix(o.Key, b.below(""))
		if o.IsDir || !isListed(ctx, name, o.Size) {
			continue // This is not a blob of the storage, but for example a directory marker.
		}
		all = append(all, entry{name, o.Size, toSecond(o.ModTime), b.Directories != nil && b.Directories.Listed(o)})
	}
	if b.hasVerbatimForm(ctx, options.Prefix) {
		verbatim, err := b.entries(storage.WithVerbatimNames(ctx), dir)
		if err != nil {
			return nil, err
		}
		all = append(all, verbatim...)
	}
	slices.SortStableFunc(all, func(x, y entry) int { return strings.Compare(x.name, y.name) })
	return slices.CompactFunc(all, func(x, y entry) bool { return x.name == y.name }), nil
}

// Delete implements storage.Blobs.
func (b *Blobs) Delete(ctx context.Context, name string) error {
	key, err := b.key(ctx, name)
	if err != nil {
		return err
	}
	ctx, watch := storage.StartWatch(ctx, storage.Deleting, b.address())
	defer watch.Stop()
	namespace := b.namespaceOf(ctx, name)
	switch err := b.Bucket.Delete(ctx, key); {
	case err == nil:
		b.namespace.CompareAndSwap(unknownNamespace, namespace)
	case b.Directories != nil && b.Directories.NotEmpty(err):
		return nil // A directory is not a blob.
	case b.kindOf(err) != NotFound:
		return b.failed(ctx, "delete", name, err)
	}
	if namespace == hierarchicalNamespace {
		return b.removeEmptyParents(ctx, name)
	}
	return nil
}

// RemoveStale aborts the unfinished uploads below prefix that began before the given time or, on a
// service with directories, deletes the empty directories of that age. It returns their number.
func (b *Blobs) RemoveStale(ctx context.Context, prefix string, before time.Time) (int, error) {
	ctx, watch := storage.StartWatch(ctx, storage.Deleting, b.address())
	defer watch.Stop()
	if b.Directories != nil {
		return b.removeEmptyDirectories(ctx, prefix, before)
	}
	if b.Stale == nil {
		return 0, nil
	}
	n, err := b.Stale(ctx, b.below(prefix)+"/", before)
	if err != nil {
		err = b.failed(ctx, "look for unfinished uploads to", prefix, err)
	}
	return n, err
}

// Package storage defines the interfaces of a storage for checkpoints and savepoints.
//
// Local and network directories work without this package. For any other storage, a job passes a
// Scheme to runner.WithStorage and can then use a URL wherever a directory is accepted. The
// packages storage/s3, storage/gcs, storage/azure and storage/hdfs provide schemes.
package storage

import (
	"context"
	"errors"
	"io"
	"net/url"
	"time"
)

var (
	// ErrNotFound means that no blob has the requested name.
	ErrNotFound = errors.New("storage: not found")
	// ErrExists means that PutIfAbsent found a blob with the same name.
	ErrExists = errors.New("storage: already exists")
	// ErrFatal marks a failure that retrying cannot fix, such as wrong credentials or a missing
	// bucket. It ends the job regardless of the restart strategy.
	ErrFatal = errors.New("storage: not usable")
)

// Scheme opens the storages of one kind by URL. Its methods must be safe for concurrent use.
type Scheme interface {
	// Schemes returns the supported URL schemes in lower case, for example "s3".
	Schemes() []string
	// Open opens the storage rooted at location, which need not exist yet. The query of location
	// holds parameters; Open must reject unknown parameters.
	//
	// If the returned Blobs implement io.Closer, they are closed when the job ends. If they have a
	// method Place() string, its result distinguishes storages that have the same URL, for
	// example on different servers. The result is stored in the ledger and must not contain
	// secrets.
	Open(ctx context.Context, location *url.URL) (Blobs, error)
}

// Blobs is a flat namespace of immutable blobs. Its methods must be safe for concurrent use.
//
// Errors wrap ErrNotFound, ErrExists, ErrFatal or the context's error where these apply. Every
// other error is treated as transient. No error may wrap io.EOF or io.ErrUnexpectedEOF, except for
// a read past the end of a blob. Implementations must limit their own retries.
//
// Names are slash-separated relative paths that satisfy fs.ValidPath. They contain no NUL, no
// backslash and no element that begins with a dot. No name is the directory of another: the blobs
// "a" and "a/b" never exist together.
type Blobs interface {
	// Put writes a blob atomically, replacing any existing blob. It calls write once to produce the
	// content, which becomes visible and durable only when Put returns nil.
	Put(ctx context.Context, name string, write func(io.Writer) error) error
	// PutIfAbsent writes a small blob if no blob has the name, and otherwise returns an error that
	// wraps ErrExists. Of any number of concurrent callers, in any process, exactly one succeeds,
	// and no reader sees a partial blob. The exactly-once guarantee depends on this.
	PutIfAbsent(ctx context.Context, name string, data []byte) error
	// Get returns the whole blob.
	Get(ctx context.Context, name string) ([]byte, error)
	// GetRange returns n bytes from offset off. Reading past the end is an
	// error that wraps io.ErrUnexpectedEOF.
	GetRange(ctx context.Context, name string, off, n int64) ([]byte, error)
	// List calls fn with the name and size of each blob below the directory prefix, in ascending
	// order of names. An empty prefix lists all blobs. The listing includes every blob written
	// before the call. fn may call the storage. If fn returns an error, List stops and returns that
	// error.
	List(ctx context.Context, prefix string, fn func(name string, size int64) error) error
	// Delete removes a blob. Deleting a blob that does not exist is not an error.
	Delete(ctx context.Context, name string) error
	// String returns the storage's location without parameters, as a user would write it:
	// "/var/lib/weir" or "s3://bucket/weir". It appears in messages and in the snapshot paths that
	// users pass to -s.
	String() string
}

// Dated is implemented by Blobs that know the modification time of each blob, as all of Weir's
// storages do. The file connector needs it to read from a storage.
type Dated interface {
	Blobs
	// ListDated is like List, but also passes each blob's modification time.
	ListDated(ctx context.Context, prefix string, fn func(name string, size int64, written time.Time) error) error
	// Stat returns the size and modification time of a blob. They must equal the values that
	// ListDated reports.
	Stat(ctx context.Context, name string) (size int64, written time.Time, err error)
}

package filesink

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/storage/location"
	"github.com/weirstream/weir/storage"
)

// Destination is the directory that a sink writes to. [Local] and [Remote] create destinations.
type Destination struct {
	// name is the absolute path, or the URL without parameters.
	name   string
	scheme storage.Scheme
	url    string
	err    error
}

// Local returns a directory of a local or network file system. The sink creates the directory. All
// folders below the directory must be on the same file system.
func Local(dir string) Destination {
	switch {
	case dir == "":
		return Destination{err: errors.New("the directory is empty; pass a path to filesink.Local")}
	case strings.Contains(dir, "://"):
		return Destination{err: fmt.Errorf("%q is a URL; pass a path to filesink.Local, or use filesink.Remote", redact.URL(dir))}
	}
	absolute, err := filepath.Abs(dir)
	return Destination{name: absolute, err: err}
}

// Remote returns a directory in an object storage or in HDFS. URLs and credentials work as for the
// checkpoint storage:
//
//	filesink.Remote(s3.Storage(), "s3://bucket/visits?region=eu-west-1")
//
// A custom storage must implement [storage.Dated].
func Remote(s storage.Scheme, url string) Destination {
	if s == nil {
		return Destination{err: errors.New("the storage of filesink.Remote is nil; pass s3.Storage(), for example")}
	}
	if !location.IsURL(url) {
		return Destination{err: fmt.Errorf("%q is not a storage URL; use the form s3://bucket/visits, or filesink.Local", redact.URL(url))}
	}
	opener := location.NewOpener(s)
	if !opener.Serves(url) {
		scheme, _, _ := strings.Cut(url, "://")
		return Destination{err: fmt.Errorf("the storage of filesink.Remote serves %s://, not %s://", strings.Join(s.Schemes(), "://, "), scheme)}
	}
	normalized, err := opener.Check(url)
	name, _, _ := strings.Cut(normalized, "?")
	return Destination{name: name, scheme: s, url: url, err: err}
}

// String returns the absolute path, or the URL without its parameters.
func (d Destination) String() string { return d.name }

func (d Destination) validate() error {
	if d.err == nil && d.name == "" {
		return errors.New("the destination is not set; use filesink.Local or filesink.Remote")
	}
	return d.err
}

// open returns a store for one writer or committer. It does no I/O.
func (d Destination) open() store {
	if d.scheme == nil {
		return newLocalStore(d.name)
	}
	return newBlobStore(d)
}

var (
	// errMissing means that a file, or a part of its staged data, does not exist.
	errMissing = errors.New("missing")
	// errTruncated means that a staged file exists but lacks bytes that were synced.
	errTruncated = errors.New("truncated")
)

// concurrentFiles is the number of files that a writer syncs, or a committer commits, at once.
const concurrentFiles = 64

// store holds the operations that differ between a file system and a blob storage. Names are
// slash-separated and relative to the destination. Calls for different files may run concurrently,
// except for create and stagedData.Write.
type store interface {
	fmt.Stringer
	io.Closer
	// create begins the staged data of a file. ctx also applies to Write.
	create(ctx context.Context, f *fileState) (stagedData, error)
	// checkStaged returns errMissing or errTruncated unless f.Length bytes are staged. If quick is
	// true, it may check only the end of the data.
	checkStaged(ctx context.Context, f *fileState, quick bool) error
	// place makes the first f.Length staged bytes durable under the final name, unless that name
	// exists. It returns the size of the final file, or an error like checkStaged. pieces holds the
	// names of all pieces of those bytes, or is nil.
	place(ctx context.Context, f *fileState) (size int64, pieces []string, err error)
	// removeStaged deletes the staged data of a file. The pieces that place has returned for a closed
	// file save a listing, and may be nil.
	removeStaged(ctx context.Context, f *fileState, pieces []string) error

	// size returns the size of a file, or errMissing.
	size(ctx context.Context, name string) (int64, error)
	// put stores a small file atomically and durably. An existing file has the same content.
	put(ctx context.Context, name string, data []byte) error
	// putBeside is put for a name outside the staging directories. A sweep deletes what a crash leaves of the call,
	// like the staged data of f. An existing file may be kept.
	putBeside(ctx context.Context, f *fileState, name string, data []byte) error
	// touch durably creates an empty file, which may exist.
	touch(ctx context.Context, name string) error
	// get returns the content of a small file, or errMissing.
	get(ctx context.Context, name string) ([]byte, error)
	// list returns the names of the files below a staging directory, relative to that directory.
	list(ctx context.Context, dir string) ([]string, error)
	// remove deletes a file if it exists.
	remove(ctx context.Context, name string) error
}

// stagedData receives the bytes of one file.
type stagedData interface {
	io.Writer
	// sync makes all written bytes durable.
	sync(ctx context.Context) error
	// close releases the resources. It neither syncs nor deletes the data.
	close() error
}

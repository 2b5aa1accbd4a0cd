package file

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/redact"
	blobs "github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/location"
	"github.com/weirstream/weir/storage"
)

// Remote is what lies below a URL in an object storage or in HDFS, read through
// a storage that Weir or somebody else has for checkpoints:
//
//	file.Source("logs/*.gz", file.Lines(), file.In(file.Remote(s3.Storage(), "s3://bucket/shop")))
//
// Paths are relative to the URL. Files whose names, or directories', begin with
// a dot are not seen. Directories are there as long as files are in them: a
// source that watches waits for the first one, any other fails.
func Remote(s storage.Scheme, url string) Storage { return newRemote(s, url) }

// remoteStorage opens its storage when it is used. Each enumerator and reader has one
// of its own, which it closes; the one that Remote returned is for those who
// wrap it, and stays open.
type remoteStorage struct {
	scheme storage.Scheme
	url    string
	name   string // the URL without parameters
	err    error  // what is wrong with the URL
	opener *location.Opener
	// waits says that a directory without files is empty, not missing.
	waits bool
}

func newRemote(s storage.Scheme, url string) *remoteStorage {
	r := &remoteStorage{scheme: s, url: url, name: "file.Remote"}
	if s == nil {
		r.err = invalid("file.Remote without a storage; pass s3.Storage(), for example")
		return r
	}
	r.opener = location.NewOpener(s)
	if !location.IsURL(url) {
		r.err = invalid(fmt.Sprintf("file.Remote: %q is no URL of a storage, which is written as in s3://bucket/logs", redact.URL(url)))
		return r
	}
	if !r.opener.Serves(url) {
		scheme, _, _ := strings.Cut(url, "://")
		r.err = invalid(fmt.Sprintf("file.Remote: the storage serves %s://, and not %s://", strings.Join(s.Schemes(), "://, "), scheme))
		return r
	}
	settled, err := r.opener.Check(url)
	if err != nil {
		r.err = connector.Fatal(fmt.Errorf("file.Remote: %w", err))
		return r
	}
	r.name, _, _ = strings.Cut(settled, "?")
	return r
}

// connect returns the storage for one enumerator or reader, and what closes it.
func (c *sourceConfig) connect() (s Storage, release func() error) {
	r, ok := c.storage.(*remoteStorage)
	if !ok || r.err != nil {
		return c.storage, func() error { return nil }
	}
	own := newRemote(r.scheme, r.url)
	own.waits = c.every > 0
	return own, own.opener.Close
}

// String returns the URL.
func (r *remoteStorage) String() string { return r.name }

func (r *remoteStorage) open(ctx context.Context) (storage.Dated, error) {
	if r.err != nil {
		return nil, r.err
	}
	b, err := r.opener.Open(ctx, r.url)
	if err != nil {
		return nil, r.failed(err)
	}
	d, ok := b.(storage.Dated)
	if !ok {
		return nil, invalid(fmt.Sprintf("%s does not tell when files were written: its storage must implement storage.Dated", r.name))
	}
	return d, nil
}

// failed says what an error of the storage means to a source.
func (r *remoteStorage) failed(err error) error {
	switch {
	case errors.Is(err, storage.ErrNotFound):
		return missing{err}
	case errors.Is(err, blobs.ErrName):
		return connector.Fatal(fmt.Errorf("paths are relative to %s: %w", r.name, err))
	case errors.Is(err, storage.ErrFatal):
		return connector.Fatal(err)
	}
	return err
}

// missing is the error of a storage that does not have a file.
type missing struct{ error }

func (m missing) Unwrap() error { return m.error }

func (missing) Is(target error) bool { return target == fs.ErrNotExist }

// List implements Storage. What is no directory may be a file.
func (r *remoteStorage) List(ctx context.Context, dir string, deep bool, fn func(Info) error) error {
	b, err := r.open(ctx)
	if err != nil {
		return err
	}
	prefix := ""
	if dir != "." {
		prefix = dir + "/"
	}
	empty := true
	var ended error
	err = b.ListDated(ctx, strings.TrimSuffix(prefix, "/"), func(name string, size int64, written time.Time) error {
		empty = false
		if !deep && strings.Contains(strings.TrimPrefix(name, prefix), "/") {
			return nil
		}
		ended = fn(Info{Path: name, Size: size, ModTime: written})
		return ended
	})
	switch {
	case ended != nil:
		return ended
	case err != nil:
		return r.failed(err)
	case !empty:
		return nil
	case prefix != "":
		f, err := r.Stat(ctx, dir)
		if err == nil {
			return fn(f)
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if r.waits {
		return nil
	}
	return missing{fmt.Errorf("%s/%s: %w", r.name, prefix, storage.ErrNotFound)}
}

// Stat implements Storage.
func (r *remoteStorage) Stat(ctx context.Context, path string) (Info, error) {
	b, err := r.open(ctx)
	if err != nil {
		return Info{}, err
	}
	size, written, err := b.Stat(ctx, path)
	if err != nil {
		return Info{}, r.failed(err)
	}
	return Info{Path: path, Size: size, ModTime: written}, nil
}

// Open implements Storage.
func (r *remoteStorage) Open(ctx context.Context, path string, offset int64) (io.ReadCloser, error) {
	b, err := r.open(ctx)
	if err != nil {
		return nil, err
	}
	size, _, err := b.Stat(ctx, path)
	if err != nil {
		return nil, r.failed(err)
	}
	return newBlob(ctx, size, min(offset, size), func(ctx context.Context, off, n int64) ([]byte, error) {
		data, err := b.GetRange(ctx, path, off, n)
		if err != nil {
			return nil, r.failed(err)
		}
		return data, nil
	}), nil
}

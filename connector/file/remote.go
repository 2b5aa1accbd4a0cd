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
	"github.com/weirstream/weir/internal/base/redact"
	blobs "github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/location"
	"github.com/weirstream/weir/storage"
)

// Remote returns the files under a URL in an object storage or in HDFS. It reads them through a
// checkpoint storage, either built in or custom:
//
//	file.Source("logs/*.gz", file.Lines(), file.In(file.Remote(s3.Storage(), "s3://bucket/shop")))
//
// Paths are relative to the URL. In an object storage, any key is read; in HDFS, names that begin with a dot are not listed.
// A directory exists only while it contains files: a source with [Watch] waits for the first file,
// and a bounded source fails.
func Remote(s storage.Scheme, url string) Storage { return newRemote(s, url) }

// remoteStorage opens its storage on first use. Each enumerator and reader creates and closes its
// own instance. The instance that Remote returns is used only by storages that wrap it, and is
// never closed.
type remoteStorage struct {
	scheme storage.Scheme
	url    string
	name   string // the URL without parameters
	err    error  // set if the URL or the scheme is invalid
	opener *location.Opener
	// waits is true if a directory without files counts as empty instead of missing.
	waits bool
}

func newRemote(s storage.Scheme, url string) *remoteStorage {
	r := &remoteStorage{scheme: s, url: url, name: "file.Remote"}
	if s == nil {
		r.err = invalid("file.Remote: the storage is nil; pass s3.Storage(), for example")
		return r
	}
	r.opener = location.NewOpener(s)
	if !location.IsURL(url) {
		r.err = invalid(fmt.Sprintf("file.Remote: %q is not a storage URL; use the form s3://bucket/logs", redact.URL(url)))
		return r
	}
	if !r.opener.Serves(url) {
		scheme, _, _ := strings.Cut(url, "://")
		r.err = invalid(fmt.Sprintf("file.Remote: the storage serves %s://, not %s://", strings.Join(s.Schemes(), "://, "), scheme))
		return r
	}
	normalized, err := r.opener.Check(url)
	if err != nil {
		r.err = connector.Fatal(fmt.Errorf("file.Remote: %w", err))
		return r
	}
	r.name, _, _ = strings.Cut(normalized, "?")
	return r
}

// connect returns the storage for one enumerator or reader, and a function that closes it.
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
		return nil, invalid(fmt.Sprintf("%s does not report modification times; its storage must implement storage.Dated", r.name))
	}
	return d, nil
}

// failed translates an error of the storage into the error that the source expects.
func (r *remoteStorage) failed(err error) error {
	switch {
	case errors.Is(err, storage.ErrNotFound):
		return notExistError{err}
	case errors.Is(err, blobs.ErrName):
		return connector.Fatal(fmt.Errorf("paths are relative to %s: %w", r.name, err))
	case errors.Is(err, storage.ErrFatal):
		return connector.Fatal(err)
	}
	return err
}

// notExistError wraps a storage's error for a missing file so that it matches fs.ErrNotExist.
type notExistError struct{ error }

func (m notExistError) Unwrap() error { return m.error }

func (notExistError) Is(target error) bool { return target == fs.ErrNotExist }

// List implements Storage. If no file has dir as its prefix, dir may itself be a file.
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
	err = b.ListDated(blobs.WithAnyKeys(ctx), strings.TrimSuffix(prefix, "/"), func(name string, size int64, written time.Time) error {
		empty = false
		if !deep && strings.Contains(strings.TrimLeft(strings.TrimPrefix(name, prefix), "/"), "/") {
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
	return notExistError{fmt.Errorf("%s/%s: %w", r.name, prefix, storage.ErrNotFound)}
}

// Stat implements Storage.
func (r *remoteStorage) Stat(ctx context.Context, path string) (Info, error) {
	b, err := r.open(ctx)
	if err != nil {
		return Info{}, err
	}
	size, written, err := b.Stat(blobs.WithAnyKeys(ctx), path)
	if err != nil {
		return Info{}, r.failed(err)
	}
	return Info{Path: path, Size: size, ModTime: written}, nil
}

// Open implements Storage. Its reader fails if the file is replaced.
func (r *remoteStorage) Open(ctx context.Context, path string, offset int64) (io.ReadCloser, error) {
	f, err := r.Stat(ctx, path)
	if err != nil {
		return nil, err
	}
	return pin(r, f).Open(ctx, path, offset)
}

// getRange returns n bytes of a file, and the tag of their version if the storage has tags.
func (r *remoteStorage) getRange(ctx context.Context, path string, off, n int64) (data []byte, tag string, err error) {
	b, err := r.open(ctx)
	if err != nil {
		return nil, "", err
	}
	ctx = blobs.WithAnyKeys(ctx)
	if tagged, ok := b.(blobs.Tagged); ok {
		data, tag, err = tagged.GetTaggedRange(ctx, path, off, n)
	} else {
		data, err = b.GetRange(ctx, path, off, n)
	}
	if err != nil {
		return nil, "", r.failed(err)
	}
	return data, tag, nil
}

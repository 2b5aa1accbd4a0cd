// Package bucket imitates an object storage in a directory, and reports the requests that S3 would receive.
package bucket

import (
	"bufio"
	"context"
	"errors"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/storage"
)

// Request is a kind of request.
type Request int

// The kinds of requests. Get includes HEAD, which has the same price. Part is a further request of a large upload.
const (
	Put Request = iota
	Part
	List
	Get
	Delete
)

const (
	// An upload of more than partSize bytes takes a request for each part, one to begin and one to end.
	partSize = 16 << 20
	// pageSize is the number of names that one request lists.
	pageSize = 1000
)

// Network counts or delays the traffic of a bucket. Its methods are called concurrently.
type Network interface {
	Request(Request)
	Upload(bytes int)
	Download(bytes int)
}

// Bucket is the storage of the URLs that begin with remote://bucket.
type Bucket struct {
	dir string
	net Network
	// folders keeps a deletion from removing the folder of a new blob.
	folders sync.Mutex
}

// New returns a bucket in dir. Uploads in progress are files in the parent of dir, which must exist.
func New(dir string, net Network) *Bucket { return &Bucket{dir: dir, net: net} }

// Schemes implements storage.Scheme.
func (*Bucket) Schemes() []string { return []string{"remote"} }

// Open implements storage.Scheme.
func (b *Bucket) Open(_ context.Context, at *url.URL) (storage.Blobs, error) {
	return blobs{bucket: b, base: at.Path}, os.MkdirAll(b.dir, 0o700)
}

type blobs struct {
	bucket *Bucket
	base   string
}

func (b blobs) String() string { return "remote://bucket" + b.base }

func (b blobs) file(name string) string { return path.Join(b.bucket.dir, b.base, name) }

// upload reports the bytes of one blob to the network.
type upload struct {
	net  Network
	size int
}

func (u *upload) Write(p []byte) (int, error) {
	u.net.Upload(len(p))
	u.size += len(p)
	return len(p), nil
}

func (b blobs) put(name string, write func(io.Writer) error, publish func(from, to string) error) error {
	b.bucket.net.Request(Put)
	f, err := os.CreateTemp(filepath.Dir(b.bucket.dir), "upload")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	sent := upload{net: b.bucket.net}
	w := bufio.NewWriterSize(io.MultiWriter(f, &sent), 1<<20)
	if err := errors.Join(write(w), w.Flush(), f.Close()); err != nil {
		return err
	}
	if sent.size > partSize {
		for range sent.size/partSize + 2 {
			b.bucket.net.Request(Part)
		}
	}
	b.bucket.folders.Lock()
	defer b.bucket.folders.Unlock()
	if err := os.MkdirAll(path.Dir(b.file(name)), 0o700); err != nil {
		return err
	}
	return translate(publish(f.Name(), b.file(name)))
}

func (b blobs) Put(_ context.Context, name string, write func(io.Writer) error) error {
	return b.put(name, write, os.Rename)
}

func (b blobs) PutIfAbsent(_ context.Context, name string, data []byte) error {
	return b.put(name, func(w io.Writer) error { _, err := w.Write(data); return err }, os.Link)
}

func (b blobs) Get(_ context.Context, name string) ([]byte, error) {
	b.bucket.net.Request(Get)
	data, err := os.ReadFile(b.file(name))
	b.bucket.net.Download(len(data))
	return data, translate(err)
}

func (b blobs) GetRange(_ context.Context, name string, off, n int64) ([]byte, error) {
	b.bucket.net.Request(Get)
	f, err := os.Open(b.file(name))
	if err != nil {
		return nil, translate(err)
	}
	defer f.Close()
	data := make([]byte, n)
	_, err = f.ReadAt(data, off)
	b.bucket.net.Download(len(data))
	return data, translate(err)
}

func (b blobs) Stat(_ context.Context, name string) (int64, time.Time, error) {
	b.bucket.net.Request(Get)
	info, err := os.Stat(b.file(name))
	if err != nil || info.IsDir() {
		return 0, time.Time{}, storage.ErrNotFound
	}
	return info.Size(), info.ModTime(), nil
}

func (b blobs) ListDated(_ context.Context, prefix string, fn func(string, int64, time.Time) error) error {
	b.bucket.net.Request(List)
	var files []string
	top, base := b.file(prefix), b.file("")+"/"
	_ = filepath.WalkDir(top, func(p string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && p != top {
			files = append(files, p)
		}
		return nil
	})
	slices.Sort(files)
	for range (len(files) - 1) / pageSize {
		b.bucket.net.Request(List)
	}
	for _, file := range files {
		if info, err := os.Stat(file); err == nil {
			if err := fn(strings.TrimPrefix(file, base), info.Size(), info.ModTime()); err != nil {
				return err
			}
		}
	}
	return nil
}

func (b blobs) List(ctx context.Context, prefix string, fn func(string, int64) error) error {
	return b.ListDated(ctx, prefix, func(name string, size int64, _ time.Time) error { return fn(name, size) })
}

// ListExcept lists the first level and then each folder, as Weir's own object storages do.
func (b blobs) ListExcept(ctx context.Context, dir, skip string, fn func(string, int64) error) error {
	b.bucket.net.Request(List)
	entries, _ := os.ReadDir(b.file(dir)) // A missing folder is empty.
	for _, e := range entries {
		info, err := e.Info()
		switch {
		case err != nil || e.Name() == skip:
			continue
		case e.IsDir():
			err = b.List(ctx, dir+"/"+e.Name(), fn)
		default:
			err = fn(dir+"/"+e.Name(), info.Size())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Delete also removes the folders that become empty, because an object storage has none.
func (b blobs) Delete(_ context.Context, name string) error {
	b.bucket.net.Request(Delete)
	_ = os.Remove(b.file(name))
	b.bucket.folders.Lock()
	defer b.bucket.folders.Unlock()
	for dir := path.Dir(name); dir != "." && os.Remove(b.file(dir)) == nil; {
		dir = path.Dir(dir)
	}
	return nil
}

func translate(err error) error {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return storage.ErrNotFound
	case errors.Is(err, fs.ErrExist):
		return storage.ErrExists
	case errors.Is(err, io.EOF):
		return io.ErrUnexpectedEOF
	}
	return err
}

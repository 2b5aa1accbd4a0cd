package remote_test

import (
	"context"
	"io"
	"maps"
	"net/url"
	"strings"
	"sync"

	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/mem"
)

// bucket is an object storage in memory that counts its requests. It serves the URLs of one scheme.
type bucket struct {
	scheme string
	blobs  *mem.Blobs

	mu       sync.Mutex
	requests map[string]int
}

func newBucket(scheme string) *bucket {
	return &bucket{scheme: scheme, blobs: mem.New(), requests: map[string]int{}}
}

func (b *bucket) Schemes() []string { return []string{b.scheme} }

func (b *bucket) Open(_ context.Context, u *url.URL) (storage.Blobs, error) {
	return folder{b, storage.Sub(b.blobs, strings.TrimSuffix(u.Host+u.Path, "/")), u.String()}, nil
}

// takeRequests returns the requests since its last call, by kind.
func (b *bucket) takeRequests() map[string]int {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer clear(b.requests)
	return maps.Clone(b.requests)
}

type folder struct {
	bucket *bucket
	blobs  storage.Blobs
	url    string
}

func (f folder) counted(kind string) storage.Blobs {
	f.bucket.mu.Lock()
	defer f.bucket.mu.Unlock()
	f.bucket.requests[kind]++
	return f.blobs
}

func (f folder) String() string { return f.url }

func (f folder) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	return f.counted("put").Put(ctx, name, write)
}

func (f folder) PutIfAbsent(ctx context.Context, name string, data []byte) error {
	return f.counted("put-if-absent").PutIfAbsent(ctx, name, data)
}

func (f folder) Get(ctx context.Context, name string) ([]byte, error) {
	return f.counted("get").Get(ctx, name)
}

func (f folder) GetRange(ctx context.Context, name string, off, n int64) ([]byte, error) {
	return f.counted("get-range").GetRange(ctx, name, off, n)
}

func (f folder) List(ctx context.Context, prefix string, fn func(string, int64) error) error {
	return f.counted("list").List(ctx, prefix, fn)
}

func (f folder) Delete(ctx context.Context, name string) error {
	return f.counted("delete").Delete(ctx, name)
}

package lease

import (
	"context"
	"io"
	"time"

	"github.com/weirstream/weir/internal/storage"
)

// limited gives each request of the lease its own deadline. HDFS does not interrupt a request at its
// deadline, so no rule of the protocol may depend on a request ending in time.
type limited struct {
	storage.Blobs
	limit time.Duration
	// ended, if set, is called after each request.
	ended func()
}

func (b limited) begin(parent context.Context) (ctx context.Context, end func()) {
	ctx, cancel := context.WithTimeout(parent, b.limit)
	return ctx, func() {
		cancel()
		if b.ended != nil {
			b.ended()
		}
	}
}

func (b limited) Get(ctx context.Context, name string) ([]byte, error) {
	ctx, end := b.begin(ctx)
	defer end()
	return b.Blobs.Get(ctx, name)
}

func (b limited) List(ctx context.Context, prefix string, fn func(name string, size int64) error) error {
	ctx, end := b.begin(ctx)
	defer end()
	return b.Blobs.List(ctx, prefix, fn)
}

func (b limited) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	ctx, end := b.begin(ctx)
	defer end()
	return b.Blobs.Put(ctx, name, write)
}

func (b limited) PutIfAbsent(ctx context.Context, name string, data []byte) error {
	ctx, end := b.begin(ctx)
	defer end()
	return b.Blobs.PutIfAbsent(ctx, name, data)
}

func (b limited) Delete(ctx context.Context, name string) error {
	ctx, end := b.begin(ctx)
	defer end()
	return b.Blobs.Delete(ctx, name)
}

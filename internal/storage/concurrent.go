package storage

import (
	"context"

	"github.com/weirstream/weir/internal/base/concurrent"
)

// MaxRequests is the number of requests that one operation sends at once. A request to an object
// storage takes 50 ms or more, however small the blob is.
const MaxRequests = 32

// Concurrency returns the number of requests that one operation may send to b at once. A storage
// that needs a reproducible order of requests, as in a model checker, sets its own limit.
func Concurrency(b Blobs) int {
	if limited, ok := b.(interface{ MaxConcurrentRequests() int }); ok {
		return limited.MaxConcurrentRequests()
	}
	return MaxRequests
}

// DeleteAll deletes blobs concurrently. It tries every blob, and returns the first error.
func DeleteAll(ctx context.Context, b Blobs, names []string) (first error) {
	_ = concurrent.InOrder(ctx, concurrent.Window[string]{Items: Concurrency(b)}, names,
		func(ctx context.Context, name string) (struct{}, error) { return struct{}{}, b.Delete(ctx, name) },
		func(_ string, _ struct{}, err error) error {
			if first == nil {
				first = err
			}
			return nil
		})
	return first
}

// ChunksAhead is the number of chunks that ReadChunks holds in memory.
const ChunksAhead = 4

// ReadChunks reads the first size bytes of a blob in concurrent requests of chunk bytes. It passes the
// chunks to use in order, and returns the first error of a request or of use.
func ReadChunks(ctx context.Context, b Blobs, name string, size, chunk int64, use func([]byte) error) error {
	window := concurrent.Window[int64]{Items: min(ChunksAhead, Concurrency(b))}
	for next := int64(0); next < size; {
		var offsets []int64
		for ; next < size && len(offsets) < 1024; next += chunk { // size may come from a corrupt file.
			offsets = append(offsets, next)
		}
		err := concurrent.InOrder(ctx, window, offsets,
			func(ctx context.Context, off int64) ([]byte, error) {
				return b.GetRange(ctx, name, off, min(chunk, size-off))
			},
			func(_ int64, data []byte, err error) error {
				if err != nil {
					return err
				}
				return use(data)
			})
		if err != nil {
			return err
		}
	}
	return nil
}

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

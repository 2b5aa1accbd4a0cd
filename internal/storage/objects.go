package storage

import "context"

type anyKeysKey struct{}

// WithAnyKeys returns a context for listing and reading the objects that other programs have written to a bucket. Their
// keys need not pass CheckName: any text is a key, and "a//b" differs from "a/b". Other storages ignore it.
func WithAnyKeys(ctx context.Context) context.Context {
	return context.WithValue(ctx, anyKeysKey{}, true)
}

// AnyKeys reports whether ctx derives from WithAnyKeys.
func AnyKeys(ctx context.Context) bool { return ctx.Value(anyKeysKey{}) != nil }

// Tagged is implemented by Blobs whose responses identify the version of a blob.
type Tagged interface {
	// GetTaggedRange is GetRange, but also returns a text that changes when the blob is replaced. n must be positive.
	GetTaggedRange(ctx context.Context, name string, off, n int64) (data []byte, tag string, err error)
}

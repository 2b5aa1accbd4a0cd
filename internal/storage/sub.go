package storage

import (
	"context"
	"io"
	"strings"
)

// Sub returns the part of b below the directory dir as a storage.
func Sub(b Blobs, dir string) Blobs { return sub{b, dir + "/"} }

type sub struct {
	blobs  Blobs
	prefix string
}

func (s sub) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	return s.blobs.Put(ctx, s.prefix+name, write)
}

func (s sub) PutIfAbsent(ctx context.Context, name string, data []byte) error {
	return s.blobs.PutIfAbsent(ctx, s.prefix+name, data)
}

func (s sub) Get(ctx context.Context, name string) ([]byte, error) {
	return s.blobs.Get(ctx, s.prefix+name)
}

func (s sub) GetRange(ctx context.Context, name string, off, n int64) ([]byte, error) {
	return s.blobs.GetRange(ctx, s.prefix+name, off, n)
}

func (s sub) List(ctx context.Context, prefix string, fn func(name string, size int64) error) error {
	return s.blobs.List(ctx, s.prefix+prefix, func(name string, size int64) error {
		return fn(strings.TrimPrefix(name, s.prefix), size)
	})
}

func (s sub) Delete(ctx context.Context, name string) error {
	return s.blobs.Delete(ctx, s.prefix+name)
}

func (s sub) String() string {
	return strings.TrimSuffix(s.blobs.String(), "/") + "/" + strings.TrimSuffix(s.prefix, "/")
}

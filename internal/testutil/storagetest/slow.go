package storagetest

import (
	"context"
	"io"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/storage"
)

// Slow wraps a storage and delays each Get, List, Put, PutIfAbsent and Delete by Latency. A call that
// is canceled during the delay has no effect.
type Slow struct {
	storage.Blobs
	Latency time.Duration
	// Only limits the delay to the names that contain it. Virtual time stands still while a goroutine
	// waits for a mutex, so a synctest test must not delay a call that holds one.
	Only string
}

func (s Slow) delayed(ctx context.Context, name string, do func() error) error {
	if s.Latency > 0 && strings.Contains(name, s.Only) {
		select {
		case <-time.After(s.Latency):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return do()
}

// Get implements storage.Blobs.
func (s Slow) Get(ctx context.Context, name string) (data []byte, err error) {
	err = s.delayed(ctx, name, func() error {
		data, err = s.Blobs.Get(ctx, name)
		return err
	})
	return data, err
}

// List implements storage.Blobs.
func (s Slow) List(ctx context.Context, prefix string, fn func(name string, size int64) error) error {
	return s.delayed(ctx, prefix, func() error { return s.Blobs.List(ctx, prefix, fn) })
}

// Put implements storage.Blobs.
func (s Slow) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	return s.delayed(ctx, name, func() error { return s.Blobs.Put(ctx, name, write) })
}

// PutIfAbsent implements storage.Blobs.
func (s Slow) PutIfAbsent(ctx context.Context, name string, data []byte) error {
	return s.delayed(ctx, name, func() error { return s.Blobs.PutIfAbsent(ctx, name, data) })
}

// Delete implements storage.Blobs.
func (s Slow) Delete(ctx context.Context, name string) error {
	return s.delayed(ctx, name, func() error { return s.Blobs.Delete(ctx, name) })
}

package storagetest

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/storage"
)

// Slow wraps a storage and delays each request by Latency. A call that
// is canceled during the delay has no effect.
type Slow struct {
	storage.Blobs
	Latency time.Duration
	// Only limits the delay to the names that contain it. Virtual time stands still while a goroutine
	// waits for a mutex, so a synctest test must not delay a call that holds one.
	Only string
}

// RoundTrip is the latency of Distant: half of the lowest latency that the S3 user guide gives.
const RoundTrip = 50 * time.Millisecond

// Distant returns b with the latency of an object storage.
func Distant(b storage.Blobs) storage.Blobs { return Slow{Blobs: b, Latency: RoundTrip} }

// WithinRounds checks that do succeeds and waits for at most limit consecutive requests to a Distant
// storage. It must run in a synctest bubble.
func WithinRounds(t *testing.T, what string, limit int, do func() error) {
	t.Helper()
	began := time.Now()
	if err := do(); err != nil {
		t.Fatalf("%s: %v", what, err)
	}
	if rounds := int(time.Since(began) / RoundTrip); rounds > limit {
		t.Errorf("%s takes %d rounds of requests, want at most %d", what, rounds, limit)
	}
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

// GetRange implements storage.Blobs.
func (s Slow) GetRange(ctx context.Context, name string, off, n int64) (data []byte, err error) {
	err = s.delayed(ctx, name, func() error {
		data, err = s.Blobs.GetRange(ctx, name, off, n)
		return err
	})
	return data, err
}

// Stat implements storage.Dated, which the wrapped storage must implement.
func (s Slow) Stat(ctx context.Context, name string) (size int64, written time.Time, err error) {
	err = s.delayed(ctx, name, func() error {
		size, written, err = s.Blobs.(storage.Dated).Stat(ctx, name)
		return err
	})
	return size, written, err
}

// ListDated implements storage.Dated, which the wrapped storage must implement.
func (s Slow) ListDated(ctx context.Context, prefix string, fn func(name string, size int64, written time.Time) error) error {
	return s.delayed(ctx, prefix, func() error { return s.Blobs.(storage.Dated).ListDated(ctx, prefix, fn) })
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

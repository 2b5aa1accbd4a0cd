package storage_test

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// distantBlobs takes a second for each read, and counts the requested bytes.
type distantBlobs struct {
	storage.Blobs
	requested atomic.Int64
}

func (b *distantBlobs) GetRange(ctx context.Context, name string, off, n int64) ([]byte, error) {
	b.requested.Add(n)
	backoff.Sleep(ctx, time.Second)
	return b.Blobs.GetRange(ctx, name, off, n)
}

func newDistantBlobs(t *testing.T, size int64) (*distantBlobs, []byte) {
	content := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	b := &distantBlobs{Blobs: mem.New()}
	expect.NoError(t, b.PutIfAbsent(t.Context(), "blob", content))
	return b, content
}

func TestCursorReadsEachByteOnceAndConcurrently(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, step = 8 << 20, 300_000
		b, content := newDistantBlobs(t, size)
		c := storage.NewCursor(storage.WithReadAhead(t.Context(), storage.NewReadAhead(size)), b, "blob")
		defer c.Close()
		var got []byte
		began := time.Now()
		for off := int64(0); off < size; off += step {
			data, err := c.Read(off, min(step, size-off), size)
			expect.NoError(t, err)
			got = append(got, data...)
		}
		if !bytes.Equal(got, content) || b.requested.Load() != size || time.Since(began) != time.Second {
			t.Errorf("equal: %t; %d bytes in %v", bytes.Equal(got, content), b.requested.Load(), time.Since(began))
		}
	})
}

func TestCursorReadsAtAnyOffset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 6 << 20
		b, content := newDistantBlobs(t, size)
		c := storage.NewCursor(storage.WithReadAhead(t.Context(), storage.NewReadAhead(size/2)), b, "blob")
		defer c.Close()
		r := rand.New(rand.NewPCG(1, 2))
		for range 50 {
			off := r.Int64N(size)
			n := r.Int64N(min(size-off, size/3))
			data, err := c.Read(off, n, r.Int64N(size))
			if err != nil || !bytes.Equal(data, content[off:off+n]) {
				t.Fatalf("%d bytes at %d are wrong: %v", n, off, err)
			}
		}
		_, err := c.Read(size-1, 1, size+1)
		expect.NoError(t, err)
		_, err = c.Read(size, 1, size+1)
		expect.ErrorIs(t, err, io.ErrUnexpectedEOF)
	})
}

func TestCursorsShareTheBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, budget = 4 << 20, 2 << 20
		b, _ := newDistantBlobs(t, size)
		ctx := storage.WithReadAhead(t.Context(), storage.NewReadAhead(budget))
		wantAhead := func(c *storage.Cursor, want int64) {
			t.Helper()
			_, err := c.Read(0, 1, size)
			if got := b.requested.Swap(0) - 1; got != want || err != nil {
				t.Errorf("read %d bytes ahead, want %d: %v", got, want, err)
			}
		}
		first, second := storage.NewCursor(ctx, b, "blob"), storage.NewCursor(ctx, b, "blob")
		defer second.Close()
		wantAhead(first, budget)
		wantAhead(second, 0)
		first.Close()
		wantAhead(second, budget)
	})
}

func TestCursorDividesALargeRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 5<<20 + 17
		b, content := newDistantBlobs(t, size)
		counted := storage.Counted(b, func(n int64) {
			if n > storage.ChunkBytes {
				t.Errorf("a request has %d bytes", n)
			}
		})
		c := storage.NewCursor(storage.WithReadAhead(t.Context(), storage.NewReadAhead(size/2)), counted, "blob")
		defer c.Close()
		got, err := c.Read(3, size-3, size)
		expect.NoError(t, err)
		if !bytes.Equal(got, content[3:]) || b.requested.Load() != size-3 {
			t.Errorf("equal: %t; %d bytes were requested", bytes.Equal(got, content[3:]), b.requested.Load())
		}
	})
}

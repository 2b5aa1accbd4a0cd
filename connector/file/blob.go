package file

import (
	"context"
	"fmt"
	"io"
	"runtime/debug"
)

const (
	// firstChunk is the size of the first request. It is small because the caller may need only a
	// header. Each further chunk is twice as large, up to largestChunk.
	firstChunk   = 256 << 10
	largestChunk = 4 << 20
	// randomReadSize is the recommended request size for random access.
	randomReadSize = 1 << 20
)

// blob reads a file of a remote storage in chunks, and prefetches the next chunk while the caller
// reads.
type blob struct {
	ctx  context.Context
	stop context.CancelFunc
	get  func(ctx context.Context, off, n int64) ([]byte, error)
	size int64

	next  int64 // offset of the next chunk to request
	step  int64 // size of that chunk
	chunk []byte
	ahead chan chunk // nil if no request is in flight
	err   error      // sticky: returned by all later reads
}

type chunk struct {
	data []byte
	err  error
}

func newBlob(ctx context.Context, size, offset int64, get func(ctx context.Context, off, n int64) ([]byte, error)) *blob {
	b := &blob{get: get, size: size, next: offset, step: firstChunk}
	b.ctx, b.stop = context.WithCancel(ctx)
	return b
}

func (b *blob) Read(p []byte) (int, error) {
	if len(b.chunk) == 0 && len(p) > 0 {
		if err := b.fill(); err != nil {
			return 0, err
		}
	}
	n := copy(p, b.chunk)
	b.chunk = b.chunk[n:]
	return n, nil
}

func (b *blob) fill() error {
	if b.err != nil {
		return b.err
	}
	if b.ahead == nil {
		b.fetch()
	}
	got := <-b.ahead // returns soon after ctx ends, at the latest
	b.ahead, b.chunk, b.err = nil, got.data, got.err
	// A caller that needs a second chunk is probably reading sequentially, so prefetch.
	if b.err == nil && b.step > 2*firstChunk {
		b.fetch()
	}
	return b.err
}

// fetch requests the next chunk in the background.
func (b *blob) fetch() {
	off, n := b.next, min(b.step, b.size-b.next)
	b.next, b.step = off+n, min(2*b.step, largestChunk)
	ahead := make(chan chunk, 1)
	b.ahead = ahead
	if n <= 0 {
		ahead <- chunk{err: io.EOF}
		return
	}
	go func() {
		var got chunk
		defer func() {
			if p := recover(); p != nil {
				got.err = fmt.Errorf("panic while reading the file: %v\n%s", p, debug.Stack())
			}
			ahead <- got
		}()
		got.data, got.err = b.get(b.ctx, off, n)
	}()
}

// ReadAt implements io.ReaderAt.
func (b *blob) ReadAt(p []byte, off int64) (int, error) {
	n := min(int64(len(p)), b.size-off)
	if n <= 0 && len(p) > 0 {
		return 0, io.EOF
	}
	if len(p) == 0 {
		return 0, nil
	}
	data, err := b.get(b.ctx, off, n)
	if err == nil && len(data) < len(p) {
		err = io.EOF
	}
	return copy(p, data), err
}

// BlockSize returns the recommended number of bytes per ReadAt call.
func (b *blob) BlockSize() int { return randomReadSize }

// Close cancels the request in flight and waits for it.
func (b *blob) Close() error {
	b.stop()
	if b.ahead != nil {
		<-b.ahead
	}
	return nil
}

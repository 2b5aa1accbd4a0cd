package storage

import (
	"context"
	"fmt"
	"runtime/debug"
	"strings"
)

const (
	// ChunkBytes is the size of a request with which a Cursor reads ahead, unless its budget has another size.
	ChunkBytes = 1 << 20
	// hdfsChunkBytes is larger, because each range on HDFS takes two requests to the NameNode, which the client sends
	// one at a time, and a new connection to a DataNode, which sends more of the block than the range needs.
	hdfsChunkBytes = 8 << 20
	// chunksPerCursor leaves a part of the budget to other cursors. At 40 ms per request, one cursor reads 300 MB/s.
	chunksPerCursor = 12
	// A cursor that reads ahead divides a read of more than chunksPerRequest chunks. A restore sees progress only when
	// a request returns, and 32 MiB take half a minute at 8 Mbit/s.
	chunksPerRequest = 2
)

// BulkChunkBytes returns the size of the requests with which whole blobs of b are best read. Like IsDirectory, it goes
// by the name of b, which passes through every wrapper.
func BulkChunkBytes(b Blobs) int64 {
	if strings.HasPrefix(b.String(), "hdfs://") {
		return hdfsChunkBytes
	}
	return ChunkBytes
}

// ReadAhead is the memory that cursors share for the bytes that their callers have not asked for yet.
type ReadAhead struct {
	chunks     chan struct{}
	chunkBytes int64
}

// NewReadAhead returns a budget of a number of bytes. With less than ChunkBytes, nothing is read ahead.
func NewReadAhead(bytes int64) *ReadAhead { return NewReadAheadOf(bytes/ChunkBytes, ChunkBytes) }

// NewReadAheadOf returns a budget of a number of chunks of the given size. Larger chunks take fewer requests.
func NewReadAheadOf(chunks, chunkBytes int64) *ReadAhead {
	return &ReadAhead{make(chan struct{}, chunks), chunkBytes}
}

type readAheadKey struct{}

// WithReadAhead returns a context whose cursors share a budget. If ctx already has one, that budget stays.
func WithReadAhead(ctx context.Context, budget *ReadAhead) context.Context {
	if ctx.Value(readAheadKey{}) != nil {
		return ctx
	}
	return context.WithValue(ctx, readAheadKey{}, budget)
}

// ChunkBytesOf returns the size of the chunks of the budget of ctx, or ChunkBytes if ctx has no budget.
func ChunkBytesOf(ctx context.Context) int64 {
	if budget, ok := ctx.Value(readAheadKey{}).(*ReadAhead); ok {
		return budget.chunkBytes
	}
	return ChunkBytes
}

// LimitAhead returns the bytes that a caller may prefetch without a Cursor, if it wants to prefetch n bytes. If the
// budget of ctx is empty, that is at most two chunks, which still join many small reads.
func LimitAhead(ctx context.Context, n int64) int64 {
	if budget, ok := ctx.Value(readAheadKey{}).(*ReadAhead); ok && cap(budget.chunks) == 0 {
		return min(n, 2*ChunkBytes)
	}
	return n
}

// Cursor reads a blob at ascending offsets, and requests the following bytes concurrently. It never waits for the
// budget, so cursors cannot block each other. It is not safe for concurrent use.
type Cursor struct {
	ctx   context.Context
	blobs Blobs
	name  string
	// budget is nil if nothing is read ahead. It has an element for each element of ahead.
	budget     chan struct{}
	chunkBytes int64
	// ahead holds adjacent ranges in ascending order.
	ahead []*rangeRequest
}

// rangeRequest is a call of GetRange on its own goroutine. Its results are valid once done is closed.
type rangeRequest struct {
	off, end int64
	cancel   context.CancelFunc
	done     chan struct{}
	data     []byte
	err      error
	panicked string
}

// NewCursor returns a cursor that reads ahead within the budget of ctx, if ctx has one. The caller must close it.
func NewCursor(ctx context.Context, b Blobs, name string) *Cursor {
	c := &Cursor{ctx: ctx, blobs: b, name: name}
	if budget, ok := ctx.Value(readAheadKey{}).(*ReadAhead); ok {
		c.budget, c.chunkBytes = budget.chunks, budget.chunkBytes
	}
	return c
}

// Read is like Blobs.GetRange, but the caller must not change the result. The caller expects to continue up to the
// offset until.
func (c *Cursor) Read(off, n, until int64) ([]byte, error) {
	if err := c.ctx.Err(); err != nil {
		return nil, err
	}
	if n > chunksPerRequest*c.chunkBytes && cap(c.budget) > 0 {
		return c.readInChunks(off, n, until)
	}
	for len(c.ahead) > 0 && (off < c.ahead[0].off || off >= c.ahead[0].end) {
		c.dropFirst()
	}
	if len(c.ahead) == 0 {
		c.request(off+n, until)
		return c.blobs.GetRange(c.ctx, c.name, off, n)
	}
	c.request(c.ahead[len(c.ahead)-1].end, until)
	r := c.ahead[0]
	<-r.done
	if r.panicked != "" {
		panic(r.panicked)
	}
	if r.err != nil {
		return nil, r.err
	}
	got := min(n, r.end-off)
	data := r.data[off-r.off:][:got:got]
	if off+got == r.end {
		c.dropFirst()
	}
	if got == n {
		return data, nil
	}
	rest, err := c.Read(off+got, n-got, until)
	if err != nil {
		return nil, err
	}
	return append(data, rest...), nil
}

func (c *Cursor) readInChunks(off, n, until int64) ([]byte, error) {
	data := make([]byte, 0, n)
	for end := off + n; off < end; off += c.chunkBytes {
		chunk, err := c.Read(off, min(c.chunkBytes, end-off), max(until, end))
		if err != nil {
			return nil, err
		}
		data = append(data, chunk...)
	}
	return data, nil
}

// request begins to read from off to until, as far as the budget allows.
func (c *Cursor) request(off, until int64) {
	for ; off < until && len(c.ahead) < min(chunksPerCursor, Concurrency(c.blobs)-1); off += c.chunkBytes {
		select {
		case c.budget <- struct{}{}:
			c.ahead = append(c.ahead, c.start(off, min(off+c.chunkBytes, until)))
		default:
			return
		}
	}
}

func (c *Cursor) start(off, end int64) *rangeRequest {
	ctx, cancel := context.WithCancel(c.ctx)
	r := &rangeRequest{off: off, end: end, cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(r.done)
		defer func() { // A storage may be the user's code, whose panic must fail the job and not the process.
			if value := recover(); value != nil {
				r.panicked = fmt.Sprintf("%v\n\n%s", value, debug.Stack())
			}
		}()
		r.data, r.err = c.blobs.GetRange(ctx, c.name, off, end-off)
	}()
	return r
}

func (c *Cursor) dropFirst() {
	c.ahead[0].cancel()
	<-c.ahead[0].done
	c.ahead[0] = nil // The array must not keep the data in memory.
	c.ahead = c.ahead[1:]
	<-c.budget
}

// Close cancels the requests in progress, waits for them, and returns their budget. It accepts a nil cursor.
func (c *Cursor) Close() {
	for c != nil && len(c.ahead) > 0 {
		c.dropFirst()
	}
}

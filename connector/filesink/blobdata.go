package filesink

import (
	"bytes"
	"context"
	"slices"
	"sync"

	"github.com/weirstream/weir/internal/base/concurrent"
)

const (
	// pieceBytes is the size from which buffered data is uploaded as a piece.
	pieceBytes = 8 << 20
	// When all files of a store buffer more than uploadBudget, each file that buffers at least
	// minPieceBytes uploads a piece.
	uploadBudget  = 32 << 20
	minPieceBytes = 256 << 10
)

// buffers tracks the bytes that the files of a store hold in memory.
type buffers struct {
	mu    sync.Mutex
	total int64
	// large holds the files that buffer at least minPieceBytes.
	large []*blobData
}

// add counts n further bytes of d, and returns the files that must upload a piece.
func (b *buffers) add(d *blobData, n int64) []*blobData {
	b.mu.Lock()
	defer b.mu.Unlock()
	if d.buffered < minPieceBytes && d.buffered+n >= minPieceBytes {
		b.large = append(b.large, d)
	}
	d.buffered, b.total = d.buffered+n, b.total+n
	switch {
	case b.total > uploadBudget:
		return slices.Clone(b.large)
	case d.buffered >= pieceBytes:
		return []*blobData{d}
	}
	return nil
}

func (b *buffers) release(d *blobData) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.large = slices.DeleteFunc(b.large, func(other *blobData) bool { return other == d })
	b.total -= d.buffered
	d.chunks, d.buffered = nil, 0
}

// blobData buffers the bytes of a file and uploads them as pieces.
type blobData struct {
	ctx   context.Context
	store *blobStore
	dir   string
	// chunks holds the buffered bytes, which follow the uploaded bytes.
	chunks             [][]byte
	uploaded, buffered int64
}

func (d *blobData) Write(p []byte) (int, error) {
	for n := 0; n < len(p); {
		chunk := p[n:min(len(p), n+int(pieceBytes-d.buffered))]
		d.chunks = append(d.chunks, bytes.Clone(chunk))
		due := d.store.buffers.add(d, int64(len(chunk)))
		if err := concurrent.Each(d.ctx, concurrentFiles, due, func(ctx context.Context, d *blobData) error { return d.sync(ctx) }); err != nil {
			return n, err
		}
		n += len(chunk)
	}
	return len(p), nil
}

func (d *blobData) sync(ctx context.Context) error {
	if d.buffered == 0 {
		return nil
	}
	if err := d.store.putChunks(ctx, pieceName(d.dir, d.uploaded+d.buffered), d.chunks); err != nil {
		return err
	}
	d.uploaded += d.buffered
	return d.close()
}

func (d *blobData) close() error {
	d.store.buffers.release(d)
	return nil
}

package localcopy

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// chunkSize is the size of a request in the background. With 30 ms for a request and 80 MB/s for its
// bytes, one request after the other reads 50 MB/s.
const chunkSize = 4 << 20

// chunksOf divides size bytes into requests.
func chunksOf(size int64) (chunks []span) {
	for start := int64(0); start < size; start += chunkSize {
		chunks = append(chunks, span{start, min(start+chunkSize, size)})
	}
	return chunks
}

// download writes the original of an item to w, with the given number of requests at once.
func (c *Copy) download(ctx context.Context, it item, requests int, w io.Writer) error {
	return concurrent.InOrder(ctx, concurrent.Window[span]{Items: requests}, chunksOf(it.Size),
		func(ctx context.Context, s span) ([]byte, error) {
			if err := ctx.Err(); err != nil {
				return nil, err
			}
			return c.cfg.Blobs.GetRange(ctx, it.blob(), it.Offset+s.start, s.end-s.start)
		},
		func(_ span, data []byte, err error) error {
			if err == nil {
				_, err = w.Write(data)
			}
			return err
		})
}

// fetch copies an item from the storage. It reads nothing if the disk has no room for the item.
func (c *Copy) fetch(ctx context.Context, it item, requests int) error {
	d := c.newDraft(it.Size)
	defer d.discard()
	err := d.err
	if err == nil {
		err = c.download(ctx, it, requests, d)
	}
	if err == nil {
		err = d.publish(it)
	}
	if err != nil {
		return fmt.Errorf("copy %s: %w", it.blob(), err)
	}
	return nil
}

// isCorrupt reports whether an error means that an original differs from what _metadata describes.
func isCorrupt(err error) bool {
	return errors.Is(err, snapshot.ErrChecksum) || errors.Is(err, io.ErrUnexpectedEOF)
}

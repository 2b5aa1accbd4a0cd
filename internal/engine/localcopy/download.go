package localcopy

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// chunkSize is the size of a request in the background. With 30 ms for a request and 80 MB/s for its
// bytes, one request after the other reads 50 MB/s.
const chunkSize = 4 << 20

// download writes the original of an item to w. It reads ahead within the budget of ctx, if ctx has one.
func (c *Copy) download(ctx context.Context, it item, w io.Writer) error {
	cursor := storage.NewCursor(ctx, c.cfg.Blobs, it.blob())
	defer cursor.Close()
	return writeChunks(w, it.Size, func(off, n int64) ([]byte, error) {
		return cursor.Read(it.Offset+off, n, it.Offset+it.Size)
	})
}

// writeChunks reads size bytes in chunks, and writes them to w.
func writeChunks(w io.Writer, size int64, read func(off, n int64) ([]byte, error)) error {
	for off := int64(0); off < size; off += chunkSize {
		data, err := read(off, min(chunkSize, size-off))
		if err != nil {
			return err
		}
		if _, err := w.Write(data); err != nil {
			return err
		}
	}
	return nil
}

// fetch copies an item from the storage. It reads nothing if the disk has no room for the item.
func (c *Copy) fetch(ctx context.Context, it item) error {
	d := c.newDraft(it.Size)
	defer d.discard()
	err := d.err
	if err == nil {
		err = c.download(ctx, it, d)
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

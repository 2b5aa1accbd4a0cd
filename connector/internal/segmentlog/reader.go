package segmentlog

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/storage"
)

// File is a segment with the name of its blob.
type File struct {
	Segment
	Name string
}

// read returns the verified and uncompressed records of the segment.
func (f File) read(ctx context.Context, blobs storage.Blobs) ([]byte, error) {
	data, err := blobs.GetRange(ctx, f.Name, 0, f.Size)
	switch {
	case errors.Is(err, storage.ErrNotFound):
		return nil, fmt.Errorf("%w: %s does not exist", ErrLost, Location(blobs, f.Name))
	case errors.Is(err, io.ErrUnexpectedEOF):
		return nil, fmt.Errorf("%w: %s is shorter than %d bytes", ErrLost, Location(blobs, f.Name), f.Size)
	case err != nil:
		return nil, fmt.Errorf("read the write-ahead log: %w", err)
	case checksum(data) != f.CRC:
		return nil, fmt.Errorf("%w: %s has a wrong checksum", ErrLost, Location(blobs, f.Name))
	}
	return decodeSegment(data, f.PlainSize())
}

// readAheadBytes limits the segments that a scan holds, unless two segments are larger.
const readAheadBytes = 8 << 20

// Scan calls fn with each record of the files, in order, and reads the next files meanwhile. fn may retain a record.
//
// Before the records of a file, Scan passes the result of reading it to onRead. It returns the first error of reading
// or of fn. The error for a missing or corrupt file wraps ErrLost.
func Scan(ctx context.Context, blobs storage.Blobs, files []File, onRead func(error), fn func(record []byte, eventTime int64) error) error {
	window := concurrent.Window[File]{Items: storage.MaxRequests, Bytes: readAheadBytes, Size: File.PlainSize}
	return concurrent.InOrder(ctx, window, files,
		func(ctx context.Context, f File) ([]byte, error) { return f.read(ctx, blobs) },
		func(_ File, records []byte, err error) error {
			onRead(err)
			if err != nil {
				return err
			}
			return scanRecords(records, fn)
		})
}

// Delete deletes the blobs of files, several at once.
func Delete(ctx context.Context, blobs storage.Blobs, files []File) error {
	return concurrent.Each(ctx, storage.MaxRequests, files, func(ctx context.Context, f File) error { return blobs.Delete(ctx, f.Name) })
}

package writeahead

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strings"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/newer"
	"github.com/weirstream/weir/storage"
)

const (
	segmentMagic   = "WEIRWLOG"
	segmentVersion = 1
	// segmentHeader is the magic and the version, as a little-endian uint32, of a segment.
	segmentHeader = segmentMagic + "\x01\x00\x00\x00"
)

// recordHeaderBytes is the size of the length and the event time that precede each record.
const recordHeaderBytes = 4 + 8

// segment describes one blob of the log.
type segment struct {
	// Number counts the segments that a subtask writes in one attempt.
	Number  int64  `json:"number"`
	Size    int64  `json:"size"`
	Records int64  `json:"records"`
	CRC     uint32 `json:"crc32c"`
}

// errSegmentLost marks a segment that is missing or corrupt.
var errSegmentLost = errors.New("the write-ahead log is missing or corrupt")

func checksum(data []byte) uint32 { return crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli)) }

// logSegment is a segment with the name of its blob.
type logSegment struct {
	segment
	name   string
	format codec.Format
	// committable is the index of the committable that lists the segment.
	committable int
}

// read returns the verified content of the segment.
func (s logSegment) read(ctx context.Context, blobs storage.Blobs) ([]byte, error) {
	data, err := blobs.GetRange(ctx, s.name, 0, s.Size)
	switch {
	case errors.Is(err, storage.ErrNotFound):
		return nil, fmt.Errorf("%w: %s does not exist", errSegmentLost, location(blobs, s.name))
	case errors.Is(err, io.ErrUnexpectedEOF):
		return nil, fmt.Errorf("%w: %s is shorter than %d bytes", errSegmentLost, location(blobs, s.name), s.Size)
	case err != nil:
		return nil, fmt.Errorf("read the write-ahead log: %w", err)
	case checksum(data) != s.CRC:
		return nil, fmt.Errorf("%w: %s has a wrong checksum", errSegmentLost, location(blobs, s.name))
	}
	return data, nil
}

// scanSegment calls fn with each record of a segment, and returns the first error of fn.
func scanSegment(data []byte, fn func(record []byte, eventTime int64) error) error {
	if len(data) >= len(segmentHeader) && string(data[:len(segmentMagic)]) == segmentMagic {
		if err := newer.Check(binary.LittleEndian.Uint32(data[len(segmentMagic):]), segmentVersion); err != nil {
			return connector.Fatal(fmt.Errorf("a segment of the write-ahead log was %w", err))
		}
	}
	if !strings.HasPrefix(string(data[:min(len(data), len(segmentHeader))]), segmentHeader) {
		return fmt.Errorf("%w: a segment has an unknown header", errSegmentLost)
	}
	for data = data[len(segmentHeader):]; len(data) > 0; {
		if len(data) < recordHeaderBytes || uint64(binary.LittleEndian.Uint32(data)) > uint64(len(data)-recordHeaderBytes) {
			return fmt.Errorf("%w: a segment ends inside a record", errSegmentLost)
		}
		end := recordHeaderBytes + int(binary.LittleEndian.Uint32(data))
		if err := fn(data[recordHeaderBytes:end:end], int64(binary.LittleEndian.Uint64(data[4:]))); err != nil {
			return err
		}
		data = data[end:]
	}
	return nil
}

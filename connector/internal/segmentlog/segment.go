package segmentlog

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"

	"github.com/klauspost/compress/s2"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/newer"
)

const (
	magic = "WEIRWLOG"
	// The records of a segment are stored as they are in plainVersion, and as one S2 block in compressedVersion.
	plainVersion      = 1
	compressedVersion = 2
	// headerBytes is the size of the magic and the version.
	headerBytes = len(magic) + 4
	// recordHeaderBytes is the size of the length and the event time that precede each record.
	recordHeaderBytes = 4 + 8
)

// MaxRecordBytes is the size of the largest encoded record.
const MaxRecordBytes = math.MaxInt32

// ErrLost marks a segment that is missing or corrupt.
var ErrLost = errors.New("the write-ahead log is missing or corrupt")

// Segment describes one blob of the log.
type Segment struct {
	// Number counts the segments that a subtask writes in one attempt.
	Number int64 `json:"number"`
	// Size is the size of the blob.
	Size int64 `json:"size"`
	// Uncompressed is 0 for a segment of plainVersion; see PlainSize.
	Uncompressed int64  `json:"uncompressed,omitempty"`
	Records      int64  `json:"records"`
	CRC          uint32 `json:"crc32c"`
}

// PlainSize returns the size that the blob would have without compression. Memory and batches follow this size.
func (s Segment) PlainSize() int64 { return cmp.Or(s.Uncompressed, s.Size) }

func checksum(data []byte) uint32 { return crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli)) }

func appendHeader(dst []byte, version uint32) []byte {
	return binary.LittleEndian.AppendUint32(append(dst, magic...), version)
}

// encodeSegment returns the compressed blob that holds records. It uses the memory of buffer if that is large enough.
func encodeSegment(buffer, records []byte) []byte {
	size := headerBytes + s2.MaxEncodedLen(len(records))
	if cap(buffer) < size {
		buffer = make([]byte, size)
	}
	header := appendHeader(buffer[:0], compressedVersion)
	block := s2.Encode(buffer[headerBytes:size], records) //nolint:staticcheck // Snapshots use S2 too, and its successor would add a module to every job.
	return append(header, block...)                       // This copies nothing if the block is already in its place.
}

// decodeSegment returns the records of a blob whose Segment has this PlainSize.
func decodeSegment(blob []byte, plainSize int64) ([]byte, error) {
	if len(blob) < headerBytes || string(blob[:len(magic)]) != magic {
		return nil, fmt.Errorf("%w: a segment has an unknown header", ErrLost)
	}
	version, body := binary.LittleEndian.Uint32(blob[len(magic):]), blob[headerBytes:]
	if err := newer.Check(version, compressedVersion); err != nil {
		return nil, connector.Fatal(fmt.Errorf("a segment of the write-ahead log was %w", err))
	}
	if version == plainVersion {
		return body, nil
	}
	// A corrupt length must not decide how much memory is allocated.
	if n, err := s2.DecodedLen(body); err != nil || int64(headerBytes+n) != plainSize {
		return nil, fmt.Errorf("%w: a segment does not have the %d bytes that its checkpoint states", ErrLost, plainSize)
	}
	records, err := s2.Decode(nil, body)
	if err != nil {
		return nil, fmt.Errorf("%w: decompress a segment: %w", ErrLost, err)
	}
	return records, nil
}

// scanRecords calls fn with each record of a decoded segment, and returns the first error of fn.
func scanRecords(data []byte, fn func(record []byte, eventTime int64) error) error {
	for len(data) > 0 {
		if len(data) < recordHeaderBytes || uint64(binary.LittleEndian.Uint32(data)) > uint64(len(data)-recordHeaderBytes) {
			return fmt.Errorf("%w: a segment ends inside a record", ErrLost)
		}
		end := recordHeaderBytes + int(binary.LittleEndian.Uint32(data))
		if err := fn(data[recordHeaderBytes:end:end], int64(binary.LittleEndian.Uint64(data[4:]))); err != nil {
			return err
		}
		data = data[end:]
	}
	return nil
}

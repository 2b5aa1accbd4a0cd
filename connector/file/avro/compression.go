package avro

import (
	"bytes"
	"compress/bzip2"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/klauspost/compress/flate"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/ulikunitz/xz"
	"github.com/ulikunitz/xz/lzma"

	"github.com/weirstream/weir/internal/base/printable"
)

// maxBlock limits the bytes of a block, both stored and decompressed.
const maxBlock = 64 << 20

var errLargeBlock = fmt.Errorf("the block is larger than the limit of %d MiB; write the file with smaller blocks (the sync interval)", maxBlock>>20)

// decompressor returns the content of a stored block. It may use the memory of buf.
type decompressor func(buf, stored []byte) ([]byte, error)

// newDecompressor returns the decompressor for the codec in a file's header.
func newDecompressor(codec string) (decompressor, error) {
	switch codec {
	case "", "null":
		return func(_, stored []byte) ([]byte, error) { return stored, nil }, nil
	case "deflate":
		r := flate.NewReader(nil)
		return func(buf, stored []byte) ([]byte, error) {
			if err := r.(flate.Resetter).Reset(bytes.NewReader(stored), nil); err != nil {
				return nil, err
			}
			return readBlock(buf, r)
		}, nil
	case "bzip2":
		return func(buf, stored []byte) ([]byte, error) {
			return readBlock(buf, bzip2.NewReader(bytes.NewReader(stored)))
		}, nil
	case "snappy":
		return decompressSnappy, nil
	case "lz4":
		return decompressLZ4, nil
	case "xz":
		return decompressXZ, nil
	case "zstandard":
		return newZstandard()
	}
	return nil, fmt.Errorf("unsupported compression codec %s; write the file with deflate, snappy, zstandard, bzip2, xz, lz4 or null", printable.Excerpt(codec))
}

func readBlock(buf []byte, r io.Reader) ([]byte, error) {
	for buf = buf[:0]; len(buf) <= maxBlock; {
		if len(buf) == cap(buf) {
			size := max(4*len(buf), 64<<10)
			if size >= maxBlock {
				size = maxBlock + 1
			}
			buf = append(make([]byte, 0, size), buf...)
		}
		n, err := r.Read(buf[len(buf):cap(buf)])
		if buf = buf[:len(buf)+n]; errors.Is(err, io.EOF) && len(buf) <= maxBlock {
			return buf, nil
		} else if err != nil && len(buf) <= maxBlock {
			return nil, err
		}
	}
	return nil, errLargeBlock
}

// decompressSnappy reads a Snappy block that is followed by the CRC-32 of its content.
func decompressSnappy(buf, stored []byte) ([]byte, error) {
	end := len(stored) - crc32.Size
	if end < 0 {
		return nil, io.ErrUnexpectedEOF
	}
	if n, err := snappy.DecodedLen(stored[:end]); err == nil && n > maxBlock {
		return nil, errLargeBlock
	}
	buf, err := snappy.Decode(buf[:cap(buf)], stored[:end])
	if err == nil && crc32.ChecksumIEEE(buf) != binary.BigEndian.Uint32(stored[end:]) {
		err = errors.New("checksum mismatch: the file is corrupt")
	}
	return buf, err
}

// decompressLZ4 reads fastavro's format: the size of the content, followed by an LZ4 block.
func decompressLZ4(buf, stored []byte) ([]byte, error) {
	const prefix = 4
	if len(stored) < prefix {
		return nil, io.ErrUnexpectedEOF
	}
	size := binary.LittleEndian.Uint32(stored)
	if size > maxBlock {
		return nil, errLargeBlock
	}
	buf = slices.Grow(buf[:0], int(size))[:size]
	n, err := lz4.UncompressBlock(stored[prefix:], buf)
	if err == nil && n != len(buf) {
		err = io.ErrUnexpectedEOF
	}
	return buf, err
}

// maxDictionary limits the bytes of an xz dictionary. It is the size at the highest level, 9.
const maxDictionary = 64 << 20

func decompressXZ(buf, stored []byte) ([]byte, error) {
	r, err := xz.ReaderConfig{DictCap: maxDictionary}.NewReader(bytes.NewReader(stored))
	if err != nil {
		return nil, err
	}
	buf, err = readBlock(buf, r)
	if _, ok := errors.AsType[*lzma.ErrDictSize](err); ok {
		err = fmt.Errorf("the xz dictionary is larger than the limit of %d MiB; write the file with one of the levels 0 to 9", maxDictionary>>20)
	}
	return buf, err
}

func newZstandard() (decompressor, error) {
	// A decoder that does not read a stream starts no goroutine and needs no Close.
	d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxBlock))
	if err != nil {
		return nil, err
	}
	return func(buf, stored []byte) ([]byte, error) {
		buf, err := d.DecodeAll(stored, buf[:0])
		if errors.Is(err, zstd.ErrDecoderSizeExceeded) {
			err = errLargeBlock
		}
		return buf, err
	}, nil
}

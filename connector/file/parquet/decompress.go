package parquet

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/andybalholm/brotli"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	meta "github.com/parquet-go/parquet-go/format"
	"github.com/pierrec/lz4/v4"
)

var (
	errPageSize = errors.New("its size is not the one in its header")

	gzipReaders   = sync.Pool{New: func() any { return new(gzip.Reader) }}
	brotliReaders = sync.Pool{New: func() any { return brotli.NewReader(nil) }}
	zstdDecoder   = sync.OnceValues(func() (*zstd.Decoder, error) {
		return zstd.NewReader(nil, zstd.WithDecoderConcurrency(0), zstd.WithDecodeAllCapLimit(true))
	})
)

// decompress fills dst exactly. The codecs of parquet-go are not used because
// they grow their output without limit.
func decompress(codec meta.CompressionCodec, dst, src []byte) error {
	if len(dst) == 0 {
		return nil
	}
	var err error
	switch codec {
	case meta.Uncompressed:
		copy(dst, src)
	case meta.Snappy:
		err = decodeSnappy(dst, src)
	case meta.Zstd:
		err = decodeZstd(dst, src)
	case meta.Gzip:
		err = decodeStream(&gzipReaders, dst, src)
	case meta.Brotli:
		err = decodeStream(&brotliReaders, dst, src)
	case meta.Lz4Raw:
		err = decodeLZ4(dst, src)
	case meta.Lz4: // writers disagree on what this means
		if !decodeHadoopLZ4(dst, src) {
			err = decodeLZ4(dst, src)
		}
	default:
		return fmt.Errorf("the compression %s is not supported; write the file with Snappy, Zstandard, gzip, Brotli or LZ4", codec)
	}
	if err != nil {
		return corrupt("a page cannot be decompressed: %v", err) // not wrapped: an EOF here is not the end of the file
	}
	return nil
}

func decodeSnappy(dst, src []byte) error {
	if n, err := snappy.DecodedLen(src); err != nil || n != len(dst) {
		return errPageSize
	}
	_, err := snappy.Decode(dst, src)
	return err
}

func decodeZstd(dst, src []byte) error {
	decoder, err := zstdDecoder()
	if err != nil {
		return err
	}
	out, err := decoder.DecodeAll(src, dst[:0])
	if err != nil {
		return err
	}
	if len(out) != len(dst) {
		return errPageSize
	}
	if &out[0] != &dst[0] {
		copy(dst, out)
	}
	return nil
}

func decodeStream(pool *sync.Pool, dst, src []byte) error {
	r := pool.Get().(interface {
		io.Reader
		Reset(io.Reader) error
	})
	if err := r.Reset(bytes.NewReader(src)); err != nil {
		return err
	}
	if _, err := io.ReadFull(r, dst); err != nil {
		return err
	}
	// Reading to the end verifies the checksum.
	switch _, err := io.ReadFull(r, make([]byte, 1)); {
	case err == nil:
		return errPageSize
	case !errors.Is(err, io.EOF):
		return err
	}
	pool.Put(r)
	return nil
}

func decodeLZ4(dst, src []byte) error {
	n, err := lz4.UncompressBlock(src, dst)
	if err == nil && n != len(dst) {
		return errPageSize
	}
	return err
}

// decodeHadoopLZ4 decodes blocks that each follow their two sizes, and reports success.
func decodeHadoopLZ4(dst, src []byte) bool {
	for len(src) >= 8 {
		size, stored := int64(binary.BigEndian.Uint32(src)), int64(binary.BigEndian.Uint32(src[4:]))
		src = src[8:]
		if size > int64(len(dst)) || stored > int64(len(src)) || decodeLZ4(dst[:size], src[:stored]) != nil {
			return false
		}
		dst, src = dst[size:], src[stored:]
	}
	return len(dst) == 0 && len(src) == 0
}

package snapshot

import (
	"encoding/binary"
	"slices"

	"github.com/klauspost/compress/zstd"
)

// maxSmallGroup is the size in bytes up to which the sections of a key group are decompressed at once. The scanners
// of a larger key group need less memory than that, and their setup no longer matters.
const maxSmallGroup = 2 << 20

// groupBuffer holds the decompressed sections of a small key group, and is reused for the next one. Without it, each
// section would allocate a buffer and a decoder of its own.
type groupBuffer struct {
	raw  []byte
	zstd *zstd.Decoder
}

// decompress decompresses all chunks of a new scanner into the buffer. It does nothing if the chunks are not in
// memory, or if the buffer would exceed limit bytes.
func (b *groupBuffer) decompress(s *Scanner, limit int) error {
	if len(s.ranges) != 1 {
		return nil
	}
	off, length := s.ranges[0].off, s.ranges[0].end-s.ranges[0].off
	if !s.file.holds(off, length) {
		return nil
	}
	stored := s.file.ahead[off-s.file.aheadAt:][:length]
	start := len(b.raw)
	size := rawSize(stored)
	if size > int64(limit-start) {
		return nil
	}
	b.raw = slices.Grow(b.raw, int(size)) // The scanners of newer files keep the old array.
	for len(stored) > 0 {
		c, rest, err := nextChunk(stored)
		if err == nil && c.compression == Zstd && b.zstd == nil {
			b.zstd, err = newZstdReader()
		}
		if err == nil {
			b.raw, err = c.appendTo(b.raw, b.zstd)
		}
		if err != nil {
			return s.fail(err)
		}
		stored = rest
	}
	s.raw = b.raw[start:]
	s.ranges = nil
	return nil
}

// rawSize returns the decompressed size of chunks according to their headers, which it does not verify.
func rawSize(stored []byte) (size int64) {
	for len(stored) >= chunkHeaderSize {
		size += int64(binary.LittleEndian.Uint32(stored[1:]))
		length := chunkHeaderSize + int64(binary.LittleEndian.Uint32(stored[5:]))
		stored = stored[min(length, int64(len(stored))):]
	}
	return size
}

func (b *groupBuffer) close() {
	if b.zstd != nil {
		b.zstd.Close()
	}
}

package filesink

import (
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

// Compression is the compression of a whole file. A file that stays open across checkpoints
// consists of several gzip members or zstd frames.
type Compression int

const (
	// Uncompressed writes the bytes of the format unchanged.
	Uncompressed Compression = iota
	// Gzip is RFC 1952.
	Gzip
	// Zstd is RFC 8878.
	Zstd
)

func (c Compression) extension() string { return [...]string{"", ".gz", ".zst"}[c] }

// compressor writes one gzip member or zstd frame between Reset and Close.
type compressor interface {
	io.WriteCloser
	Reset(io.Writer)
}

// newCompressor returns nil for Uncompressed.
func (c Compression) newCompressor() (compressor, error) {
	switch c {
	case Gzip:
		return gzip.NewWriter(nil), nil
	case Zstd:
		// With a concurrency of 1 the encoder starts no goroutines. Each open file has its own window.
		return zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20), zstd.WithLowerEncoderMem(true))
	}
	return nil, nil
}

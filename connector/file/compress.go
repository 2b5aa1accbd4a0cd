package file

import (
	"bufio"
	"compress/bzip2"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/weirstream/weir/connector"
)

// Compression is the compression of a whole file. Concatenated gzip members, zstd frames and bzip2
// streams are all read.
type Compression int

const (
	// BySuffix, the default, selects Gzip for .gz and .gzip, Zstd for .zst and .zstd, and Bzip2 for
	// .bz2. The suffix of another compression, such as .xz, is an error, and all other files are
	// Uncompressed. Lines, LinesOf, JSONLines and CSV also recognize the three supported
	// compressions by a file's content, regardless of its name, and reject archives and other
	// compressions.
	BySuffix Compression = iota
	// Uncompressed reads files without decompressing them.
	Uncompressed
	// Gzip is RFC 1952.
	Gzip
	// Zstd is RFC 8878.
	Zstd
	// Bzip2 is the format of the bzip2 program.
	Bzip2
	// unknown is a compression that is not supported.
	unknown
)

// String returns the name of the compression, such as "gzip".
func (c Compression) String() string {
	return [...]string{"by suffix", "uncompressed", "gzip", "zstd", "bzip2", "unknown"}[c]
}

// of returns the compression of a file.
func (c Compression) of(name string) Compression {
	if c != BySuffix {
		return c
	}
	switch strings.ToLower(path.Ext(name)) {
	case ".gz", ".gzip":
		return Gzip
	case ".zst", ".zstd":
		return Zstd
	case ".bz2":
		return Bzip2
	case ".xz", ".lzma", ".lz4", ".lzo", ".br", ".snappy", ".z", ".zip", ".7z":
		return unknown
	}
	return Uncompressed
}

// open returns the decompressed content of a file, starting at offset. Compressed data cannot be
// seeked, so everything before offset is decompressed and discarded.
func (c Compression) open(p *Part, offset int64) (io.ReadCloser, error) {
	if c == unknown {
		if ext := strings.ToLower(path.Ext(p.Path)); ext == ".zip" || ext == ".7z" {
			return nil, connector.Fatal(fmt.Errorf("the file is a %s archive; unpack it first, skip it with file.Ignore, or read its raw bytes with file.Compressed(file.Uncompressed)", ext[1:]))
		}
		return nil, connector.Fatal(fmt.Errorf("the compression of %s files is not supported; skip them with file.Ignore, or read their raw bytes with file.Compressed(file.Uncompressed)", path.Ext(p.Path)))
	}
	f, err := p.storage.Open(p.ctx, p.Path, 0)
	if err != nil {
		return nil, err
	}
	d := &decompressed{compression: c, file: f}
	if err := d.begin(&sizedReader{f, p.Size}); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	n, err := io.CopyN(io.Discard, d, offset)
	if errors.Is(err, io.EOF) {
		err = fmt.Errorf("the decompressed file has %d bytes, but reading must resume at offset %d: %w", n, offset, io.ErrUnexpectedEOF)
	}
	if err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// decompressed is the content of a compressed file.
type decompressed struct {
	compression Compression
	file        io.Closer
	content     io.Reader
	release     func()
}

// begin starts decompressing. A file of zero bytes counts as empty content under any compression.
func (d *decompressed) begin(r io.Reader) error {
	stored := bufio.NewReaderSize(r, 64<<10)
	if _, err := stored.Peek(1); errors.Is(err, io.EOF) {
		d.content = stored
		return nil
	}
	switch d.compression {
	case Gzip:
		z, err := gzip.NewReader(stored)
		if err != nil {
			return d.wrap(err)
		}
		d.content = z
	case Bzip2:
		d.content = bzip2.NewReader(stored)
	default:
		// With a concurrency of 1 the decoder starts no goroutines that could leak.
		z, err := zstd.NewReader(stored, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
		if err != nil {
			return d.wrap(err)
		}
		d.content, d.release = z, z.Close
	}
	return nil
}

// maxWindow limits the zstd window, and thus the decoder's memory. It is the default window of zstd
// --long.
const maxWindow = 128 << 20

func (d *decompressed) Read(b []byte) (int, error) {
	n, err := d.content.Read(b)
	if err != nil && !errors.Is(err, io.EOF) {
		err = d.wrap(err)
	}
	return n, err
}

func (d *decompressed) wrap(err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) {
		return fmt.Errorf("unexpected end of compressed data (%s): the file is truncated or still being written: %w", d.compression, io.ErrUnexpectedEOF)
	}
	if errors.Is(err, zstd.ErrWindowSizeExceeded) || errors.Is(err, zstd.ErrDecoderSizeExceeded) {
		return fmt.Errorf("compressed data (%s): %w: the limit of the window is %d MiB; unless the file is corrupt, compress it again with at most --long=27", d.compression, err, maxWindow>>20)
	}
	if errors.Is(err, gzip.ErrHeader) || errors.Is(err, zstd.ErrMagicMismatch) {
		return fmt.Errorf("compressed data (%s): %w; if the file is not compressed, rename it or set file.Compressed(file.Uncompressed)", d.compression, err)
	}
	return fmt.Errorf("compressed data (%s): %w", d.compression, err)
}

func (d *decompressed) Close() error {
	if d.release != nil {
		d.release()
	}
	return d.file.Close()
}

package avro

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/internal/avroread"
)

var magic = []byte("Obj\x01")

const (
	// maxHeader limits the bytes of one value in a header. The whole header may be twice as large.
	maxHeader = 16 << 20
	// maxEntries limits the entries of a header.
	maxEntries = 100_000
)

// readHeader reads the header of a file. It returns nil if the file is empty.
func readHeader(p *file.Part) (*header, error) {
	f, err := p.Open(0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	in := &countingReader{r: bufio.NewReader(f)}
	start := make([]byte, len(magic))
	switch n, err := io.ReadFull(in, start); {
	case n == 0 && errors.Is(err, io.EOF):
		return nil, nil
	case err != nil && !errors.Is(err, io.ErrUnexpectedEOF):
		return nil, err
	case !bytes.Equal(start, magic):
		return nil, fmt.Errorf("not an Avro object container file: the file begins with %q", start[:n])
	}
	h, err := parseHeader(in)
	if err != nil {
		return nil, fmt.Errorf("header of the Avro file: %w", unexpectedEOF(err))
	}
	return h, nil
}

func parseHeader(in *countingReader) (*header, error) {
	meta, err := parseMeta(in)
	if err != nil {
		return nil, err
	}
	h := &header{}
	if _, err := io.ReadFull(in, h.sync[:]); err != nil {
		return nil, err
	}
	h.end = in.n
	if h.schema, err = avroread.Parse(string(meta["avro.schema"])); err != nil {
		return nil, fmt.Errorf("schema: %w", err)
	}
	if h.decompress, err = newDecompressor(string(meta["avro.codec"])); err != nil {
		return nil, err
	}
	return h, nil
}

// parseMeta reads the header's metadata, which is an Avro map of bytes.
func parseMeta(in *countingReader) (map[string][]byte, error) {
	meta, entries := map[string][]byte{}, 0
	for {
		n, err := in.long()
		if err != nil {
			return nil, err
		}
		if n == 0 {
			return meta, nil
		}
		if n < 0 { // the size in bytes follows
			if _, err := in.long(); err != nil {
				return nil, err
			}
			n = -n
		}
		for ; n > 0; n-- {
			key, err := in.bytes()
			if err != nil {
				return nil, err
			}
			if meta[string(key)], err = in.bytes(); err != nil {
				return nil, err
			}
			entries++
			if in.n > 2*maxHeader || entries > maxEntries {
				return nil, fmt.Errorf("the metadata exceeds the limit of %d MiB or %d entries", 2*maxHeader>>20, maxEntries)
			}
		}
	}
}

// countingReader counts the bytes that are read.
type countingReader struct {
	r *bufio.Reader
	n int64
}

func (c *countingReader) Read(b []byte) (int, error) {
	n, err := c.r.Read(b)
	c.n += int64(n)
	return n, err
}

func (c *countingReader) ReadByte() (byte, error) {
	b, err := c.r.ReadByte()
	if err == nil {
		c.n++
	}
	return b, err
}

func (c *countingReader) long() (int64, error) { return binary.ReadVarint(c) }

func (c *countingReader) bytes() ([]byte, error) {
	n, err := c.long()
	if err != nil {
		return nil, err
	}
	if n < 0 || n > maxHeader {
		return nil, fmt.Errorf("invalid value length %d: the limit is %d MiB", n, maxHeader>>20)
	}
	return c.readN(nil, n)
}

// readN reads n bytes, reusing buf. It allocates in steps as the bytes arrive, because n may come
// from a corrupt file.
func (c *countingReader) readN(buf []byte, n int64) ([]byte, error) {
	const step = 1 << 20
	buf = buf[:0]
	for int64(len(buf)) < n {
		more := int(min(n-int64(len(buf)), step))
		from := len(buf)
		if cap(buf)-from >= more {
			buf = buf[:from+more]
		} else {
			buf = append(buf, make([]byte, more)...)
		}
		if _, err := io.ReadFull(c, buf[from:]); err != nil {
			return nil, err
		}
	}
	return buf, nil
}

// unexpectedEOF converts io.EOF to io.ErrUnexpectedEOF, for places where more data must follow.
func unexpectedEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// blocks reads the blocks of a part. A block belongs to the part in which the preceding sync marker
// begins.
type blocks struct {
	sync  [16]byte
	to    int64
	file  io.ReadCloser
	in    *countingReader
	base  int64 // file offset at which in started counting
	buf   []byte
	began int64 // file offset of the current block
	at    int64 // file offset of the next block
}

func openBlocks(p *file.Part, h *header) (*blocks, error) {
	b := &blocks{sync: h.sync, to: p.To}
	b.at = h.end
	seeking := p.Next == file.Begin && p.From > h.end-int64(len(h.sync))
	switch {
	case p.Next != file.Begin:
		b.at = p.Block
	case seeking:
		b.at = p.From
	}
	var err error
	if b.file, err = p.Open(b.at); err != nil {
		return nil, err
	}
	b.base, b.in = b.at, &countingReader{r: bufio.NewReaderSize(b.file, 256<<10)}
	if seeking {
		if err := b.seek(); err != nil {
			return nil, errors.Join(err, b.file.Close())
		}
	}
	return b, nil
}

// seek moves past the next sync marker, if a marker begins in the part.
func (b *blocks) seek() error {
	for b.at < b.to {
		ahead, err := b.in.r.Peek(b.in.r.Size())
		end := errors.Is(err, io.EOF)
		if err != nil && !end {
			return err
		}
		i := bytes.Index(ahead, b.sync[:])
		switch {
		case i >= 0 && b.at+int64(i) < b.to:
			return b.discard(i + len(b.sync))
		case i >= 0 || end:
			b.at = b.to + int64(len(b.sync))
			return nil
		}
		if err := b.discard(len(ahead) - len(b.sync) + 1); err != nil { // a marker may begin in the rest
			return err
		}
	}
	b.at = b.to + int64(len(b.sync))
	return nil
}

func (b *blocks) discard(n int) error {
	_, err := b.in.r.Discard(n)
	b.in.n += int64(n)
	b.at += int64(n)
	return err
}

// next returns the stored bytes and the number of values of the next non-empty block. The next call
// overwrites the bytes.
func (b *blocks) next() (stored []byte, count int64, err error) {
	for count == 0 {
		if b.at-int64(len(b.sync)) >= b.to {
			return nil, 0, io.EOF
		}
		b.began = b.at
		if count, err = b.in.long(); errors.Is(err, io.EOF) && b.base+b.in.n == b.began {
			return nil, 0, io.EOF
		}
		if err == nil {
			stored, err = b.data()
		}
		if err == nil && count < 0 {
			err = fmt.Errorf("invalid value count %d", count)
		}
		if err != nil {
			return nil, 0, fmt.Errorf("block at offset %d: %w", b.began, unexpectedEOF(err))
		}
		b.at = b.base + b.in.n
	}
	return stored, count, nil
}

// data reads the bytes of a block and the sync marker that follows them.
func (b *blocks) data() ([]byte, error) {
	size, err := b.in.long()
	if err != nil {
		return nil, err
	}
	if size < 0 {
		return nil, fmt.Errorf("invalid block size %d: the file is corrupt", size)
	}
	if size > maxBlock {
		return nil, errLargeBlock
	}
	if b.buf, err = b.in.readN(b.buf, size); err != nil {
		return nil, err
	}
	var sync [16]byte
	if _, err := io.ReadFull(b.in, sync[:]); err != nil {
		return nil, err
	}
	if sync != b.sync {
		return nil, errors.New("no sync marker follows the block: the file is corrupt")
	}
	return b.buf, nil
}

func (b *blocks) Close() error { return b.file.Close() }

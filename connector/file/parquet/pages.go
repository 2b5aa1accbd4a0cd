package parquet

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	meta "github.com/parquet-go/parquet-go/format"
)

// heldPages is how many pages of the largest size the columns may hold together.
const heldPages = 4

// input is the file that all columns read, and the memory that they share.
//
// Every size, count and offset in a file is untrusted. These invariants bound the memory:
//
//   - measureThrift checks a footer or a page header before the library decodes it.
//   - hold counts each buffer for a page or a dictionary before it is allocated, and refuses a total
//     above heldPages times pageLimit.
//   - A page is decompressed into a buffer of its declared size, and must fill that buffer exactly.
//   - Levels and values are decoded one at a time, so the length of a run allocates nothing.
type input struct {
	file      io.ReaderAt
	size      int64
	readBytes int // the least that is worth a read
	pageLimit int64
	rowLimit  int64
	held      int64
	preview   preview
}

// hold accounts for memory that is about to be allocated, or freed if n is negative.
func (in *input) hold(n int) error {
	in.held += int64(n)
	if n <= 0 {
		return nil
	}
	if err := in.preview.beforeAllocating(in, n); err != nil {
		return err
	}
	return in.checkTotal(in.held)
}

func (in *input) checkTotal(bytes int64) error {
	if bytes/heldPages > in.pageLimit {
		return overLimit("the total of the columns' pages", in.pageLimit*heldPages, "PageBytes")
	}
	return nil
}

// resize returns a buffer of n bytes in place of b. The content is undefined.
func (in *input) resize(b []byte, n int) ([]byte, error) {
	const keep = 4 << 20 // a larger buffer is not kept for much smaller pages
	if n <= cap(b) && cap(b) <= max(keep, 2*n) {
		return b[:n], nil
	}
	size := n + min(n/8, 64<<10) // the next page is often slightly larger
	if err := in.hold(size - cap(b)); err != nil {
		return nil, err
	}
	return make([]byte, n, size), nil
}

// pages reads the pages of a column chunk as they are stored.
// After start, 0 <= offset <= end <= size, and unread holds the bytes just before offset.
type pages struct {
	*input
	codec       meta.CompressionCodec
	offset, end int64 // what has not been read from the file
	buffer      []byte
	unread      []byte // the end of buffer
}

func (p *pages) start(chunk *meta.ColumnChunk) error {
	m := &chunk.MetaData
	switch {
	case chunk.CryptoMetadata.Value != nil:
		return errEncrypted
	case chunk.FilePath != "":
		return errors.New("its data is in another file; leave out summary files such as _metadata")
	}
	p.codec = m.Codec
	p.offset = m.DataPageOffset
	p.unread = nil
	if d := m.DictionaryPageOffset; d > 0 && (d < p.offset || p.offset == 0) {
		p.offset = d
	}
	if p.offset < 0 || p.offset > p.size || m.TotalCompressedSize < 0 {
		return corrupt("its pages are outside the file")
	}
	p.end = p.offset + min(m.TotalCompressedSize, p.size-p.offset)
	return nil
}

func (p *pages) remaining() int64 { return int64(len(p.unread)) + p.end - p.offset }

// fill makes at least n bytes unread, or all that remain.
func (p *pages) fill(n int) error {
	if len(p.unread) >= n || p.offset == p.end {
		return nil
	}
	size := min(int64(max(n, len(p.unread)+p.readBytes)), p.remaining())
	buffer, err := p.resize(p.buffer, int(size))
	if err != nil {
		return err
	}
	fresh := buffer[copy(buffer, p.unread):]
	if err := readFull(p.file, fresh, p.offset); err != nil {
		return err
	}
	p.buffer, p.unread = buffer, buffer
	p.offset += int64(len(fresh))
	return nil
}

// peekHeader returns the header of the next page and its length, without consuming it.
func (p *pages) peekHeader() (*meta.PageHeader, int, error) {
	for want := 64; ; want = 2 * len(p.unread) {
		if err := p.fill(want); err != nil {
			return nil, 0, err
		}
		length, memory, err := measureThrift(p.unread)
		if errors.Is(err, errThriftShort) && p.offset < p.end {
			if int64(len(p.unread)) > p.pageLimit/8 {
				return nil, 0, overLimit("a page header", p.pageLimit/8, "PageBytes")
			}
			continue
		}
		h := new(meta.PageHeader)
		if err == nil && memory > 1<<20 {
			err = errThriftInvalid
		}
		if err == nil {
			err = decodeThrift(p.unread[:length], h)
		}
		if err != nil {
			return nil, 0, corrupt("a page header: %w", err)
		}
		return h, length, nil
	}
}

// header consumes the header of the next page and checks its sizes.
func (p *pages) header() (*meta.PageHeader, error) {
	h, length, err := p.peekHeader()
	if err != nil {
		return nil, err
	}
	p.unread = p.unread[length:]
	if h.CompressedPageSize < 0 || h.UncompressedPageSize < 0 || int64(h.CompressedPageSize) > p.remaining() {
		return nil, corrupt("a page does not fit its column")
	}
	if size := max(h.CompressedPageSize, h.UncompressedPageSize); int64(size) > p.pageLimit {
		return nil, overLimit(fmt.Sprintf("a page of %d bytes", size), p.pageLimit, "PageBytes")
	}
	return h, nil
}

// skip passes n bytes, which must remain, without reading them.
func (p *pages) skip(n int) {
	buffered := min(n, len(p.unread))
	p.unread = p.unread[buffered:]
	p.offset += int64(n - buffered)
}

// content returns the bytes that follow a header. They are valid until the next read.
func (p *pages) content(h *meta.PageHeader) ([]byte, error) {
	stored := int(h.CompressedPageSize)
	if err := p.fill(stored); err != nil {
		return nil, err
	}
	data := p.unread[:stored:stored]
	p.unread = p.unread[stored:]
	if h.CRC != 0 && uint32(h.CRC) != crc32.ChecksumIEEE(data) {
		return nil, corrupt("the checksum of a page is wrong")
	}
	return data, nil
}

// expand decompresses data of the given size into buffer, which it may replace.
func (p *pages) expand(buffer *[]byte, data []byte, size int) ([]byte, error) {
	if p.codec == meta.Uncompressed {
		size = len(data)
	}
	out, err := p.resize(*buffer, size)
	if err != nil {
		return nil, err
	}
	*buffer = out
	return out, decompress(p.codec, out, data)
}

package snapshot

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/klauspost/compress/zstd"

	"github.com/weirstream/weir/internal/storage"
)

// scanAhead is how many stored bytes a Scanner reads at a time.
const scanAhead = 256 << 10

// Scanner streams the sections of one operator in a key group, one chunk at a time. Its memory is
// bounded by two chunks plus the largest item, regardless of the number of items. It verifies the
// checksum of each chunk that it decompresses. It is not safe for concurrent use. Call Close to
// release it.
type Scanner struct {
	ctx  context.Context
	file *FileReader // nil if raw holds all data
	// group, operator and state are for error messages. Only a scanner of a single section has a state.
	group           int
	operator, state string
	// ranges are the unread byte ranges of the file. stored holds bytes that were read but not yet
	// decompressed.
	ranges []byteRange
	stored []byte
	// cursor is nil until the scanner reads from the storage.
	cursor *storage.Cursor
	// maxAhead, if set, replaces scanAhead for a large section, which saves requests.
	maxAhead int
	// raw holds decompressed bytes; those from index at on are not yet consumed.
	raw  []byte
	at   int
	zstd *zstd.Decoder
	// left is the number of unconsumed bytes of the current section.
	left int
	// total is the uncompressed size of the chunks read or skipped so far.
	total uint64
	err   error
}

type byteRange struct{ off, end int64 }

// Scan returns a scanner over only the sections of one operator in key group g. The scanner is
// empty if the operator has no state in g or the file lacks g.
func (f *FileReader) Scan(ctx context.Context, g int, operator string) *Scanner {
	return &Scanner{ctx: ctx, file: f, group: g, operator: operator, ranges: f.partRanges(g, operator)}
}

// partRanges returns the byte ranges of the sections of an operator in key group g.
func (f *FileReader) partRanges(g int, operator string) (ranges []byteRange) {
	at, ok := f.search(g)
	if !ok {
		return nil
	}
	for i, p := range f.groups[at].parts {
		if p.operator == operator {
			ranges = append(ranges, f.groups[at].partRange(i))
		}
	}
	return ranges
}

// partRange returns the byte range in the file of the payload's i-th part.
func (g groupIndex) partRange(i int) byteRange {
	end := g.length - endMarkerSize
	if i+1 < len(g.parts) {
		end = g.parts[i+1].offset
	}
	return byteRange{g.offset + g.parts[i].offset, g.offset + end}
}

// Next skips the rest of the current section and returns the header of the next section, or io.EOF
// after the last section.
func (s *Scanner) Next() (SectionHeader, error) {
	h, _, err := s.NextSized()
	return h, err
}

// NextSized is like Next, but also returns the size of the section's data in bytes.
func (s *Scanner) NextSized() (h SectionHeader, size int, err error) {
	if err := s.skip(); err != nil {
		return h, 0, err
	}
	if s.at == len(s.raw) {
		if err := s.decompressNext(); err != nil {
			return h, 0, err // io.EOF between sections is the normal end
		}
	}
	for {
		p := &parser{src: s.raw[s.at:]}
		h, s.left = p.header()
		if p.err == nil {
			s.at = len(s.raw) - len(p.src)
			return h, s.left, nil
		}
		if err := s.decompressNext(); errors.Is(err, io.EOF) {
			return h, 0, s.fail(fmt.Errorf("section: %w", p.err))
		} else if err != nil {
			return h, 0, err
		}
	}
}

// Item returns the next item of the current section, or io.EOF at the end of the section. size has
// the same meaning as for the function Item. The result is valid until the next call on the
// scanner.
func (s *Scanner) Item(size int) ([]byte, error) {
	if s.err != nil {
		return nil, s.err
	}
	if s.left == 0 {
		return nil, io.EOF
	}
	return s.item(size)
}

// item is Item for an item that must exist.
func (s *Scanner) item(size int) ([]byte, error) {
	n, err := s.itemSize(size)
	if err != nil {
		return nil, err
	}
	return s.take(n)
}

// itemSize consumes the length of the next item, if it has one, and returns the size of the item.
func (s *Scanner) itemSize(size int) (int, error) {
	n := uint64(size)
	if size <= 0 {
		if err := s.need(min(s.left, binary.MaxVarintLen64)); err != nil {
			return 0, err
		}
		length, k := binary.Uvarint(s.raw[s.at:][:min(len(s.raw)-s.at, s.left)])
		if k <= 0 {
			return 0, s.fail(fmt.Errorf("%w: %w: its length is truncated or too large", ErrMalformed, errItem))
		}
		s.at, s.left, n = s.at+k, s.left-k, length
	}
	if n > uint64(s.left) {
		return 0, s.fail(fmt.Errorf("%w: %w: %d bytes long, but the section has only %d more", ErrMalformed, errItem, n, s.left))
	}
	return int(n), nil
}

// take consumes n bytes, which the section must have.
func (s *Scanner) take(n int) ([]byte, error) {
	if err := s.need(n); err != nil {
		return nil, err
	}
	s.at, s.left = s.at+n, s.left-n
	return s.raw[s.at-n : s.at : s.at], nil
}

// fork returns an independent scanner of the rest of the current section, which belongs to the named state.
func (s *Scanner) fork(state string) *Scanner {
	c := *s
	c.state = state
	c.raw = s.raw[s.at:][:min(len(s.raw)-s.at, s.left)]
	c.at = 0
	c.zstd = nil
	c.cursor = nil
	if !s.isDecompressed() { // Either scanner would overwrite raw with its next chunk.
		c.ranges = slices.Clone(s.ranges)
		c.raw = slices.Clone(c.raw)
	}
	return &c
}

// isDecompressed reports whether no chunk remains. The bytes of raw then never change.
func (s *Scanner) isDecompressed() bool { return len(s.stored) == 0 && len(s.ranges) == 0 }

// Left returns the number of unconsumed bytes of the current section.
func (s *Scanner) Left() int { return s.left }

// Close releases the scanner's buffers. Next and Item fail afterwards.
func (s *Scanner) Close() {
	if s.zstd != nil {
		s.zstd.Close()
	}
	s.cursor.Close()
	s.zstd = nil
	s.raw = nil
	s.stored = nil
	s.ranges = nil
	s.at = 0
	s.left = 0
	if s.err == nil {
		s.err = errors.New("snapshot: the scanner is closed")
	}
}

func (s *Scanner) fail(err error) error {
	if s.err == nil {
		if s.state != "" {
			err = fmt.Errorf("state %q: %w", s.state, err)
		}
		s.err = fmt.Errorf("key group %d, operator %s: %w", s.group, s.operator, err)
		if s.file != nil {
			s.err = s.file.wrap(s.err)
		}
	}
	return s.err
}

// skip discards the rest of the current section.
func (s *Scanner) skip() error {
	for s.err == nil && s.left > 0 {
		n := min(s.left, len(s.raw)-s.at)
		s.at, s.left = s.at+n, s.left-n
		if s.left == 0 {
			break
		}
		if dropped, err := s.skipChunk(); err != nil {
			return err
		} else if dropped {
			continue
		}
		if err := s.decompressNext(); errors.Is(err, io.EOF) {
			return s.failShortSection(s.left)
		} else if err != nil {
			return err
		}
	}
	return s.err
}

// skipChunk skips the next chunk without decompressing or verifying it, if the whole chunk belongs
// to the current section. It reports whether it did so.
func (s *Scanner) skipChunk() (bool, error) {
	if s.isDecompressed() {
		return false, nil
	}
	if err := s.read(chunkHeaderSize); err != nil {
		return false, s.fail(err)
	}
	raw, n := int64(binary.LittleEndian.Uint32(s.stored[1:])), chunkHeaderSize+int64(binary.LittleEndian.Uint32(s.stored[5:]))
	if raw > int64(s.left) {
		return false, nil
	}
	if have := int64(len(s.stored)); have < n {
		if len(s.ranges) == 0 || s.ranges[0].end-s.ranges[0].off < n-have {
			return false, nil // decompressNext will report the error
		}
		s.ranges[0].off += n - have
		if s.ranges[0].off == s.ranges[0].end {
			s.ranges = s.ranges[1:]
		}
		n = have
	}
	s.stored = s.stored[n:]
	s.left = s.left - int(raw)
	s.total = s.total + uint64(raw)
	return true, nil
}

// Total returns the uncompressed size in bytes of all chunks read or skipped so far.
func (s *Scanner) Total() uint64 { return s.total }

func (s *Scanner) failShortSection(missing int) error {
	return s.fail(malformed("a section is %d bytes shorter than its header says", missing))
}

// need decompresses chunks until n unconsumed bytes are available.
func (s *Scanner) need(n int) error {
	for len(s.raw)-s.at < n {
		if err := s.decompressNext(); errors.Is(err, io.EOF) {
			return s.failShortSection(n - len(s.raw) + s.at)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// decompressNext appends the next chunk to the unconsumed bytes of raw. It returns io.EOF if no
// chunk remains.
func (s *Scanner) decompressNext() error {
	if s.err != nil {
		return s.err
	}
	if s.isDecompressed() {
		return io.EOF
	}
	if s.at > 0 {
		s.raw = s.raw[:copy(s.raw, s.raw[s.at:])]
		s.at = 0
	}
	c, err := s.chunk()
	if err != nil {
		return s.fail(err)
	}
	if c.compression == Zstd && s.zstd == nil {
		if s.zstd, err = newZstdReader(); err != nil {
			return s.fail(err)
		}
	}
	if need := len(s.raw) + c.rawSize; need > cap(s.raw) {
		s.raw = append(make([]byte, 0, max(need, 2*len(s.raw))), s.raw...)
	}
	if s.raw, err = c.appendTo(s.raw, s.zstd); err != nil {
		return s.fail(err)
	}
	s.total += uint64(c.rawSize)
	return nil
}

// chunk consumes the next stored chunk and verifies its checksum.
func (s *Scanner) chunk() (chunk, error) {
	if err := s.read(chunkHeaderSize); err != nil {
		return chunk{}, err
	}
	n := int64(binary.LittleEndian.Uint32(s.stored[5:]))
	if err := s.read(chunkHeaderSize + n); err != nil {
		return chunk{}, err
	}
	c, rest, err := nextChunk(s.stored)
	s.stored = rest
	return c, err
}

// read makes at least n bytes available in stored. A chunk never spans two ranges.
func (s *Scanner) read(n int64) error {
	have := int64(len(s.stored))
	if have >= n {
		return nil
	}
	var left int64
	if len(s.ranges) > 0 {
		left = s.ranges[0].end - s.ranges[0].off
	}
	if have+left < n {
		return fmt.Errorf("%w or corrupt: invalid length %d: %d bytes remain", ErrTruncated, n, have+left)
	}
	r := &s.ranges[0]
	b, err := s.fetch(*r, min(max(n-have, scanAhead, int64(min(s.left/8, s.maxAhead))), left))
	if err != nil {
		return err
	}
	// The read stops at the end of the range, because the bytes after it belong to no chunk of this
	// scan.
	r.off += int64(len(b))
	if r.off == r.end {
		s.ranges = s.ranges[1:]
	}
	if have == 0 {
		s.stored = b
		return nil
	}
	s.stored = append(append(make([]byte, 0, int64(len(b))+have), s.stored...), b...)
	return nil
}

// fetch returns the first n bytes of r, or all of r if that is in memory. It reads ahead to about the end of the
// current section, because another scanner may read the next section.
func (s *Scanner) fetch(r byteRange, n int64) ([]byte, error) {
	f := s.file
	if f.holds(r.off, r.end-r.off) {
		return f.read(s.ctx, r.off, r.end-r.off)
	}
	if s.cursor == nil {
		s.cursor = storage.NewCursor(s.ctx, f.blobs, f.want.storedAt(f.name))
	}
	off, ahead := f.want.Offset+r.off, r.end-r.off
	if int64(s.left) < ahead-scanAhead {
		ahead = int64(s.left) / storage.ChunkBytes * storage.ChunkBytes
	}
	b, err := s.cursor.Read(off, n, off+ahead)
	return b, markTruncated(err)
}

// CheckGroup verifies the header and the end marker of key group g. It returns the total
// uncompressed size that the end marker records, and the operators that have sections in g.
func (f *FileReader) CheckGroup(ctx context.Context, g int) (total uint64, operators []string, err error) {
	index, err := f.find(g)
	if err != nil {
		return 0, nil, err
	}
	for _, p := range index.parts {
		operators = append(operators, p.operator)
	}
	if len(index.parts) == 0 && index.length != groupHeaderSize+endMarkerSize {
		return 0, nil, f.wrap(malformed("key group %d has data but lists no operator", g))
	}
	head, err := f.read(ctx, index.offset, groupHeaderSize)
	if err != nil {
		return 0, nil, f.wrap(err)
	}
	group, err := checkGroupHeader(head)
	if err == nil && group != g {
		err = malformed("the payload belongs to key group %d", group)
	}
	if err != nil {
		return 0, operators, f.wrap(fmt.Errorf("key group %d: %w", g, err))
	}
	end, err := f.read(ctx, index.offset+index.length-endMarkerSize, endMarkerSize)
	if err != nil {
		return 0, operators, f.wrap(err)
	}
	if total, err = checkEndMarker(end, int(index.length-endMarkerSize)); err != nil {
		return 0, operators, f.wrap(fmt.Errorf("key group %d: %w", g, err))
	}
	return total, operators, nil
}

// BufferedBytes returns the capacity of the scanner's buffers in bytes.
func (s *Scanner) BufferedBytes() int { return cap(s.raw) + cap(s.stored) }

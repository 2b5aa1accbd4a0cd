package file

import (
	"errors"
	"fmt"
	"io"
)

const (
	// blockBytes is the size of one read.
	blockBytes = 128 << 10
	// defaultMaxLine is the default maximum length of a line, in bytes.
	defaultMaxLine = 16 << 20
)

// blocks reads a part as blocks of whole lines.
type blocks struct {
	*text
	file  io.ReadCloser
	buf   []byte
	limit int // maximum length of a line, in bytes

	to     int64 // lines that begin at or after this offset belong to another part
	line   int   // index in buf of the first unconsumed line
	filled int   // number of valid bytes in buf
	at     int64 // the offset of buf[line]
	atEOF  bool

	// number is the number of the line at buf[counted], or 0 if the lines before it have not been read.
	number  int64
	counted int
}

// openBlocks opens a part at its first unread line. A line belongs to the part in which it begins.
func openBlocks(p *Part, size, limit int) (*blocks, error) {
	t, err := openText(p, false)
	if err != nil {
		return nil, err
	}
	b := &blocks{text: t, buf: make([]byte, size), limit: limit}
	if err := b.enterPart(t.mark); err != nil {
		return nil, errors.Join(err, b.close())
	}
	return b, nil
}

// enterPart moves to the part's position, or to its first line. first is the offset of the file's
// first record.
func (b *blocks) enterPart(first int64) error {
	p, unit := b.part, int64(b.unit())
	b.to = p.To
	if p.From == 0 && p.To > 0 && first == b.mark {
		b.to = max(b.to, first+1) // The first line includes the byte order mark.
	}
	from := p.Next
	switch {
	case from == Begin && p.From > 0 && p.From <= b.mark && first == b.mark:
		from = first + 1
	case from == Begin && p.From <= first:
		return b.moveTo(first)
	case from == Begin:
		from = p.From
	case from <= first:
		return b.moveTo(first)
	case unit == 1:
		return b.moveTo(from)
	}
	// A line begins at from if the code unit before it ends one. Stored positions in UTF-16
	// take this path too, because earlier versions cut lines inside of code units.
	if err := b.moveTo((from - 1) / unit * unit); err != nil {
		return err
	}
	return b.skipLine()
}

// moveTo continues at an offset of the content.
func (b *blocks) moveTo(offset int64) (err error) {
	if ahead := offset - b.at; b.file != nil && ahead >= 0 && ahead <= int64(b.filled-b.line) {
		b.take(int(ahead))
		return nil
	}
	if err := b.close(); err != nil {
		return err
	}
	b.at = offset
	b.line = 0
	b.filled = 0
	b.atEOF = false
	b.counted = 0
	b.number = 0
	if offset <= b.mark {
		b.number = 1
	}
	b.file, err = b.seek(offset)
	return err
}

// skipLine moves past the next line end.
func (b *blocks) skipLine() error {
	for {
		if i := b.index(b.buf[b.line:b.filled], b.eol); i >= 0 {
			b.take(i + b.unit())
			return nil
		}
		if b.atEOF {
			b.take(b.filled - b.line)
			return nil
		}
		b.take(b.floor(b.filled - b.line))
		if b.at >= b.to { // no line begins in this part
			return nil
		}
		if err := b.fill(); err != nil {
			return err
		}
	}
}

// fill reads more, making room for it first.
func (b *blocks) fill() error {
	if b.line > 0 {
		b.countLines(b.line)
		b.filled = copy(b.buf, b.buf[b.line:b.filled])
		b.line = 0
		b.counted = 0
	}
	if b.filled == len(b.buf) {
		larger := make([]byte, 2*len(b.buf))
		copy(larger, b.buf)
		b.buf = larger
	}
	for range 100 {
		n, err := b.file.Read(b.buf[b.filled:])
		b.filled += n
		if errors.Is(err, io.EOF) {
			b.atEOF = true
			return nil
		}
		if err != nil {
			return fmt.Errorf("at offset %d: %w", b.at+int64(b.filled), err)
		}
		if n > 0 {
			return nil
		}
	}
	return io.ErrNoProgress
}

// next returns a block of whole lines and its offset, or io.EOF after the part's last line. Each
// line includes its line end, except possibly the last line of the file. The next call overwrites
// the block.
func (b *blocks) next() (block []byte, at int64, err error) {
	searched := 0
	for b.at < b.to {
		at, have := b.at, b.filled-b.line
		if end := b.lastEnd(b.buf[b.line+searched : b.filled]); end > 0 {
			return b.take(searched + end), at, nil
		}
		searched = b.floor(have)
		switch {
		case have-b.unit() > b.limit:
			return nil, 0, b.tooLong(b.at)
		case b.atEOF && have > 0:
			return b.take(have), at, nil
		case b.atEOF:
			return nil, 0, io.EOF
		}
		if err := b.fill(); err != nil {
			return nil, 0, err
		}
	}
	return nil, 0, io.EOF
}

// errTooLong is peekLine's error for a line that ends beyond the limit.
var errTooLong = errors.New("too long")

// peekLine returns, without consuming it, the line that begins offset bytes after the current
// position, and the offset of the following line; io.EOF if there is none. The line has no
// end, and is valid until the next call.
func (b *blocks) peekLine(offset int) (line []byte, next int, err error) {
	for searched := offset; ; {
		have := b.buf[b.line:b.filled]
		end := len(have)
		i := b.index(have[searched:], b.eol)
		next = end
		if i >= 0 {
			end = searched + i
			next = end + b.unit()
		}
		switch {
		case end-b.unit() > b.limit:
			return nil, 0, errTooLong
		case i >= 0, b.atEOF && end > offset:
			return b.trimCR(have[offset:end]), next, nil
		case b.atEOF:
			return nil, 0, io.EOF
		}
		searched = b.floor(end)
		if err := b.fill(); err != nil {
			return nil, 0, err
		}
	}
}

// take consumes n bytes of the buffer.
func (b *blocks) take(n int) []byte {
	block := b.buf[b.line : b.line+n]
	b.line += n
	b.at += int64(n)
	return block
}

func (b *blocks) tooLong(offset int64) error {
	return fmt.Errorf("the line at %s is longer than %d bytes; check that the file consists of lines, or raise the limit with file.MaxLine", b.locate(offset), b.limit)
}

func (b *blocks) close() error {
	file := b.file
	b.file = nil
	if file == nil {
		return nil
	}
	return file.Close()
}

package file

import (
	"bytes"
	"errors"
	"io"
	"slices"
)

const (
	// headBytes is the size of the first read, from which the compression and encoding are
	// detected.
	headBytes = 4 << 10
	// decompressedEpoch marks positions that count decompressed bytes in a split that was
	// made for an uncompressed file.
	decompressedEpoch = 1
)

// text is the content of a file of lines. Its compression, encoding and line end are derived from
// the beginning of the file alone, so that all its ranges and all restarts agree.
type text struct {
	converter
	// part is a copy of the Part, with its compression, range and position adapted to the content.
	part *Part
	// mark is the size of the byte order mark.
	mark int64
	// eol ends a line: the charset's lf, or its cr if crOnly.
	eol    []byte
	crOnly bool
	// epoch is the Epoch of the batches.
	epoch int64

	content io.ReadCloser // nil after seek
	head    []byte        // the bytes read from content so far
	ended   bool          // head is all of content
}

// openText examines the beginning of a part's file. With quotes, an LF between double quotes
// is not a line end. The caller must call seek.
func openText(p *Part, quotes bool) (*text, error) {
	own := *p
	t := &text{part: &own}
	err := t.openContent()
	if err == nil {
		var mark int
		t.charset, mark, err = charsetOf(t.head, p.charset)
		t.mark = int64(mark)
	}
	if err == nil {
		err = t.findLineEnd(quotes)
	}
	if err != nil && t.content != nil {
		err = errors.Join(err, t.content.Close())
	}
	return t, err
}

// openContent opens the file with the compression that it really has.
func (t *text) openContent() error {
	p := t.part
	named := p.compression
	if p.detect && named != unknown {
		p.compression = Uncompressed
	}
	if err := t.reopen(); err != nil {
		return err
	}
	if p.detect {
		p.compression = compressionOf(t.head)
		if p.compression == Uncompressed {
			p.compression = named
		}
		if p.Compressed() {
			if err := t.reopen(); err != nil {
				return err
			}
		}
	}
	if p.Compressed() && p.To != Whole {
		t.uncut()
	}
	if p.detect || p.Compressed() {
		return requireText(t.head)
	}
	return nil
}

// uncut adapts a range of a file that has turned out to be compressed: the first range reads
// all of the content, and the others nothing.
func (t *text) uncut() {
	p := t.part
	if p.Next > 0 && p.Block != decompressedEpoch {
		// The position counts compressed bytes, which an earlier version took for text.
		p.Warn("file source: the stored position is from a run that read this compressed file as text; the file's first range, unless it was finished, reads the whole file again")
		p.Next = Begin
	}
	t.epoch = decompressedEpoch
	if p.From > 0 {
		p.From, p.To, p.Next = 0, 0, Begin
	} else {
		p.To = Whole
	}
}

func (t *text) reopen() error {
	if old := t.content; old != nil {
		t.content = nil
		if err := old.Close(); err != nil {
			return err
		}
	}
	file, err := t.part.Open(0)
	if err != nil {
		return err
	}
	t.content = file
	t.head = t.head[:0]
	t.ended = false
	return t.extendHead(int(min(headBytes, t.part.Size+magicBytes)))
}

// extendHead reads until head has size bytes or the file ends.
func (t *text) extendHead(size int) error {
	t.head = slices.Grow(t.head, size-len(t.head))
	for idle := 0; len(t.head) < size && !t.ended; {
		n, err := t.content.Read(t.head[len(t.head):size])
		t.head = t.head[:len(t.head)+n]
		t.ended = errors.Is(err, io.EOF)
		if err != nil && !t.ended {
			return err
		}
		idle++
		if n > 0 {
			idle = 0
		} else if idle > 100 {
			return io.ErrNoProgress
		}
	}
	return nil
}

// findLineEnd decides between LF and CR. CR alone ends lines only where LF does not: in other
// files it is data, as in the progress bars of a log.
func (t *text) findLineEnd(quotes bool) error {
	lf := t.index(t.head, t.lf)
	for lf < 0 && !t.ended && len(t.head) < defaultMaxLine {
		if err := t.extendHead(min(8*len(t.head), defaultMaxLine)); err != nil {
			return err
		}
		lf = t.index(t.head, t.lf)
	}
	switch {
	case quotes:
		first := t.head
		if lf >= 0 {
			first = first[:lf]
		}
		if t.index(first, t.cr) >= 0 {
			first, _ = t.decode(first) // Invalid text is reported with its record.
			bare, open := unquotedCR(first)
			t.crOnly = bare && (lf < 0 || open)
		}
	case lf < 0:
		t.crOnly = t.index(t.head, t.cr) >= 0
	}
	t.eol = t.lf
	if t.crOnly {
		t.eol = t.cr
	}
	return nil
}

// unquotedCR reports whether b has a CR outside of double quotes, and whether it ends inside.
func unquotedCR(b []byte) (found, open bool) {
	for _, c := range b {
		open = open != (c == '"')
		found = found || c == '\r' && !open
	}
	return found, open
}

// seek returns the content from an offset on. The caller owns it.
func (t *text) seek(offset int64) (io.ReadCloser, error) {
	file, head := t.content, t.head
	t.content, t.head = nil, nil
	if file != nil && offset <= int64(len(head)) {
		return struct {
			io.Reader
			io.Closer
		}{io.MultiReader(bytes.NewReader(head[offset:]), file), file}, nil
	}
	if file != nil {
		if err := file.Close(); err != nil {
			return nil, err
		}
	}
	return t.part.Open(offset)
}

// index returns the offset of the first code unit of b that equals unit, which is lf or cr, or -1.
func (t *text) index(b, unit []byte) int {
	if len(unit) == 1 {
		return bytes.IndexByte(b, unit[0])
	}
	// The other bytes of a line end are zero, and a search for one byte is several times as fast as one for more.
	nonzero := max(unit[0], unit[len(unit)-1])
	for from := 0; ; from++ {
		i := bytes.IndexByte(b[from:], nonzero)
		if i < 0 {
			return -1
		}
		from += i
		if start := t.floor(from); bytes.HasPrefix(b[start:], unit) {
			return start
		}
	}
}

// lastEnd returns the offset after the last line end in b, or 0.
func (t *text) lastEnd(b []byte) int {
	if len(t.eol) == 1 {
		return bytes.LastIndexByte(b, t.eol[0]) + 1
	}
	for end := t.floor(len(b)); end > 0; end -= t.unit() {
		if bytes.HasSuffix(b[:end], t.eol) {
			return end
		}
	}
	return 0
}

// floor rounds a number of bytes down to whole code units.
func (t *text) floor(n int) int { return n &^ (t.unit() - 1) }

// cutLine returns the first line of b without its end, and its size with the end.
func (t *text) cutLine(b []byte) (line []byte, size int) {
	i := t.index(b, t.eol)
	if i < 0 {
		return b, len(b)
	}
	return t.trimCR(b[:i]), i + len(t.eol)
}

func (t *text) trimCR(line []byte) []byte {
	n := len(line) - len(t.cr)
	if n >= 0 && line[n] == t.cr[0] && bytes.Equal(line[n:], t.cr) {
		return line[:n]
	}
	return line
}

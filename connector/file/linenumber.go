package file

import (
	"bytes"
	"fmt"

	"github.com/weirstream/weir/internal/base/printable"
)

// recordStart is where a record begins. line is 0 if it is unknown.
type recordStart struct{ position, line int64 }

func (l recordStart) String() string {
	if l.line == 0 {
		return fmt.Sprintf("position %d", l.position)
	}
	return fmt.Sprintf("position %d (line %d)", l.position, l.line)
}

// locate returns the start of the record at an offset that is not after the current position. The line is known only if the offset
// is still in the buffer, and is not before that of an earlier call.
func (b *blocks) locate(offset int64) recordStart {
	index := int64(b.line) - (b.at - offset)
	if index < int64(b.counted) {
		return recordStart{position: offset}
	}
	b.countLines(int(index))
	return recordStart{offset, b.number}
}

// countLines advances counted to an index of the buffer. Only errors and reads call it, so a record costs nothing.
func (b *blocks) countLines(index int) {
	if b.number > 0 {
		b.number += int64(b.countEnds(b.buf[b.counted:index]))
	}
	b.counted = index
}

// countEnds returns the number of line ends in b.
func (t *text) countEnds(b []byte) (n int) {
	if len(t.eol) == 1 {
		return bytes.Count(b, t.eol)
	}
	for i := t.index(b, t.eol); i >= 0; i = t.index(b, t.eol) {
		b = b[i+len(t.eol):]
		n++
	}
	return n
}

// undecodable is [Part.Undecodable] for the record that begins at an offset.
func (b *blocks) undecodable(offset int64, raw []byte, err error) error {
	return b.part.undecodable(b.locate(offset), raw, printable.Cause(err))
}

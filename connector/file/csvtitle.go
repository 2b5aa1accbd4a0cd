package file

import (
	"errors"
	"strings"

	"github.com/weirstream/weir/connector/internal/badrecord"
)

var errAboveHeader = errors.New("the line is above the header, but it could be a record; " +
	"move the header to the top, or remove the line if it is a title")

// title is a copy of the lines above the header of a CSV file, in the file's encoding.
type title struct {
	begin recordStart
	lines []byte
}

// misplacedRecord is a line of a title that could be a record.
type misplacedRecord struct {
	at  recordStart
	raw []byte
}

// takeTitle consumes n bytes that precede the header.
func (s *csvScanner) takeTitle(n int) {
	if len(s.title.lines) == 0 {
		s.title.begin = s.locate(s.at)
	}
	s.title.lines = append(s.title.lines, s.take(n)...)
}

// beginsFile reports whether this reader is the one that is responsible for the lines above the header.
func (s *csvScanner) beginsFile() bool {
	p := s.part
	return p.From == 0 && p.To > 0 && p.Next == Begin
}

// recordsInTitle returns the lines of the title that have a value in each named column, and that set accepts.
func (s *csvScanner) recordsInTitle(names []string, set func(fields []string, quoted []int, count int) error) (found []misplacedRecord) {
	t := s.title
	copied := &blocks{text: s.text, buf: t.lines, filled: len(t.lines), atEOF: true, limit: s.limit, at: t.begin.position, number: t.begin.line}
	above := csvScanner{blocks: copied, config: s.config, comma: s.comma, spaced: s.spaced, doubleCR: s.doubleCR}
	decode := func() (err error) {
		defer badrecord.Recover(&err)
		return set(above.fields, above.quoted, above.count)
	}
	for {
		if above.scanTentatively(0) == nil && above.fillsColumns(names) && decode() == nil {
			at := above.locate(above.at)
			found = append(found, misplacedRecord{at, above.take(above.end)})
			continue
		}
		// A stray quote in a title must not hide the following lines, so this skips only one.
		_, next, err := above.peekLine(0)
		if err != nil {
			return found
		}
		above.take(next)
	}
}

// fillsColumns reports whether the record has these columns, and a value in each that has a name.
func (s *csvScanner) fillsColumns(names []string) bool {
	if s.count != len(names) {
		return false
	}
	for i, name := range names {
		if strings.TrimSpace(name) != "" && strings.TrimSpace(s.fields[i]) == "" {
			return false
		}
	}
	return true
}

// reportMisplaced reports records as undecodable, so that a job can skip a title that looks like one.
func (s *csvScanner) reportMisplaced(records []misplacedRecord) error {
	for _, r := range records {
		if err := s.part.undecodable(r.at, r.raw, errAboveHeader); err != nil {
			return err
		}
	}
	return nil
}

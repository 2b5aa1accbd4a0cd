package file

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"
)

// csvScanner splits records into fields by the rules of encoding/csv. That package cannot
// limit the number of fields, return to a line after an open quote, or report positions in
// a file that is converted from another encoding.
type csvScanner struct {
	*blocks
	config *csvConfig
	comma  []byte
	// spaced drops the spaces that follow a separator.
	spaced bool
	// doubleCR drops a second CR from the end of each line.
	doubleCR bool
	// singleLine makes a quote that is open at the end of a line an error.
	singleLine bool

	// title holds the lines above the header.
	title title

	// The result of scan. Offsets count from the current position.
	fields    []string // the first of count
	quoted    []int    // the indexes of the fields that were in quotes
	count     int      // 0 for an empty line or a comment
	lines     int
	fieldEnd  int   // the offset after the line on which the last field began
	fieldLine int   // the number of that line in the record
	end       int   // the offset after the last line
	lastSize  int   // of the last line
	invalid   error // the record is not valid in the file's encoding

	values []byte // the fields, unquoted
	ends   []int  // of the fields in values
}

var (
	errOpenQuote = fmt.Errorf("a quote is not closed, or is followed by text (%w); file.LazyQuotes accepts quotes inside of fields", csv.ErrQuote)
	errBareQuote = fmt.Errorf("%w; file.LazyQuotes accepts it", csv.ErrBareQuote)
	errMixedEnds = errors.New("the file mixes CR and LF as line ends; convert it to one of them")
)

// isSyntax reports whether an error of scan concerns only the quotes of one record.
func isSyntax(err error) bool {
	return errors.Is(err, errOpenQuote) || errors.Is(err, errBareQuote)
}

// scan reads the record at an offset from the current position without consuming it. It
// keeps the first keep fields and only counts the others.
func (s *csvScanner) scan(offset, keep int) error {
	s.count = 0
	s.lines = 0
	s.end = offset
	s.invalid = nil
	s.fields = s.fields[:0]
	s.values = s.values[:0]
	s.ends = s.ends[:0]
	s.quoted = s.quoted[:0]
	line, err := s.nextLine()
	if err != nil || len(line) == 0 || s.isComment(line) {
		return err
	}
	if len(s.comma) == 1 && !s.crOnly && !s.spaced && bytes.IndexByte(line, '"') < 0 {
		s.splitPlain(string(line), keep)
		return nil
	}
	for more := true; more; {
		s.fieldEnd, s.fieldLine = s.end, s.lines
		if len(line) > 0 && line[0] == '"' {
			if s.count < keep {
				s.quoted = append(s.quoted, s.count)
			}
			line, more, err = s.quotedField(line[1:])
		} else {
			line, more, err = s.plainField(line)
		}
		if err != nil {
			return err
		}
		if s.spaced {
			line = bytes.TrimLeft(line, " ")
		}
		s.count++
		if s.count <= keep {
			s.ends = append(s.ends, len(s.values))
		}
	}
	all, from := string(s.values), 0
	for _, to := range s.ends {
		s.fields, from = append(s.fields, all[from:to]), to
	}
	return nil
}

func (s *csvScanner) isComment(line []byte) bool {
	if s.config.comment == 0 {
		return false
	}
	first, _ := utf8.DecodeRune(line)
	return first == s.config.comment
}

// nextLine returns the record's next line in UTF-8.
func (s *csvScanner) nextLine() ([]byte, error) {
	line, next, err := s.peekLine(s.end)
	if err != nil {
		if errors.Is(err, errTooLong) {
			err = fmt.Errorf("the record is longer than %d bytes; file.MaxRecord raises the limit, if no quote is left open", s.limit)
		}
		return nil, err
	}
	s.lines = s.lines + 1
	s.lastSize = next - s.end
	s.end = next
	if s.encoding != nil {
		if line, err = s.decode(line); err != nil {
			s.invalid = err
		}
	}
	if s.doubleCR {
		line = bytes.TrimSuffix(line, []byte("\r"))
	}
	return line, nil
}

// splitPlain splits a line that has no quotes.
func (s *csvScanner) splitPlain(line string, keep int) {
	for len(s.fields) < keep {
		i := strings.IndexByte(line, s.comma[0])
		if i < 0 {
			s.fields = append(s.fields, line)
			s.count = len(s.fields)
			return
		}
		s.fields, line = append(s.fields, line[:i]), line[i+1:]
	}
	s.count = keep + 1 + strings.Count(line, string(s.comma))
}

// plainField reads an unquoted field, and reports whether another field follows.
func (s *csvScanner) plainField(line []byte) (rest []byte, more bool, err error) {
	field, rest, more := bytes.Cut(line, s.comma)
	if !s.config.lazyQuotes && bytes.IndexByte(field, '"') >= 0 {
		return nil, false, errBareQuote
	}
	if s.crOnly && bytes.IndexByte(field, '\n') >= 0 {
		return nil, false, errMixedEnds
	}
	s.values = append(s.values, field...)
	return rest, more, nil
}

// quotedField is plainField for a field whose opening quote has been read.
func (s *csvScanner) quotedField(line []byte) (rest []byte, more bool, err error) {
	for first := s.lines; ; {
		i := bytes.IndexByte(line, '"')
		if i < 0 && s.singleLine {
			return nil, false, errOpenQuote
		}
		if i < 0 {
			s.values = append(s.values, line...)
			if line, err = s.nextLine(); err != nil {
				return nil, false, s.unclosed(err)
			}
			s.values = append(s.values, '\n')
			continue
		}
		s.values, line = append(s.values, line[:i]...), line[i+1:]
		switch {
		case len(line) == 0:
			return nil, false, nil
		case line[0] == '"':
			line = line[1:]
		case bytes.HasPrefix(line, s.comma):
			return line[len(s.comma):], true, nil
		case !s.config.lazyQuotes:
			return nil, false, errOpenQuote
		case s.lines > first:
			s.part.Warn("file source: a CSV field has several lines and a stray quote; if a quote was left open, file.LazyQuotes has joined other rows into the field")
		}
		s.values = append(s.values, '"')
	}
}

// unclosed returns the error for a quoted field whose next line could not be read.
func (s *csvScanner) unclosed(err error) error {
	switch {
	case !errors.Is(err, io.EOF):
		return err
	case !s.config.lazyQuotes:
		return errOpenQuote
	case s.lines > 1:
		return fmt.Errorf("a quote is not closed and takes the remaining %d lines of the file; close it, or remove file.LazyQuotes", s.lines-1)
	}
	if bytes.HasSuffix(s.buf[s.line:s.line+s.end], s.eol) {
		s.values = append(s.values, '\n') // as encoding/csv does
	}
	return nil
}

// isEmptyRow reports whether all fields of the record are blank.
func (s *csvScanner) isEmptyRow() bool {
	for _, f := range s.fields {
		if f != "" && (f[0] > ' ' || strings.TrimSpace(f) != "") {
			return false
		}
	}
	return s.count == len(s.fields)
}

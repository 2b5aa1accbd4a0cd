package file

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/connector/internal/columns"
	"github.com/weirstream/weir/internal/base/printable"
)

const (
	// maxTitleLines is how many lines, other than empty ones and comments, may precede the
	// header. In a file without a header, as many lines decide the separator.
	maxTitleLines = 30
	// maxTitleBytes limits the size of these lines.
	maxTitleBytes = 64 << 10
)

// header describes the columns of a CSV file.
type header struct {
	comma []byte
	// spaced is set if a space follows each separator of the header.
	spaced bool
	names  []string // nil without a header
	count  int
	// found has the column of each field, of which matched are not columns.Missing.
	found   []int
	matched int
	// end is the offset of the first record from the scanner's position.
	end int
	// err is the reason why the line is not the header.
	err error
}

// readHeader finds the separator and the columns, and consumes all that precedes the records.
func (s *csvScanner) readHeader(fields []column) (header, error) {
	separators, err := s.separators()
	if err != nil {
		return header{}, fmt.Errorf("header: %w", err)
	}
	if s.config.headerless {
		return s.withoutHeader(separators, fields), nil
	}
	var best header
	for titles, from := 0, s.at; ; {
		if titles > maxTitleLines || titles > 0 && s.at-from >= maxTitleBytes {
			if best.matched > 0 { // That line is more likely the header, with a misspelled name.
				break
			}
			return best, fmt.Errorf("%w; if the header is further down, remove the lines above it, "+
				"because a title may have at most %d lines and %d KiB", best.err, maxTitleLines, maxTitleBytes>>10)
		}
		line, err := s.peekLineAt(0)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return header{}, fmt.Errorf("header: at %s: %w", s.locate(s.at), err)
		}
		size := s.end
		if len(line) > 0 && !s.isComment(line) {
			h := s.bestHeader(fields, plausible(separators, line))
			if h.err == nil {
				h = s.acceptHeader(fields, separators, h)
				return h, h.err
			}
			titles++
			if titles == 1 || h.matched > best.matched {
				best = h
			}
			if errors.Is(h.err, errMixedEnds) || h.matched == len(fields) || h.count > s.config.maxColumns {
				return h, h.err
			}
		}
		if titles == 0 { // The comments at the top of a file have no limit, so they are not kept.
			s.take(size)
		} else {
			s.takeTitle(size)
		}
	}
	best.comma = separators[0] // for a file without records
	return best, best.err
}

// acceptHeader consumes all up to the end of the header. A title can contain the names of the
// required fields, so h may be one. It is taken for a title only if the next line matches more
// fields and has more names. Any other early row that could be the header causes a warning.
func (s *csvScanner) acceptHeader(fields []column, separators [][]byte, h header) header {
	begin := 0 // of the header
	filled := len(slices.DeleteFunc(slices.Clone(h.names), func(name string) bool { return name == "" }))
	for rows, lines, offset := 0, 0, h.end; lines < maxTitleLines && offset < maxTitleBytes; lines++ {
		later := s.rivalHeader(fields, separators, offset)
		wider := rows == 0 && later.count > filled
		if wider && later.complete && later.named > h.matched {
			h, begin = later.header, offset
			break
		}
		if later.named >= h.matched || wider && later.named > 0 {
			s.part.Warn("file source reads a row of a CSV file as a record although it looks like the header; if it is, remove the lines above it")
			break
		}
		s.comma, s.spaced = h.comma, h.spaced
		if s.scan(offset, h.count) != nil {
			break // The error recurs when the record is read.
		}
		offset = s.end
		if !s.isEmptyRow() {
			rows++
		}
	}
	s.takeTitle(begin)
	s.take(h.end - begin)
	return h
}

// rival is a row below the header, read as if it were the header.
type rival struct {
	header
	// named is the number of fields that have a column, even if the match is ambiguous.
	named int
	// complete is true if all required fields are among them.
	complete bool
}

// rivalHeader reads the line at an offset with the separator that names most fields. It
// returns the zero rival if the line names no field.
func (s *csvScanner) rivalHeader(fields []column, separators [][]byte, offset int) (best rival) {
	line, err := s.peekLineAt(offset)
	if err != nil {
		return best // The error recurs when the record is read.
	}
	for _, comma := range plausible(separators, line) {
		s.comma, s.spaced = comma, s.isSpaced(fields, comma, offset)
		if s.scanTentatively(offset) != nil || s.count > s.config.maxColumns {
			continue
		}
		r := rival{header: header{comma: s.comma, spaced: s.spaced, names: slices.Clone(s.fields), count: s.count, end: s.end}, complete: true}
		r.err = r.match(fields)
		for i, f := range fields {
			if r.hasColumn(i, f) {
				r.named++
			} else if !f.optional {
				r.complete = false
			}
		}
		if r.named > best.named {
			best = r
		}
	}
	return best
}

// hasColumn reports whether the field with index i has at least one column, after match.
func (h *header) hasColumn(i int, f column) bool {
	if h.found != nil {
		return h.found[i] != columns.Missing
	}
	found, err := columns.Match([]columns.Field{f.Field}, h.names, "csv")
	return err != nil || found[0] != columns.Missing
}

// scanTentatively is scan for a separator that may be wrong. With a wrong separator, a lazy
// quote would never be closed, so stray quotes are accepted only in a record of one line.
func (s *csvScanner) scanTentatively(offset int) error {
	config, strict := s.config, *s.config
	strict.lazyQuotes, s.config = false, &strict
	err := s.scan(offset, config.maxColumns)
	s.config = config
	if !config.lazyQuotes || !isSyntax(err) {
		return err
	}
	s.singleLine = true
	defer func() { s.singleLine = false }()
	return s.scan(offset, config.maxColumns)
}

// peekLineAt returns the line at an offset from the current position, in UTF-8.
func (s *csvScanner) peekLineAt(offset int) ([]byte, error) {
	s.end = offset
	return s.nextLine()
}

// separators returns the possible separators, the preferred one first. It consumes the line
// "sep=;", by which Excel is told the separator.
func (s *csvScanner) separators() ([][]byte, error) {
	line, err := s.peekLineAt(0)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	// A program that writes CR LF to a file in text mode on Windows produces CR CR LF.
	line, s.doubleCR = bytes.CutSuffix(line, []byte("\r"))
	candidates := []rune{',', ';', '\t', '|'}
	if s.config.numbers.decimalComma {
		candidates = []rune{';', '\t', '|', ','}
	}
	candidates = slices.DeleteFunc(candidates, func(r rune) bool { return r == s.config.comment })
	if rest, ok := bytes.CutPrefix(bytes.Trim(line, `"`), []byte("sep=")); ok {
		r, size := utf8.DecodeRune(rest)
		if canSeparate(r) && (r < '0' || strings.ContainsRune(":;^|~", r)) && len(bytes.Trim(rest[size:], string(r))) == 0 {
			candidates = []rune{r}
			s.take(s.end)
		}
	}
	if s.config.comma != 0 {
		candidates = []rune{s.config.comma}
	}
	separators := make([][]byte, len(candidates))
	for i, r := range candidates {
		separators[i] = utf8.AppendRune(nil, r)
	}
	return separators, nil
}

// withoutHeader describes a file without a header. Its columns are the fields that are not
// implicit, unless the first records fit only the columns that filesink.CSV writes.
func (s *csvScanner) withoutHeader(separators [][]byte, fields []column) header {
	found, n := positions(fields, func(c column) bool { return !c.implicit })
	written, m := positions(fields, func(c column) bool { return !c.unwritten })
	fitting := func(count int) (most int) {
		for _, s.comma = range separators {
			records, _ := s.countFitting(count)
			most = max(most, records)
		}
		return most
	}
	// With a wrong separator every record fits one column, so only the values can decide against that count.
	if m != n && m > 0 && fitting(m) > 0 && (n == 0 || fitting(n) == 0 || n == 1 && s.fillsImplicit(separators, fields, written, m)) {
		found, n = written, m
	}
	h := s.positional(separators, n)
	h.found = found
	return h
}

// fillsImplicit reports whether a separator splits one of the first records into n values that are valid
// for the implicit fields at these positions.
func (s *csvScanner) fillsImplicit(separators [][]byte, fields []column, at []int, n int) bool {
	parser := newCellParser(s.config, func(string) {})
	valid := func() bool {
		for i, f := range fields {
			if !f.implicit || at[i] == columns.Missing {
				continue
			}
			if set, err := parser.setterOf(reflect.New(f.typ).Elem()); err != nil || trySet(set, s.fields[at[i]]) != nil {
				return false
			}
		}
		return true
	}
	for _, s.comma = range separators {
		for offset, records := 0, 0; records < maxTitleLines && offset < maxTitleBytes && s.scan(offset, n) == nil; offset, records = s.end, records+1 {
			if s.count == n && valid() {
				return true
			}
		}
	}
	return false
}

// positions numbers the n fields that are present.
func positions(fields []column, present func(column) bool) (found []int, n int) {
	found = slices.Repeat([]int{columns.Missing}, len(fields))
	for i, f := range fields {
		if present(f) {
			found[i], n = n, n+1
		}
	}
	return found, n
}

// positional finds the separator of a file without a header. It is the first that gives all
// of the first records n fields, or else the one that does so for most of them.
func (s *csvScanner) positional(separators [][]byte, n int) header {
	h := header{comma: separators[0], count: n}
	if n == 1 && len(separators) > 1 && !s.config.numbers.decimalComma {
		return h
	}
	most, decided, ambiguous := 0, false, false
	for _, s.comma = range separators {
		fitting, records := s.countFitting(n)
		all := fitting > 0 && fitting == records
		better := !decided && (all || fitting > most)
		ambiguous = ambiguous || most > 0 && (all || better)
		if better {
			h.comma, most, decided = s.comma, fitting, all
		}
	}
	if ambiguous {
		s.part.Warn(fmt.Sprintf("file source splits a CSV file without a header at %q, although another separator fits too; set file.Comma", h.comma))
	}
	return h
}

// countFitting returns how many of the first records have n fields.
func (s *csvScanner) countFitting(n int) (fitting, records int) {
	for offset := 0; records < maxTitleLines && offset < maxTitleBytes; {
		err := s.scan(offset, 0)
		if err != nil && !isSyntax(err) {
			break // The error recurs when the record is read.
		}
		offset = s.end
		if err != nil || s.count > 0 {
			records++
		}
		if err == nil && s.count == n {
			fitting++
		}
	}
	return fitting, records
}

// plausible returns the preferred separator and those others that a record may contain.
func plausible(separators [][]byte, firstLine []byte) [][]byte {
	kept := separators[:1:1]
	for _, comma := range separators[1:] {
		if bytes.Contains(firstLine, comma) || bytes.IndexByte(firstLine, '"') >= 0 {
			kept = append(kept, comma)
		}
	}
	return kept
}

// bestHeader reads the current line as a header, with the separator that fits best.
func (s *csvScanner) bestHeader(fields []column, separators [][]byte) (best header) {
	for i, comma := range separators {
		h := s.tryHeader(fields, comma)
		if h.count > s.config.maxColumns || h.err == nil && h.matched == len(fields) && !h.hasTab() {
			return h
		}
		better := h.matched > best.matched || h.matched == best.matched && (best.err != nil || best.hasTab()) && h.count > best.count
		if i == 0 || h.err == nil && best.err != nil || (h.err == nil) == (best.err == nil) && better {
			best = h
		}
	}
	return best
}

// hasTab reports whether a matched name contains a tab. The match ignores white space, but
// the tab may be the file's separator.
func (h *header) hasTab() bool {
	return slices.ContainsFunc(h.found, func(at int) bool { return at != columns.Missing && strings.Contains(h.names[at], "\t") })
}

func (s *csvScanner) tryHeader(fields []column, comma []byte) header {
	h := header{comma: comma, spaced: s.isSpaced(fields, comma, 0)}
	s.comma, s.spaced = h.comma, h.spaced
	if err := s.scan(0, s.config.maxColumns); err != nil {
		h.err = fmt.Errorf("header: %w", err)
		return h
	}
	h.count, h.end = s.count, s.end
	if h.count > s.config.maxColumns {
		h.err = fmt.Errorf("the header has %d columns, more than %d; file.MaxColumns raises the limit", h.count, s.config.maxColumns)
		return h
	}
	h.names = slices.Clone(s.fields)
	h.err = h.match(fields)
	if s.crOnly {
		return h
	}
	// With a CR in it, the header may have swallowed the records.
	line, _ := s.decode(s.buf[s.line : s.line+s.end])
	if bare, _ := unquotedCR(bytes.TrimRight(line, "\r\n")); bare {
		h.err = errMixedEnds
	}
	return h
}

// isSpaced reports whether the line at an offset is written as in "name, count". The spaces
// are data if a field asks for a name that begins with one.
func (s *csvScanner) isSpaced(fields []column, comma []byte, offset int) bool {
	line, err := s.peekLineAt(offset)
	if err != nil || comma[0] == ' ' || slices.ContainsFunc(fields, func(f column) bool { return strings.HasPrefix(f.Name, " ") }) {
		return false
	}
	n := bytes.Count(line, []byte(string(comma)+" "))
	return n > 0 && n == bytes.Count(line, comma)
}

// match finds the column of each field.
func (h *header) match(fields []column) (err error) {
	wanted := make([]columns.Field, len(fields))
	for i, f := range fields {
		wanted[i] = f.Field
	}
	if h.found, err = matchColumns(fields, h.names); err != nil {
		h.matched = len(fields) // This is the header, but it is ambiguous.
		return err
	}
	required, missing := "", false
	for i, at := range h.found {
		if at != columns.Missing {
			h.matched++
			continue
		}
		missing = missing || !fields[i].implicit
		if !fields[i].optional && required == "" {
			required = fields[i].Name
		}
	}
	if i := slices.IndexFunc(h.names, func(n string) bool { return !utf8.ValidString(n) }); i >= 0 && missing {
		return fmt.Errorf("header: %w", notUTF8(h.names[i]))
	}
	if columns.RequireAny(h.found, wanted, h.names, "csv") != nil {
		return h.noMatch(fields)
	}
	if required != "" {
		return fmt.Errorf("the header has no column %q, only %s; name the column in the field's csv tag, or mark the field csv:\"%s,optional\"", required, columns.List(h.names), required)
	}
	return nil
}

// noMatch is the error for a header that matches no field. The line is a record if the file has no header, so the
// message calls it one, which lets the job hide it.
func (h *header) noMatch(fields []column) error {
	names := make([]string, len(fields))
	for i, f := range fields {
		names[i] = f.Name
	}
	line := strings.Join(h.names, string(h.comma))
	return fmt.Errorf("header: no field matches a column: the fields are %s, and the file begins with the record %s; "+
		"name a field's column with a csv tag; file.Comma sets the separator (now %s), and file.NoHeader reads a file without a header",
		columns.List(names), printable.Excerpt(line), printable.Excerpt(h.comma))
}

// matchColumns is columns.Match, except that an implicit field takes only a column that the other fields
// leave, and has no column if its match is ambiguous.
func matchColumns(fields []column, names []string) ([]int, error) {
	wanted, explicit := make([]columns.Field, len(fields)), make([]columns.Field, len(fields))
	for i, f := range fields {
		wanted[i] = f.Field
		if !f.implicit {
			explicit[i] = f.Field
		}
	}
	found, err := columns.Match(explicit, names, "csv") // A field without a name matches no column.
	if err != nil {
		return columns.Match(wanted, names, "csv") // An implicit field may take one of two candidates.
	}
	for i, f := range fields {
		if !f.implicit {
			continue
		}
		free := slices.Clone(names)
		for _, at := range found {
			if at != columns.Missing {
				free[at] = ""
			}
		}
		if at, err := columns.Match(wanted[i:i+1], free, "csv"); err == nil {
			found[i] = at[0]
		}
	}
	return found, nil
}

package file

import (
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/badrecord"
	"github.com/weirstream/weir/connector/splitreader"
)

// defaultMaxColumns is the default maximum number of columns in a CSV file.
const defaultMaxColumns = 250_000

// CSVOption configures the [CSV] format.
type CSVOption func(*csvConfig)

type csvConfig struct {
	comma      rune // 0: detected
	comment    rune
	lazyQuotes bool
	headerless bool
	splittable bool
	skipEmpty  bool
	limit      int
	maxColumns int
	numbers    numberStyle
	order      dateOrder
	nulls      []string
	zone       *time.Location // nil: UTC, with a warning
}

// Comma sets the field separator; '\t' reads tab-separated values. By default the separator is
// detected for each file. A first line such as "sep=;" names it. Otherwise comma, semicolon, tab
// and vertical bar are tried, and the separator whose columns match the struct best is used.
func Comma(r rune) CSVOption { return func(c *csvConfig) { c.comma = r } }

// Comment treats lines that begin with r as comments. By default no line is a comment.
func Comment(r rune) CSVOption { return func(c *csvConfig) { c.comment = r } }

// LazyQuotes allows quotes inside fields where RFC 4180 forbids them.
func LazyQuotes() CSVOption { return func(c *csvConfig) { c.lazyQuotes = true } }

// NoHeader declares that the first line of a file is a record. The columns then map to all fields
// of the struct, in order.
func NoHeader() CSVOption { return func(c *csvConfig) { c.headerless = true } }

// OneLinePerRecord declares that no field contains a line end, which allows large files to be split
// into ranges.
func OneLinePerRecord() CSVOption { return func(c *csvConfig) { c.splittable = true } }

// MaxRecord sets the maximum size of a record in bytes. A longer record fails the job, because it
// usually means that a quote is not closed. The default is 16 MiB.
func MaxRecord(bytes int) CSVOption {
	return func(c *csvConfig) { c.limit = max(1, bytes) }
}

// MaxColumns sets the maximum number of columns in a header. A header with more columns fails the
// job. The default is 250,000.
func MaxColumns(n int) CSVOption { return func(c *csvConfig) { c.maxColumns = max(1, n) } }

// SkipEmptyRows skips rows in which all fields are blank, such as ",,". By default such a row is a
// record, with a warning, if the struct can hold empty values. Otherwise it is skipped.
func SkipEmptyRows() CSVOption { return func(c *csvConfig) { c.skipEmpty = true } }

// NullValues lists the texts that mark a missing value, such as "NA", "NULL" or `\N`. Such a value
// is read like an empty value: a pointer is nil, a string is empty, and a number, boolean or time
// is undecodable. Case matters, and spaces around the value do not. For a string or a pointer to a
// string, a value in quotes is always text. By default only the empty value is missing.
func NullValues(texts ...string) CSVOption {
	return func(c *csvConfig) { c.nulls = append(c.nulls, texts...) }
}

// DecimalComma reads 1,5 as one and a half. A number with a decimal point is then undecodable.
func DecimalComma() CSVOption { return func(c *csvConfig) { c.numbers.decimalComma = true } }

// Thousands allows r between the groups of three digits of a number, as in 1,234.5 or,
// with DecimalComma, 1.234,5. It must differ from the decimal separator. Default none.
func Thousands(r rune) CSVOption { return func(c *csvConfig) { c.numbers.thousands = string(r) } }

// DayFirst reads 01/02/2026 as 1 February. Without it or MonthFirst, a date that has two
// readings is undecodable. Dates that begin with a four-digit year need neither.
func DayFirst() CSVOption { return func(c *csvConfig) { c.order = dayFirst } }

// MonthFirst reads 01/02/2026 as 2 January. See DayFirst.
func MonthFirst() CSVOption { return func(c *csvConfig) { c.order = monthFirst } }

// TimeZone is the zone of timestamps that have no offset. A time that a change of the clocks
// skips or repeats there is undecodable. By default, or with nil, they are read as UTC, with
// one warning.
//
// The option applies to time.Time, to codec.Timestamp and to types that inherit its UnmarshalText. Without
// the option, a codec.Timestamp confirms UTC and causes no warning.
func TimeZone(zone *time.Location) CSVOption { return func(c *csvConfig) { c.zone = zone } }

// CSV returns a format that reads comma-separated values (RFC 4180) into structs.
//
// The header names the columns. Up to 30 lines above it, such as a title, are skipped. But
// such a line is undecodable if it has a value in every column and would decode as a record.
//
// A field maps to the column named by its csv:"name" tag or by its own name, or else by
// its json tag, or else to a column whose name differs from these only in case, underscores,
// hyphens and spaces. A field with csv:"-" is ignored, and the column of a field with
// csv:"name,optional" or only json:"-" may be absent. Columns without a field are ignored. The
// fields of an embedded struct are columns; an embedded value such as time.Time is one column.
// Without a csv tag, that value stays zero, with a warning, if its column is absent, ambiguous or
// invalid. Its column has the name of its type, unless another field matches that column.
//
// Fields may be strings, numbers, booleans, time.Time (RFC 3339, or as databases and spreadsheets
// write it), types that unmarshal text, and pointers to these. A pointer is nil if the value is
// empty. Values must be valid UTF-8; see [Encoding].
//
// Quoted fields may contain line ends, so a file is not split into ranges unless [OneLinePerRecord]
// is set. A line end inside a field becomes LF. Empty lines are skipped. If a quote is not closed,
// the line on which the record begins is undecodable, and the next record begins on the next line.
func CSV[T any](opts ...CSVOption) Format[T] {
	f := csvFormat[T]{config: csvConfig{limit: defaultMaxLine, maxColumns: defaultMaxColumns}}
	for _, opt := range opts {
		opt(&f.config)
	}
	f.columns, f.err = columnsOf[T]()
	if f.err == nil {
		f.err = f.config.validate()
	}
	return f
}

func (c *csvConfig) validate() error {
	for _, r := range []rune{c.comma, c.comment} {
		if r != 0 && (!canSeparate(r) || c.comma == c.comment) {
			return fmt.Errorf("file source: %q cannot be used for file.Comma or file.Comment; use two different characters other than quotes and line ends", r)
		}
	}
	if t := c.numbers.thousands; t == c.numbers.point() || strings.ContainsAny(t, "0123456789+-") {
		return fmt.Errorf("file source: file.Thousands(%q) is a digit, a sign or the decimal separator; see file.DecimalComma", t)
	}
	return nil
}

func canSeparate(r rune) bool {
	return utf8.ValidRune(r) && !strings.ContainsRune("\x00\"\r\n\ufffd", r)
}

type csvFormat[T any] struct {
	config  csvConfig
	columns []column
	err     error
}

func (f csvFormat[T]) Splittable() bool { return f.config.splittable }

func (f csvFormat[T]) Open(p *Part) (RecordReader[T], error) {
	if f.err != nil {
		return nil, connector.Fatal(f.err)
	}
	t, err := openText(p, true)
	if err != nil {
		return nil, err
	}
	b := &blocks{text: t, buf: make([]byte, blockBytes/2), limit: f.config.limit}
	r := &csvReader[T]{rows: &csvRows{csvScanner: csvScanner{blocks: b, config: &f.config}}}
	if err := r.rows.open(rowTarget{reflect.ValueOf(&r.value).Elem(), r.clear}, f.columns); err != nil {
		return nil, errors.Join(err, b.close())
	}
	return r, nil
}

// csvReader reads the records of a part. It is all that a job compiles again for each of its types.
type csvReader[T any] struct {
	rows *csvRows
	// value is the struct that rows fills.
	value T
}

func (r *csvReader[T]) clear() {
	var zero T
	r.value = zero
}

func (r *csvReader[T]) Read(into *splitreader.Batch[T], n int) error {
	rows := r.rows
	from := rows.at
	into.Position = linePosition
	defer func() { into.End, into.Epoch = rows.at, rows.epoch }()
	if err := rows.reportMisplaced(rows.misplaced); err != nil {
		return err
	}
	rows.misplaced = nil
	for len(into.Vals) < n && rows.at-from < blockBytes {
		if rows.at >= rows.to {
			return io.EOF
		}
		filled, err := rows.readRecord()
		if err != nil {
			return err
		}
		if filled {
			into.Append(r.value, connector.NoTimestamp, rows.at)
		}
	}
	return nil
}

func (r *csvReader[T]) Close() error { return r.rows.close() }

// csvRows fills a struct from each record of a part.
type csvRows struct {
	csvScanner
	row *row
	// misplaced holds the records above the header, until Read reports them.
	misplaced []misplacedRecord
}

// open reads the header and moves to the part's first record.
func (r *csvRows) open(target rowTarget, columns []column) error {
	if err := r.moveTo(r.mark); err != nil {
		return err
	}
	h, err := r.readHeader(columns)
	if err != nil {
		return err
	}
	r.comma, r.spaced = h.comma, h.spaced
	if r.row, err = bind(target, columns, h, newCellParser(r.config, r.part.Warn)); err != nil {
		return err
	}
	if r.beginsFile() {
		r.misplaced = r.recordsInTitle(h.names, r.row.set)
	}
	return r.enterPart(r.at)
}

// readRecord consumes a record, or a line that holds no record. It reports whether it has filled the struct.
func (r *csvRows) readRecord() (filled bool, _ error) {
	begin := r.at
	err := r.scan(0, r.row.columns)
	switch {
	case err == nil:
	case errors.Is(err, io.EOF):
		return false, err
	case isSyntax(err) && r.fieldLine > 1:
		// The quotes of the earlier fields were closed, so the lines between them are not records.
		r.lines = r.fieldLine
		return false, r.undecodableLines(begin, r.take(r.fieldEnd), err)
	case isSyntax(err):
		return false, r.undecodable(begin, r.take(r.fieldEnd), err)
	default:
		return false, fmt.Errorf("at %s: %w", r.locate(begin), err)
	}
	if r.lines > 1 && r.to < r.part.Size && begin+int64(r.end) > r.to+int64(r.lastSize)-1 {
		return false, connector.Fatal(fmt.Errorf("the record at %s has several lines and crosses the end of a range; remove file.OneLinePerRecord, or close the quote", r.locate(begin)))
	}
	raw := r.take(r.end)
	if r.count == 0 {
		return false, nil
	}
	if err = r.invalid; err == nil {
		err = r.decodeRow()
	}
	switch {
	case r.isEmptyRow() && r.skipsEmptyRow(err):
	case err == nil:
		return true, nil
	case r.lines > 1:
		return false, r.undecodableLines(begin, raw, err)
	default:
		return false, r.undecodable(begin, raw, err)
	}
	return false, nil
}

func (r *csvRows) decodeRow() (err error) {
	defer badrecord.Recover(&err)
	return r.row.set(r.fields, r.quoted, r.count)
}

// undecodableLines reports an undecodable record of several lines.
func (r *csvRows) undecodableLines(begin int64, raw []byte, err error) error {
	r.part.Warn("file source: an undecodable CSV record has several lines; if a quote was left open, other rows are lost with it")
	return r.undecodable(begin, raw, fmt.Errorf("%w (a quote joins %d lines into this record)", err, r.lines))
}

// skipsEmptyRow decides about a row of blank fields. err is the result of decoding it.
func (r *csvRows) skipsEmptyRow(err error) bool {
	switch {
	case r.config.skipEmpty:
		return true
	case r.row.columns == 1: // This is a missing value rather than a gap between rows.
		return false
	case err != nil: // The row can be no record, so it is a gap between rows.
		return true
	}
	r.part.Warn("file source reads CSV rows in which all fields are empty as records; file.SkipEmptyRows skips them")
	return false
}

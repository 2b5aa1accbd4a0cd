package filesink

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/weirstream/weir/connector/internal/columns"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// CSVOption configures [CSV].
type CSVOption func(*csvLayout)

// Comma sets the separator. The default is ','. It must not be a letter, a digit, a quote, a line
// break, or one of the characters ".+-:" that occur in numbers and times.
func Comma(r rune) CSVOption { return func(l *csvLayout) { l.comma = r } }

// NoHeader omits the line with the column names, which by default begins each file.
func NoHeader() CSVOption { return func(l *csvLayout) { l.noHeader = true } }

// EscapeFormulas puts an apostrophe before each text that a spreadsheet program could run as a
// formula: text that begins with a tab or a line break, or, after any spaces, with "=", "+", "-",
// "@" or their full-width forms. Other readers see the apostrophe as part of the value. Numeric
// fields are not changed, nor is a number that a MarshalText method returns.
func EscapeFormulas() CSVOption { return func(l *csvLayout) { l.escapeFormulas = true } }

// KeepFormulas writes all text unchanged. Use it for files that programs read. A spreadsheet program
// may run text that begins with "=" as a formula; see [EscapeFormulas].
func KeepFormulas() CSVOption { return func(l *csvLayout) { l.keepFormulas = true } }

// CSV returns a format that writes structs as rows of RFC 4180, with LF as the line end, in files
// that end in ".csv".
//
// Each exported field is a column, including the fields of embedded structs. The column has the
// name in the field's csv tag, or else in its json tag, or else the field's name. The tag csv:"-"
// excludes a field, and so does json:"-" without a csv tag. A field may be a string, a bool, a
// number, a time.Time (RFC 3339 in UTC), an encoding.TextMarshaler, or a pointer to one of these. A
// nil pointer is an empty value. T may be a pointer to a struct; a nil record is a bad record.
//
// If a column is a string or an encoding.TextMarshaler other than time.Time, pass either
// [EscapeFormulas] or [KeepFormulas]. Otherwise the sink refuses the format.
//
// A record is a bad record if it contains text that is not valid UTF-8 or a time outside the years
// 0 to 9999, or if a MarshalText method fails.
func CSV[T any](opts ...CSVOption) Format[T] {
	records := reflect.TypeFor[T]()
	t := records
	indirect := t.Kind() == reflect.Pointer
	if indirect {
		t = t.Elem()
	}
	layout, err := newCSVLayout(t, opts)
	if err != nil {
		return &rowFormat[T]{extension: ".csv", err: err}
	}
	return &rowFormat[T]{extension: ".csv", header: layout.header(), appendRows: rowByRow(func(dst []byte, record *T) ([]byte, error) {
		row := erased.RefTo(record)
		if indirect {
			if row = row.Target(records); row.IsNil() {
				return nil, errNilRecord
			}
		}
		return layout.appendRow(dst, row)
	})}
}

var errNilRecord = errors.New("it is a nil pointer; filter such records")

// csvLayout holds what CSV needs to know about a record type. It does not change after its
// construction.
type csvLayout struct {
	comma          rune
	noHeader       bool
	escapeFormulas bool
	keepFormulas   bool
	columns        []csvColumn
	// quoted is true for the bytes that require quotes around a text.
	quoted [256]bool
}

type csvColumn struct {
	name   string
	field  erased.Field
	append cellAppender
	// isText is true if a value can be any text.
	isText bool
}

func newCSVLayout(t reflect.Type, opts []CSVOption) (*csvLayout, error) {
	l := &csvLayout{comma: ','}
	for _, opt := range opts {
		opt(l)
	}
	if r := l.comma; !utf8.ValidRune(r) || unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune("\x00\"'\r\n.+-:\uFEFF\uFFFD", r) {
		return nil, fmt.Errorf("%q cannot separate the values of CSV; use a character such as ',', ';' or '\\t'", r)
	}
	// Readers guess the separator, so text with any usual separator is quoted.
	for _, b := range []byte("\"\r\n,;\t|" + string(l.comma)[:1]) {
		l.quoted[b] = true
	}
	if t.Kind() != reflect.Struct || t == reflect.TypeFor[time.Time]() {
		return nil, fmt.Errorf("CSV records must be structs, but the record type is %s", t)
	}
	if err := l.addColumns(t); err != nil {
		return nil, err
	}
	if len(l.columns) == 0 {
		return nil, fmt.Errorf("%s has no exported field for CSV to write", t)
	}
	if err := l.checkFormulas(t); err != nil {
		return nil, err
	}
	return l, nil
}

// checkFormulas requires a choice for text, because no default suits both spreadsheets and programs.
func (l *csvLayout) checkFormulas(t reflect.Type) error {
	if l.escapeFormulas && l.keepFormulas {
		return errors.New("filesink.EscapeFormulas and filesink.KeepFormulas exclude each other; remove one")
	}
	text := slices.IndexFunc(l.columns, func(c csvColumn) bool { return c.isText })
	if text < 0 || l.escapeFormulas || l.keepFormulas {
		return nil
	}
	return fmt.Errorf("the CSV column %q of %s holds text, which a spreadsheet program could run as a formula; pass filesink.EscapeFormulas() "+
		"to filesink.CSV if people open the files, or filesink.KeepFormulas() if programs read them", l.columns[text].name, t)
}

// addColumns adds the fields of the record type.
func (l *csvLayout) addColumns(t reflect.Type) error {
	walk := columns.Walk{Tag: "csv", Naming: columns.AnyTag, IsValue: marshalsText, Excludes: columns.Member.HiddenFromJSON}
	for _, f := range walk.Members(t) {
		switch {
		case f.Anonymous && !f.Tagged && f.Type.Kind() == reflect.Pointer && (!f.IsExported() || !marshalsText(f.Type.Elem())):
			return fmt.Errorf("CSV cannot write the embedded pointer %s.%s; embed the struct by value", t, f.Path)
		case !f.IsExported() && !hasMarshalText(f.Type):
			continue
		}
		name := cmp.Or(f.TagName, columns.FieldOf(f.StructField, "").JSON, f.Name)
		if slices.ContainsFunc(l.columns, func(c csvColumn) bool { return c.name == name }) {
			return fmt.Errorf("field %s.%s would be a second CSV column %q; give it another name with a csv tag", t, f.Path, name)
		}
		appender := l.appenderOf(f.Type)
		if appender == nil && hasMarshalText(f.Type) {
			return fmt.Errorf("CSV cannot write field %s.%s: %s embeds a type with a MarshalText method, which would omit the other fields; "+
				"give it its own MarshalText and UnmarshalText methods, or embed it without a tag", t, f.Path, f.Type)
		}
		if appender == nil {
			return fmt.Errorf("CSV cannot write field %s.%s of type %s; give the type a MarshalText method, or exclude the field with the tag csv:\"-\"", t, f.Path, f.Type)
		}
		l.columns = append(l.columns, csvColumn{name, erased.FieldOf(t, f.Index...), appender, isText(f.Type)})
	}
	return nil
}

func (l *csvLayout) header() (line []byte) {
	if l.noHeader {
		return nil
	}
	for i, c := range l.columns {
		if i > 0 {
			line = utf8.AppendRune(line, l.comma)
		}
		line = l.appendText(line, c.name, l.escapeFormulas)
	}
	return append(line, '\n')
}

func (l *csvLayout) appendRow(dst []byte, record erased.Ref) ([]byte, error) {
	start := len(dst)
	for i := range l.columns {
		if i > 0 {
			dst = utf8.AppendRune(dst, l.comma)
		}
		c := &l.columns[i]
		var err error
		if dst, err = c.append(dst, c.field.In(record)); err != nil {
			return nil, fmt.Errorf("column %s: %w", c.name, err)
		}
	}
	if len(bytes.TrimLeft(dst[start:], " \t")) == 0 {
		dst = slices.Insert(dst, start, '"', '"') // Readers skip blank lines.
	}
	return append(dst, '\n'), nil
}

// appendText appends a value, in quotes if it needs them. The empty string is quoted, so that a
// reader can distinguish it from a nil pointer.
func (l *csvLayout) appendText(dst []byte, text string, escapeFormula bool) []byte {
	formula := escapeFormula && isFormula(text)
	if !formula && !l.needsQuotes(text) {
		return append(dst, text...)
	}
	dst = append(dst, '"')
	if formula {
		dst = append(dst, '\'')
	}
	for {
		i := strings.IndexByte(text, '"')
		if i < 0 {
			return append(append(dst, text...), '"')
		}
		dst = append(append(dst, text[:i+1]...), '"')
		text = text[i+1:]
	}
}

func (l *csvLayout) needsQuotes(text string) bool {
	if text == "" || text[0] == ' ' || text[0] == '#' || text[len(text)-1] == ' ' || strings.HasPrefix(text, byteOrderMark) {
		return true
	}
	for i := range len(text) {
		if l.quoted[text[i]] {
			return true
		}
	}
	return false
}

// isFormula reports whether a spreadsheet program could run the text as a formula.
func isFormula(text string) bool {
	first, _ := utf8.DecodeRuneInString(strings.TrimLeft(text, " "))
	return strings.ContainsRune("=+-@\t\r\n\uFF1D\uFF0B\uFF0D\uFF20", first)
}

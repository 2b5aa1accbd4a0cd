package command

import (
	"bufio"
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/savepoint"
)

// column is one output column for the entries of a state.
type column struct {
	name   string
	format codec.Format
	value  func(savepoint.Entry) any
}

// rowWriter writes state entries in one output format. Call close after the last row. If whole is
// false, reading failed and entries may be missing, so the output must not look complete.
type rowWriter interface {
	write(row []any) error
	close(whole bool) error
}

// entries streams the entries of one state to standard output.
func (p *Program) entries(ctx context.Context, s *savepoint.Snapshot, in inspection, form string) error {
	op, st, err := findState(ctx, s, in.state)
	if err != nil {
		return err
	}
	columns := columnsOf(op, st)
	w := bufio.NewWriterSize(p.rawStdout, 64<<10)
	var out rowWriter
	switch form {
	case "json":
		out = newJSONLinesWriter(w, columns)
	case "csv":
		out, err = newCSV(w, columns, in.raw, p.Terminal)
	case "parquet":
		out = newParquet(w, columns)
	default:
		columns = textColumnsOf(op, st)
		out = newStreamingTable(w, columns)
	}
	if err != nil {
		return err
	}
	all := s.Entries(ctx, op.ID, st.Name)
	if in.keyed {
		all = s.EntriesOf(ctx, op.ID, st.Name, in.key)
	}
	err = writeEntries(all, columns, in.limit, out)
	return errors.Join(err, out.close(err == nil), w.Flush())
}

func writeEntries(all iter.Seq2[savepoint.Entry, error], columns []column, limit int, out rowWriter) error {
	row, n := make([]any, len(columns)), 0
	for e, err := range all {
		if err != nil {
			return err
		}
		for i, c := range columns {
			row[i] = c.value(e)
		}
		if err := out.write(row); err != nil {
			return err
		}
		n++
		if n == limit {
			break
		}
	}
	return nil
}

// findState finds a state by its name in the form OPERATOR/STATE.
func findState(ctx context.Context, s *savepoint.Snapshot, name string) (*savepoint.Operator, *savepoint.State, error) {
	var names []string
	for _, op := range s.Operators() {
		for _, st := range op.States {
			full := op.ID + "/" + st.Name
			if full == name {
				return &op, &st, nil
			}
			names = append(names, full)
		}
	}
	if len(names) == 0 {
		return nil, nil, fmt.Errorf("%s has no state", s.Path())
	}
	return nil, nil, fmt.Errorf("%s has no state %s; its states are %s", s.Path(), name, strings.Join(names, ", "))
}

var (
	integer = codec.Format{ID: "int64", Version: 1}
	instant = codec.Format{ID: "time", Version: 1}
)

// columnsOf returns the output columns for the entries of a state.
func columnsOf(op *savepoint.Operator, st *savepoint.State) []column {
	var columns []column
	add := func(name string, f codec.Format, value func(savepoint.Entry) any) {
		columns = append(columns, column{name, f, value})
	}
	index := func() { add("index", integer, func(e savepoint.Entry) any { return int64(e.Index) }) }
	key := func(name string, f *codec.Format, value func(savepoint.Entry) any) {
		if f == nil {
			f = &codec.Format{}
		}
		add(name, *f, value)
	}
	switch {
	case st.Kind == savepoint.KeyedRaw:
		add("key_group", integer, func(e savepoint.Entry) any { return int64(e.Group) })
	case st.Kind == savepoint.Broadcast:
		key("key", st.MapKeyFormat, func(e savepoint.Entry) any { return e.MapKey })
	case st.Keyed():
		key("key", op.KeyFormat, func(e savepoint.Entry) any { return e.Key })
	default:
		add("subtask", integer, func(e savepoint.Entry) any { return int64(e.Subtask) })
		index()
	}
	value := valueFormat(st)
	switch st.Kind {
	case savepoint.List:
		index()
	case savepoint.Map:
		key("map_key", st.MapKeyFormat, func(e savepoint.Entry) any { return e.MapKey })
	case savepoint.Slices:
		add("start", instant, func(e savepoint.Entry) any { return e.Start })
		add("end", instant, func(e savepoint.Entry) any { return e.End })
	case savepoint.EventTimers, savepoint.ProcessingTimers:
		add("time", instant, func(e savepoint.Entry) any { return e.Value })
		return columns
	}
	add("value", value, func(e savepoint.Entry) any { return e.Value })
	if st.TTL {
		add("accessed", instant, func(e savepoint.Entry) any { return e.Accessed })
	}
	return columns
}

// jsonLinesWriter writes one JSON object per line.
type jsonLinesWriter struct {
	w       io.Writer
	columns []column
}

func newJSONLinesWriter(w io.Writer, columns []column) rowWriter { return &jsonLinesWriter{w, columns} }

func (l *jsonLinesWriter) write(row []any) error {
	r := make(codec.Record, len(row))
	for i, v := range row {
		if t, ok := v.(time.Time); ok {
			v = t.Format(time.RFC3339Nano) // A time.Time after the year 9999 has no JSON form.
		}
		r[i] = codec.Field{Name: l.columns[i].name, Value: v}
	}
	return newJSONLines(l.w)(r)
}

func (l *jsonLinesWriter) close(bool) error { return nil }

// newJSONLines returns a function that writes each value as one line of JSON.
func newJSONLines(w io.Writer) func(v any) error {
	return func(v any) error {
		b, err := readableJSON(v)
		if err != nil {
			return err
		}
		_, err = io.WriteString(w, printable.Text(string(b))+"\n")
		return err
	}
}

var escape = regexp.MustCompile(`\\(u0026|u003[ce]|.)`)

// readableJSON marshals v without escaping &, < and >, even inside values that were stored as JSON.
// The escapes only matter in HTML, and they would break searching the output for a URL.
func readableJSON(v any) ([]byte, error) {
	b, err := json.Marshal(v)
	if err != nil || !bytes.Contains(b, []byte(`\u00`)) {
		return b, err
	}
	return escape.ReplaceAllFunc(b, func(e []byte) []byte {
		switch string(e) {
		case `\u0026`:
			return []byte("&")
		case `\u003c`:
			return []byte("<")
		case `\u003e`:
			return []byte(">")
		}
		return e
	}), nil
}

// streamingTable is a text table that buffers its first rows to choose the column widths, and then
// streams the remaining rows.
type streamingTable struct {
	w       io.Writer
	columns []column
	first   table
	widths  []int
}

// widthSampleRows is the number of rows that determine the column widths.
const widthSampleRows = 100

func newStreamingTable(w io.Writer, columns []column) rowWriter {
	s := &streamingTable{w: w, columns: columns}
	for _, c := range columns {
		s.first.head = append(s.first.head, c.name)
	}
	return s
}

func (s *streamingTable) write(row []any) error {
	cells := make([]string, len(row))
	for i, v := range row {
		cells[i] = cell(v)
	}
	if s.widths == nil {
		s.first.add(nil, cells...)
		if len(s.first.rows) == widthSampleRows {
			s.flush()
		}
		return nil
	}
	_, err := fmt.Fprintln(s.w, tableLine(cells, s.widths))
	return err
}

func (s *streamingTable) flush() {
	s.widths = s.first.widths()
	s.first.write(s.w)
}

func (s *streamingTable) close(whole bool) error {
	if s.widths == nil && (whole || len(s.first.rows) > 0) {
		s.flush()
	}
	return nil
}

// cell formats a value for a text table.
func cell(v any) string {
	if s, ok := v.(string); ok && !isPrintable(s) {
		return strconv.Quote(s)
	}
	return printable.Line(plain(v))
}

// plain formats a value as text: numbers and strings unchanged, bytes in hexadecimal, times in RFC
// 3339, and everything else as JSON.
func plain(v any) string {
	switch v := v.(type) {
	case nil:
		return ""
	case string:
		return v
	case []byte:
		return hex.EncodeToString(v)
	case time.Time:
		if v.IsZero() {
			return ""
		}
		return v.Format(time.RFC3339Nano)
	case json.RawMessage:
		return string(v)
	case savepoint.Undecoded:
		text := fmt.Sprintf("%s (%s)", hex.EncodeToString(v.Bytes), v.Format.ID)
		if v.Err != "" {
			text += ": " + v.Err
		}
		return text
	}
	b, err := readableJSON(codec.JSONValue(v))
	if err != nil {
		return fmt.Sprint(v)
	}
	var text string
	if json.Unmarshal(b, &text) == nil {
		return text // for example NaN or a duration
	}
	return string(b)
}

func isPrintable(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) })
}

package command

import (
	"encoding/csv"
	"io"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/base/printable"
)

// csvWriter writes entries as CSV with a header.
type csvWriter struct {
	w *csv.Writer
	// If raw is true, cells are written unchanged. Otherwise cells that look like spreadsheet
	// formulas are prefixed with an apostrophe, and control characters are escaped if terminal is
	// true.
	raw, terminal bool
}

func newCSV(w io.Writer, columns []column, raw, terminal bool) (rowWriter, error) {
	c := &csvWriter{csv.NewWriter(w), raw, terminal}
	head := make([]any, len(columns))
	for i := range columns {
		head[i] = columns[i].name
	}
	return c, c.write(head)
}

func (c *csvWriter) write(row []any) error {
	cells := make([]string, len(row))
	for i, v := range row {
		text := plain(v)
		if !c.raw && isFormula(v, text) {
			text = "'" + text
		}
		if !c.raw && c.terminal {
			text = printable.Line(text)
		}
		cells[i] = text
	}
	return c.w.Write(cells)
}

// isFormula reports whether a spreadsheet could evaluate the text of a value.
func isFormula(v any, text string) bool {
	const triggers = "=+-@＝＋－＠"
	if start := strings.TrimLeft(text, " \t\r\n"); strings.TrimLeft(start, triggers) == start {
		return false
	}
	_, isText := v.(string)
	_, err := strconv.ParseFloat(text, 64)
	return isText || err != nil
}

func (c *csvWriter) close(bool) error {
	c.w.Flush()
	return c.w.Error()
}

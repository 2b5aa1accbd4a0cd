package postgres

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/postgres/internal/column"
	"github.com/weirstream/weir/internal/base/newer"
)

const (
	rowFormatID      = "weir.postgres.row"
	rowFormatVersion = 1
	// multiFormatID is the format of MultiSink, in which each row follows the index of its table.
	multiFormatID      = "weir.postgres.tables"
	multiFormatVersion = 1
	// deletionFlag is set in the number of values of a row that deletes its key.
	deletionFlag = 0x8000
	// nullLength is the length of a NULL value.
	nullLength = 0xFFFFFFFF
)

var errCorruptRow = errors.New("an encoded row is corrupt")

// layout describes encoded rows. An encoded row is a tuple of COPY's binary format: the number of
// values, and each value after its length. See docs/internals/format/postgres.md.
type layout struct {
	names []string
	types []column.WireType
}

// storedColumn is an element of the schema of a row format.
type storedColumn struct {
	Name string `json:"name"`
	Type string `json:"type"`
}

func (l *layout) format() codec.Format {
	stored := make([]storedColumn, len(l.names))
	for i, name := range l.names {
		stored[i] = storedColumn{name, column.WireTypes[l.types[i]].Name}
	}
	schema, _ := json.Marshal(stored) // Strings cannot fail.
	return codec.Format{ID: rowFormatID, Version: rowFormatVersion, Schema: string(schema)}
}

func parseLayout(f codec.Format) (*layout, error) {
	if f.ID != rowFormatID || f.Version != rowFormatVersion {
		return nil, fmt.Errorf("the rows have the format %q, version %d, and this sink reads %q, version %d", f.ID, f.Version, rowFormatID, rowFormatVersion)
	}
	var stored []storedColumn
	if err := json.Unmarshal([]byte(f.Schema), &stored); err != nil {
		return nil, fmt.Errorf("the list of columns is corrupt: %w", err)
	}
	if len(stored) == 0 {
		return nil, errors.New("the list of columns is empty")
	}
	l := &layout{}
	for _, c := range stored {
		w := column.WireText
		for column.WireTypes[w].Name != c.Type {
			w++
			if int(w) == len(column.WireTypes) {
				return nil, fmt.Errorf("column %q has the unknown encoding %q", c.Name, c.Type)
			}
		}
		l.names = append(l.names, c.Name)
		l.types = append(l.types, w)
	}
	return l, nil
}

// storedTable is an element of the schema of the format of MultiSink.
type storedTable struct {
	Table string `json:"table"`
	// Columns is the schema of a row format.
	Columns json.RawMessage `json:"columns"`
}

func multiFormat(tables []string, encoders []*rowEncoder) codec.Format {
	stored := make([]storedTable, len(tables))
	for i, e := range encoders {
		stored[i] = storedTable{tables[i], json.RawMessage(e.layout.format().Schema)}
	}
	schema, _ := json.Marshal(stored) // Strings and valid JSON cannot fail.
	return codec.Format{ID: multiFormatID, Version: multiFormatVersion, Schema: string(schema)}
}

func tablePrefix(index int) []byte { return binary.BigEndian.AppendUint16(nil, uint16(index)) }

// loggedTable describes the rows of one table in the log, which begin with prefix.
type loggedTable struct {
	layout *layout
	prefix []byte
}

// parseTables returns an element for each of the sink's tables. Its layout is nil if the format lacks
// the table.
func parseTables(f codec.Format, tables []string) ([]loggedTable, error) {
	versions := map[string]int{rowFormatID: rowFormatVersion, multiFormatID: multiFormatVersion}
	if newest, ok := versions[f.ID]; ok && f.Version > newest {
		return nil, newer.Check(f.Version, newest)
	}
	if f.ID != multiFormatID || f.Version != multiFormatVersion {
		l, err := parseLayout(f)
		if err == nil && len(tables) != 1 {
			err = errors.New("the rows do not name their table, and the sink has several tables")
		}
		return []loggedTable{{layout: l}}, err
	}
	var stored []storedTable
	if err := json.Unmarshal([]byte(f.Schema), &stored); err != nil {
		return nil, fmt.Errorf("the list of tables is corrupt: %w", err)
	}
	logged := make([]loggedTable, len(tables))
	for i, t := range stored {
		at := slices.Index(tables, t.Table)
		if at < 0 || logged[at].layout != nil {
			return nil, fmt.Errorf("the sink has no target for the rows of table %s", t.Table)
		}
		l, err := parseLayout(codec.Format{ID: rowFormatID, Version: rowFormatVersion, Schema: string(t.Columns)})
		if err != nil {
			return nil, err
		}
		logged[at] = loggedTable{l, tablePrefix(i)}
	}
	return logged, nil
}

func isDeletion(row []byte) bool {
	return len(row) >= 2 && binary.BigEndian.Uint16(row)&deletionFlag != 0 && !isDeadLetter(row)
}

// splitValues appends the values of a tuple without its count to dst. NULL is nil.
func splitValues(dst [][]byte, data []byte) ([][]byte, error) {
	for len(data) > 0 {
		if len(data) < 4 {
			return nil, errCorruptRow
		}
		length := binary.BigEndian.Uint32(data)
		data = data[4:]
		switch {
		case length == nullLength:
			dst = append(dst, nil)
		case uint64(length) > uint64(len(data)):
			return nil, errCorruptRow
		default:
			dst = append(dst, data[:length])
			data = data[length:]
		}
	}
	return dst, nil
}

// values returns the values of a row in the memory of buffer. NULL is nil.
func (l *layout) values(buffer [][]byte, row []byte) ([][]byte, error) {
	if len(row) < 2 || int(binary.BigEndian.Uint16(row)&^deletionFlag) != len(l.types) {
		return nil, errCorruptRow
	}
	values, err := splitValues(buffer[:0], row[2:])
	if err != nil || len(values) != len(l.types) {
		return nil, errCorruptRow
	}
	for i, v := range values {
		if v != nil && !l.types[i].Valid(v) {
			return nil, errCorruptRow
		}
	}
	return values, nil
}

// texts returns the text format of the values of a row. NULL is nil.
func (l *layout) texts(row []byte) ([]*string, error) {
	values, err := l.values(nil, row)
	texts := make([]*string, len(values))
	for i, v := range values {
		if v != nil {
			texts[i] = new(string(l.types[i].AppendText(nil, v)))
		}
	}
	return texts, err
}

// positions returns the position of each column, or nil if the rows lack one of them.
func (l *layout) positions(names []string) []int {
	var positions []int
	for _, name := range names {
		i := slices.Index(l.names, name)
		if i < 0 {
			return nil
		}
		positions = append(positions, i)
	}
	return positions
}

// badRow describes a row, given as texts, that cannot be written. key holds the positions of the
// key's columns.
func (l *layout) badRow(texts []*string, key []int, cause error) badRow {
	parts := make([]string, len(key))
	for i, at := range key {
		parts[i] = "NULL"
		if texts[at] != nil {
			parts[i] = *texts[at]
		}
		if len(key) > 1 {
			parts[i] = l.names[at] + "=" + parts[i]
		}
	}
	record := make(map[string]*string, len(texts))
	for i, text := range texts {
		record[l.names[i]] = text
	}
	data, _ := json.Marshal(record) // Strings cannot fail.
	return badRow{cause: cause, key: strings.Join(parts, ", "), record: string(data)}
}

// rowCodec stores encoded rows in the write-ahead log.
type rowCodec struct{ format codec.Format }

// DeadLetterOption makes the job warn of writeahead.DeadLetter, and names its replacement.
func (rowCodec) DeadLetterOption() string { return "postgres.DeadLetterTable" }

func (rowCodec) Append(dst, row []byte) ([]byte, error) { return append(dst, row...), nil }
func (rowCodec) Decode(src []byte) ([]byte, error)      { return slices.Clone(src), nil }
func (c rowCodec) Format() codec.Format                 { return c.format }

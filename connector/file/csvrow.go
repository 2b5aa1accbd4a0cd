package file

import (
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/weirstream/weir/connector/internal/columns"
	"github.com/weirstream/weir/internal/base/printable"
)

// column is a field of a struct that takes the values of a column.
type column struct {
	columns.Field
	index    []int
	optional bool
}

// columnsOf finds the columns of a struct.
func columnsOf[T any]() ([]column, error) {
	t := reflect.TypeFor[T]()
	if t.Kind() != reflect.Struct || t == reflect.TypeFor[time.Time]() {
		return nil, fmt.Errorf("file source: CSV records must be structs, but the record type is %s", t)
	}
	var all []column
	for _, f := range reflect.VisibleFields(t) {
		tag, tagged := f.Tag.Lookup("csv")
		name, option, _ := strings.Cut(tag, ",")
		if f.Anonymous && !tagged && f.Type.Kind() == reflect.Struct || !f.IsExported() || tag == "-" {
			continue
		}
		if option != "" && option != "optional" {
			return nil, fmt.Errorf("file source: field %s.%s has csv:%q; the only option is \"optional\"", t, f.Name, tag)
		}
		if throughPointer(t, f.Index) {
			return nil, fmt.Errorf("file source: field %s.%s is reached through an embedded pointer, which CSV cannot fill; embed the struct by value", t, f.Name)
		}
		if _, err := new(cellParser).setterOf(reflect.New(f.Type).Elem()); err != nil {
			return nil, fmt.Errorf("file source: field %s.%s: %w", t, f.Name, err)
		}
		all = append(all, column{columns.FieldOf(f, name), f.Index, option == "optional"})
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("file source: %s has no exported field for CSV to fill", t)
	}
	return all, nil
}

func throughPointer(t reflect.Type, index []int) bool {
	for _, i := range index[:len(index)-1] {
		f := t.Field(i)
		if f.Type.Kind() == reflect.Pointer {
			return true
		}
		t = f.Type
	}
	return false
}

// row is a struct that is filled again and again. Its setters point into it,
// so that no record needs reflection.
type row[T any] struct {
	value   T
	columns int // that a record must have
	cells   []cell
}

type cell struct {
	column int
	name   string
	set    func(string) error
}

// bind connects the fields of a struct with their columns.
func bind[T any](fields []column, h header, parser *cellParser) (*row[T], error) {
	r := &row[T]{columns: h.count}
	v := reflect.ValueOf(&r.value).Elem()
	for i, at := range h.found {
		if at == columns.Missing {
			continue
		}
		set, err := parser.setterOf(v.FieldByIndex(fields[i].index))
		if err != nil {
			return nil, err
		}
		name := fields[i].Name
		if h.names != nil {
			trimmed := strings.TrimSpace(h.names[at])
			// Spaces around a name that the field does not ask for align the columns.
			if trimmed != h.names[at] && name != h.names[at] {
				parser.warn("file source drops the spaces around the values of a CSV column whose name has spaces around it; to keep them, give the field a csv tag with the exact name")
				exact := set
				set = func(text string) error { return exact(strings.TrimSpace(text)) }
			}
			name = printable.Line(trimmed)
		}
		r.cells = append(r.cells, cell{at, strings.Clone(name), set})
	}
	return r, nil
}

// set fills the struct from a record of count fields.
func (r *row[T]) set(fields []string, count int) error {
	if count != r.columns {
		return r.wrongCount(count)
	}
	var zero T
	r.value = zero
	for _, c := range r.cells {
		if err := c.set(fields[c.column]); err != nil {
			return fmt.Errorf("column %s: %w", c.name, err)
		}
	}
	return nil
}

func (r *row[T]) wrongCount(count int) error {
	if count > r.columns {
		return fmt.Errorf("%d fields instead of %d; a value that contains the separator needs quotes, and file.Comma sets the separator", count, r.columns)
	}
	return fmt.Errorf("%d fields instead of %d", count, r.columns)
}

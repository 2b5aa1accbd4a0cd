package file

import (
	"encoding"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/connector/internal/badrecord"
	"github.com/weirstream/weir/connector/internal/columns"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// column is a field of a struct that takes the values of a column.
type column struct {
	columns.Field
	index    []int
	optional bool
	// unwritten is true if filesink.CSV omits the field, because it is hidden from JSON.
	unwritten bool
	// implicit is true for an embedded value and for a field that Go hides. filesink.CSV writes such
	// a field. Other files may lack the column or use its name for other data, which causes a warning.
	implicit bool
	typ      reflect.Type
}

// columnsOf finds the columns of a struct.
func columnsOf[T any]() ([]column, error) {
	t := reflect.TypeFor[T]()
	if t.Kind() != reflect.Struct || t == reflect.TypeFor[time.Time]() {
		return nil, fmt.Errorf("file source: CSV records must be structs, but the record type is %s", t)
	}
	var all []column
	members := columns.Walk{Tag: "csv", Naming: columns.AnyTag, Pointers: columns.UnexportedPointers, IsValue: isTextValue}.Members(t)
	for _, f := range members {
		c := column{Field: columns.FieldOf(f.StructField, f.TagName), index: f.Index, typ: f.Type, unwritten: isUnwritten(t, f.Index)}
		visible, _ := t.FieldByName(f.Name)
		hidden := !slices.Equal(visible.Index, f.Index)
		c.implicit = hidden || !f.IsExported() || f.Anonymous && !f.Tagged && f.Type.Kind() == reflect.Struct
		c.optional = f.Options == "optional" || c.implicit || c.unwritten
		shared := slices.ContainsFunc(members, func(g columns.Member) bool { return g.Path != f.Path && columns.SameName(f, g) })
		switch err := checkColumn(t, f); {
		case !f.IsExported() && !unmarshalsText(f.Type), c.implicit && (shared || c.unwritten):
		case err == nil:
			all = append(all, c)
		case !c.implicit && !c.unwritten:
			return nil, err
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("file source: %s has no exported field for CSV to fill", t)
	}
	return all, nil
}

// checkColumn returns an error if CSV cannot fill a field of t.
func checkColumn(t reflect.Type, f columns.Member) error {
	if f.Options != "" && f.Options != "optional" {
		return fmt.Errorf("file source: field %s.%s has csv:%q; the only option is \"optional\"", t, f.Path, f.Tag.Get("csv"))
	}
	if len(f.Pointers) > 0 {
		return fmt.Errorf("file source: field %s.%s is reached through an embedded pointer, which CSV cannot fill; embed the struct by value", t, f.Path)
	}
	if _, err := new(cellParser).setterOf(reflect.New(f.Type).Elem()); err != nil {
		return fmt.Errorf("file source: field %s.%s: %w", t, f.Path, err)
	}
	return nil
}

// isUnwritten reports whether the field, or a struct around it, is hidden from JSON.
func isUnwritten(t reflect.Type, index []int) bool {
	walk := columns.Walk{Tag: "csv", Excludes: columns.Member.HiddenFromJSON}
	return slices.ContainsFunc(walk.All(t), func(m columns.Member) bool {
		return m.Excluded && slices.Equal(m.Index, index[:min(len(index), len(m.Index))])
	})
}

func unmarshalsText(t reflect.Type) bool {
	return reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

// isTextValue reports whether a struct, such as time.Time, can be filled only from its text.
func isTextValue(t reflect.Type) bool {
	for _, f := range reflect.VisibleFields(t) {
		if f.IsExported() && (!f.Anonymous || f.Type.Kind() != reflect.Struct || f.Tag.Get("csv") != "" || !marshaler.Text(t)) {
			return false
		}
	}
	return unmarshalsText(t)
}

// row is a struct that is filled again and again. Its setters point into it,
// so that no record needs reflection.
type row struct {
	// clear sets the struct to its zero value.
	clear   func()
	columns int // that a record must have
	cells   []cell
	nulls   []string
}

type cell struct {
	column   int
	name     string
	set      func(string) error
	isString bool
}

// rowTarget is the struct that a row fills.
type rowTarget struct {
	value reflect.Value
	clear func()
}

// bind connects the fields of a struct with their columns.
func bind(target rowTarget, fields []column, h header, parser *cellParser) (*row, error) {
	r := &row{clear: target.clear, columns: h.count, nulls: parser.nulls}
	v := target.value
	for i, at := range h.found {
		if at == columns.Missing {
			if fields[i].implicit {
				parser.warn(fmt.Sprintf("file source finds no CSV column for the embedded field %s of %s, which stays zero; name the column in the field's csv tag, or exclude the field with csv:\"-\"", fields[i].Name, v.Type()))
			}
			continue
		}
		field := v.FieldByIndex(fields[i].index)
		// An embedded field of an unexported type can be set only through its address.
		field = reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
		set, err := parser.setterOf(field)
		if err != nil {
			return nil, err
		}
		if fields[i].implicit {
			set = parser.orZero(set, field, fields[i].Name, v.Type())
		}
		name := fields[i].Name
		if h.names != nil {
			trimmed := strings.TrimSpace(h.names[at])
			// Spaces around a name that the field does not ask for align the columns.
			if trimmed != h.names[at] && name != h.names[at] {
				exact := set
				set = func(text string) error { return exact(strings.TrimSpace(text)) }
			}
			name = printable.Line(trimmed)
		}
		r.cells = append(r.cells, cell{at, strings.Clone(name), set, holdsString(field.Type())})
	}
	return r, nil
}

// orZero returns the setter of an implicit field. The program has not asked for the column, so a value
// that set refuses leaves the field zero and causes a warning.
func (c *cellParser) orZero(set func(string) error, field reflect.Value, name string, record reflect.Type) func(string) error {
	warned := false
	return func(text string) error {
		if trySet(set, text) == nil {
			return nil
		}
		field.SetZero()
		if !warned {
			warned = true
			c.warn(fmt.Sprintf("file source finds CSV values that are invalid for the embedded field %s of %s, which stays zero in these records; "+
				"exclude the field with csv:\"-\", or name its column in a csv tag to make such records undecodable", name, record))
		}
		return nil
	}
}

func trySet(set func(string) error, text string) (err error) {
	defer badrecord.Recover(&err)
	return set(text)
}

// set fills the struct from a record of count fields. quoted lists the columns in quotes.
func (r *row) set(fields []string, quoted []int, count int) error {
	if count != r.columns {
		return r.wrongCount(count)
	}
	r.clear()
	for _, c := range r.cells {
		text := fields[c.column]
		if len(r.nulls) > 0 && slices.Contains(r.nulls, strings.TrimSpace(text)) && (!c.isString || !slices.Contains(quoted, c.column)) {
			text = ""
		}
		if err := c.set(text); err != nil {
			return fmt.Errorf("column %s: %w%s", c.name, printable.Cause(err), nullAdvice(text))
		}
	}
	return nil
}

func holdsString(t reflect.Type) bool {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t.Kind() == reflect.String
}

// nullAdvice returns the remedy for a text that programs write for a missing value, or "".
func nullAdvice(text string) string {
	text = strings.TrimSpace(text)
	switch strings.ToUpper(text) {
	case "NA", "N/A", "#N/A", "<NA>", "NAN", "NAT", "NULL", "(NULL)", "NONE", "NIL", `\N`, "-", ".", "?":
		return fmt.Sprintf("; if it marks a missing value, use file.NullValues(%q) and a pointer field", text)
	}
	return ""
}

func (r *row) wrongCount(count int) error {
	if count > r.columns {
		return fmt.Errorf("%d fields instead of %d; a value that contains the separator needs quotes, and file.Comma sets the separator", count, r.columns)
	}
	return fmt.Errorf("%d fields instead of %d", count, r.columns)
}

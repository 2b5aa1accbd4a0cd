package logical

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unsafe"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/postgres/internal/column"
	"github.com/weirstream/weir/internal/base/printable"
	tables "github.com/weirstream/weir/table"
)

// editAllocator hides the types of a table's edits.
type editAllocator interface {
	// next returns a new *table.Edit, and its address.
	next(kind tables.EditKind, generation uint32) (any, unsafe.Pointer)
}

type editSlab[K comparable, V any] struct{ free []tables.Edit[K, V] }

func (s *editSlab[K, V]) next(kind tables.EditKind, generation uint32) (any, unsafe.Pointer) {
	if len(s.free) == 0 {
		s.free = make([]tables.Edit[K, V], 32)
	}
	e := &s.free[0]
	s.free = s.free[1:]
	e.Kind = kind
	e.Generation = generation
	return e, unsafe.Pointer(e)
}

// rowDecoder turns the texts of a row into an edit. Only one goroutine may use it.
type rowDecoder struct {
	table *Table
	// Both columns and fields begin with the keyLength elements for the primary key.
	columns   []string
	fields    []fieldDecoder
	keyLength int
	edits     editAllocator
}

type fieldDecoder struct {
	// name and offset locate the field in an edit, and place is its index in the decoder's columns.
	name   string
	offset uintptr
	place  int
	column catalog.Column
	typ    reflect.Type
	parse  parseFunc
}

func newRowDecoder(declared *Table, t *catalog.Table) (*rowDecoder, error) {
	keys, keyNames, err := column.KeyFields(declared.key, t, t.PrimaryKey)
	if err != nil {
		return nil, err
	}
	if !slices.Equal(slices.Sorted(slices.Values(keyNames)), slices.Sorted(slices.Values(t.PrimaryKey))) {
		return nil, fmt.Errorf("the primary key is (%s), but the key type %v has (%s); use a struct with one field for each column of the key",
			catalog.QuoteAll(t.PrimaryKey), declared.key.Type, catalog.QuoteAll(keyNames))
	}
	valueNames, err := declared.fields.Match(t)
	if err != nil {
		return nil, err
	}
	d := &rowDecoder{table: declared, columns: slices.Clone(t.PrimaryKey), keyLength: len(keys), edits: declared.newEdits()}
	names, parsers := slices.Concat(keyNames, valueNames), parsers{pgtype.NewMap()}
	for i, f := range slices.Concat(keys, declared.fields.Fields) {
		c, part := t.Columns[slices.Index(t.ColumnNames(), names[i])], declared.value
		if i < d.keyLength {
			part = declared.key
		}
		parse := parsers.nullable(f.Type, c.Type)
		field, direct := f.Direct()
		switch kind := f.Type.Kind(); {
		case !direct:
			return nil, fmt.Errorf("field %s is reached through a pointer to a struct; use the struct itself", f.GoName)
		case parse == nil:
			return nil, fmt.Errorf("field %s of type %v cannot hold column %q of type %s; change the type of the field, or implement sql.Scanner", f.GoName, f.Type, c.Name, c.Declared)
		case i < d.keyLength && (kind == reflect.Float32 || kind == reflect.Float64):
			return nil, fmt.Errorf("a %v could round different values of column %q to one key; use a string", f.Type, c.Name)
		case !slices.Contains(d.columns, c.Name):
			d.columns = append(d.columns, c.Name)
		}
		d.fields = append(d.fields, fieldDecoder{part.Name + "." + f.GoName, part.Offset + field.Offset(), slices.Index(d.columns, c.Name), c, f.Type, parse})
	}
	return d, nil
}

func (f *fieldDecoder) hasJSON() bool {
	oid := f.column.Type.Scalar().OID
	return oid == pgtype.JSONOID || oid == pgtype.JSONBOID
}

// members returns the paths of the nested fields if the column has JSON, whose other members are dropped.
func (f *fieldDecoder) members() []string {
	if !f.hasJSON() {
		return nil
	}
	return memberPaths(f.typ, f.name)
}

func memberPaths(t reflect.Type, root string) (paths []string) {
	visitTypes(t, root, nil, func(path string, _ reflect.Type) {
		if path != root {
			paths = append(paths, path)
		}
	})
	return slices.Compact(paths)
}

// conversions returns columnSchema.Conversions. It omits the size of an integer and a pointer that only
// admits NULL, because neither changes a value that was read without an error.
func (f *fieldDecoder) conversions() map[string]string {
	all := map[string]string{}
	visitTypes(f.typ, f.name, nil, func(path string, t reflect.Type) {
		word := t.Kind().String()
		parsesText := column.Implements(t, scannerType) || column.Implements(t, textUnmarshalerType)
		switch {
		case parsesText, f.hasJSON() && column.Implements(t, jsonUnmarshalerType):
			word = t.String()
		case t.Kind() >= reflect.Int && t.Kind() <= reflect.Uint64:
			word = "integer"
		case t.Kind() == reflect.Pointer && (len(all) == 0 || !f.hasJSON()): // Within a document, every type takes null.
			if e := t.Elem(); e.Kind() != reflect.Slice && e.Kind() != reflect.Map && !column.Implements(e, scannerType) {
				return
			}
		}
		all[path] = strings.TrimSpace(all[path] + " " + word)
	})
	if f.hasDecimalText() { // Stored rows without this mark hold the Go number, so they are read again.
		all[f.name] += " from text"
	}
	return all
}

func (f *fieldDecoder) hasDecimalText() bool {
	return column.HasDecimalText(f.typ, f.column.Type, scannerType)
}

// visitTypes visits t and the types within it. An element has the path of its container. The named
// types in outer are not entered again.
func visitTypes(t reflect.Type, path string, outer []reflect.Type, visit func(string, reflect.Type)) {
	visit(path, t)
	if t.Name() != "" && slices.Contains(outer, t) {
		return
	}
	outer = append(outer, t)
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		visitTypes(t.Elem(), path, outer, visit)
	case reflect.Struct:
		for f := range t.Fields() {
			if tag := f.Tag.Get("json"); tag != "-" && (f.IsExported() || f.Anonymous) {
				member := path + "." + f.Name
				if name, _, _ := strings.Cut(tag, ","); name != "" {
					member += "(" + name + ")"
				}
				visitTypes(f.Type, member, outer, visit)
			}
		}
	}
}

// add appends an edit to a batch. row has the text of each column, and is nil for an edit of all rows. A
// row with a bad value is deleted, so that its previous value does not stay if the row is set aside.
func (d *rowDecoder) add(b *fetched, kind tables.EditKind, generation uint32, row [][]byte) {
	var fields []fieldDecoder
	switch kind {
	case tables.Set:
		fields = d.fields
	case tables.Delete:
		fields = d.fields[:d.keyLength]
	}
	d.addFields(b, kind, generation, row, fields)
}

// addFields is add for some of the fields, which begin with those of the key. It reports whether they are valid.
func (d *rowDecoder) addFields(b *fetched, kind tables.EditKind, generation uint32, row [][]byte, fields []fieldDecoder) bool {
	edit, address := d.edits.next(kind, generation)
	for i := range fields {
		f := &fields[i]
		if err := f.parse(row[f.place], unsafe.Add(address, f.offset)); err != nil {
			b.bad = append(b.bad, undecodable{len(b.ends), d.badRecord(row, f, err)})
			if i >= d.keyLength {
				d.add(b, tables.Delete, 0, row)
			}
			return false
		}
	}
	b.records = append(b.records, Record{d.table.index, edit})
	return true
}

func (d *rowDecoder) keyText(row [][]byte) string {
	return string(bytes.Join(row[:d.keyLength], []byte(", ")))
}

func (d *rowDecoder) badRecord(row [][]byte, f *fieldDecoder, cause error) connector.BadRecord {
	texts := map[string]*string{}
	for i, name := range d.columns {
		texts[name] = nil
		if row[i] != nil {
			texts[name] = new(keptText(row[i], cause))
		}
	}
	return connector.BadRecord{
		Record: texts, Key: d.keyText(row), EventTime: connector.NoTimestamp,
		Err: fmt.Errorf("column %q of table %s does not fit its field: %w", f.column.Name, d.table.name, printable.Cause(cause)),
	}
}

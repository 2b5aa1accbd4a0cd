package postgres

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unsafe"

	"github.com/weirstream/weir/internal/columns"
)

// recordType lists the fields of a record type that fill columns.
type recordType struct {
	typ    reflect.Type
	fields []field
}

type field struct {
	// goName is the field's name in Go, and name is what its column is matched with.
	goName string
	name   columns.Field
	typ    reflect.Type
	// pointers holds the offset of each pointer on the way from the record to the field.
	pointers []uintptr
	// offset is the field's offset after the last pointer.
	offset uintptr
}

func newRecordType(t reflect.Type) (*recordType, error) {
	root := t
	if t.Kind() == reflect.Pointer {
		root = t.Elem()
	}
	if root.Kind() != reflect.Struct {
		return nil, fmt.Errorf("the record type %v is not a struct; map the records to a struct with one field for each column", t)
	}
	r := &recordType{typ: t}
	// closed holds the embedded fields whose own fields are not columns.
	var closed [][]int
	for _, f := range reflect.VisibleFields(root) {
		if slices.ContainsFunc(closed, func(c []int) bool { return len(c) < len(f.Index) && slices.Equal(c, f.Index[:len(c)]) }) {
			continue
		}
		tag, _, _ := strings.Cut(f.Tag.Get("db"), ",")
		if f.Anonymous && tag == "" && isFlattened(f.Type) {
			continue
		}
		closed = append(closed, f.Index)
		if f.IsExported() && tag != "-" {
			pointers, offset := locate(t, f.Index)
			r.fields = append(r.fields, field{goName: f.Name, name: columns.FieldOf(f, tag), typ: f.Type, pointers: pointers, offset: offset})
		}
	}
	if len(r.fields) == 0 {
		return nil, fmt.Errorf("the record type %v has no exported field to write; export one field for each column", t)
	}
	if name := ambiguousField(root, root, nil); name != "" {
		return nil, fmt.Errorf("the record type %v embeds several fields named %s, so Go hides all of them; rename them", t, name)
	}
	return r, nil
}

// isFlattened reports whether the fields of an embedded type are columns of their own.
func isFlattened(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t.Kind() == reflect.Struct && t != timeType && !implements(t, valuerType)
}

// ambiguousField returns the name of a field of t, a struct that root embeds, that would be omitted
// because root has several fields with that name at the same depth. It returns "" if there is none.
func ambiguousField(root, t reflect.Type, visited []reflect.Type) string {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if slices.Contains(visited, t) {
		return ""
	}
	for f := range t.Fields() {
		tag := f.Tag.Get("db")
		if f.Anonymous && tag == "" && isFlattened(f.Type) {
			if name := ambiguousField(root, f.Type, append(visited, t)); name != "" {
				return name
			}
		} else if _, visible := root.FieldByName(f.Name); !visible && f.IsExported() && tag != "-" {
			return f.Name
		}
	}
	return ""
}

func locate(t reflect.Type, index []int) (pointers []uintptr, offset uintptr) {
	for _, i := range index {
		if t.Kind() == reflect.Pointer {
			pointers, offset, t = append(pointers, offset), 0, t.Elem()
		}
		offset, t = offset+t.Field(i).Offset, t.Field(i).Type
	}
	return pointers, offset
}

// in returns the address of the field in a record, or nil if a pointer on the way is nil.
func (f *field) in(record unsafe.Pointer) unsafe.Pointer {
	for _, offset := range f.pointers {
		if record = *(*unsafe.Pointer)(unsafe.Add(record, offset)); record == nil {
			return nil
		}
	}
	return unsafe.Add(record, f.offset)
}

// match returns the name of each field's column.
func (r *recordType) match(t *table) ([]string, error) {
	wanted := make([]columns.Field, len(r.fields))
	for i, f := range r.fields {
		wanted[i] = f.name
	}
	available := t.columnNames()
	found, err := columns.Match(wanted, available, "db")
	if err != nil {
		return nil, err
	}
	names := make([]string, len(found))
	for i, at := range found {
		if at == columns.Missing {
			return nil, fmt.Errorf(`field %s has no column %q; the columns are %s; add the column, name another with the tag db:"column", or omit the field with db:"-"`,
				r.fields[i].goName, wanted[i].Name, columns.List(available))
		}
		if other := slices.Index(found, at); other < i {
			return nil, fmt.Errorf(`the fields %s and %s both fill column %q; omit one of them with the tag db:"-"`, r.fields[other].goName, r.fields[i].goName, available[at])
		}
		names[i] = available[at]
	}
	return names, nil
}

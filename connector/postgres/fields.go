package postgres

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"unsafe"

	"github.com/weirstream/weir/connector/internal/columns"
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
	all, err := structFields(root)
	if err != nil {
		return nil, fmt.Errorf("the record type %v %w", t, err)
	}
	r := &recordType{typ: t}
	for _, f := range all {
		if f.TagName == "-" || slices.ContainsFunc(all, f.isOverriddenBy) {
			continue
		}
		if slices.ContainsFunc(all, func(g structField) bool {
			return g.TagName != "-" && g.Path != f.Path && len(g.Index) == len(f.Index) && f.hasNamesOf(g)
		}) {
			return nil, fmt.Errorf("the record type %v embeds several fields named %s; rename them, or name their columns with the tag db", t, f.Name)
		}
		pointers := f.Pointers
		if root != t {
			pointers = slices.Concat([]uintptr{0}, pointers)
		}
		r.fields = append(r.fields, field{goName: f.Path, name: columns.FieldOf(f.StructField, f.TagName), typ: f.Type, pointers: pointers, offset: f.Offset})
	}
	if len(r.fields) == 0 {
		return nil, fmt.Errorf("the record type %v has no exported field to write; export one field for each column", t)
	}
	return r, nil
}

// structField is an exported field of a record or of a struct that the record embeds.
type structField struct{ columns.Member }

// structFields lists the fields of t, including the excluded fields, which can override others.
func structFields(t reflect.Type) (fields []structField, _ error) {
	walk := columns.Walk{Tag: "db", Pointers: columns.AllPointers, IsValue: func(t reflect.Type) bool { return !isFlattened(t) }}
	for _, m := range walk.All(t) {
		switch {
		case m.Anonymous && m.TagName == "" && isLock(m.Type):
		case m.IsExported():
			fields = append(fields, structField{m})
		case m.TagName != "-" && (m.TagName != "" || m.Anonymous && isValue(m.Type)):
			return nil, fmt.Errorf(`has the unexported field %s, which cannot fill a column; give it an exported name, or omit it with the tag db:"-"`, m.Path)
		}
	}
	return fields, nil
}

// hasNamesOf reports whether both fields ask for the same column by the same Go name.
func (f structField) hasNamesOf(g structField) bool {
	return f.Name == g.Name && f.column() == g.column()
}

// column returns the name that the field asks for, without case and underscores.
func (f structField) column() string {
	jsonName, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	names := slices.DeleteFunc([]string{f.TagName, jsonName, f.Name}, func(name string) bool { return name == "" || name == "-" })
	return strings.ToLower(strings.ReplaceAll(names[0], "_", ""))
}

func isLock(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t == reflect.TypeFor[sync.Mutex]() || t == reflect.TypeFor[sync.RWMutex]()
}

// isOverriddenBy reports whether g is an outer field that takes the column of f, or omits an
// untagged f.
func (f structField) isOverriddenBy(g structField) bool {
	return len(g.Index) < len(f.Index) && (f.hasNamesOf(g) || f.Name == g.Name && f.TagName == "" && g.TagName == "-")
}

// isFlattened reports whether the fields of an embedded type are columns of their own. A struct that
// has only unexported fields, such as time.Time or netip.Addr, is one value.
func isFlattened(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t.Kind() == reflect.Struct && (!implements(t, valuerType) || inheritsPartially(t, valuerType)) && (t.NumField() == 0 || hasExportedField(t, nil))
}

// hasExportedField reports whether t, or a struct that it embeds, has an exported field.
func hasExportedField(t reflect.Type, outer []reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct || slices.Contains(outer, t) {
		return false
	}
	for f := range t.Fields() {
		if f.IsExported() || f.Anonymous && hasExportedField(f.Type, append(outer, t)) {
			return true
		}
	}
	return false
}

// isValue reports whether a type has a method that converts it to the value of a column.
func isValue(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return implements(t, valuerType) || implements(t, textMarshalerType)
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

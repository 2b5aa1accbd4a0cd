package column

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/weirstream/weir/connector/internal/columns"
	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// RecordType lists the fields of a record type that fill columns.
type RecordType struct {
	Type   reflect.Type
	Fields []Field
}

// Field is a field of a record that fills a column.
type Field struct {
	// GoName is the field's name in Go, and name is what its column is matched with.
	GoName string
	name   columns.Field
	Type   reflect.Type
	// Path locates the field in a record, and index is the sequence that it was made from.
	erased.Path
	index []int
}

// NewRecordType lists the fields of a struct, or of a pointer to a struct.
func NewRecordType(t reflect.Type) (*RecordType, error) {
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
	r := &RecordType{Type: t}
	for _, f := range all {
		if f.TagName == "-" || slices.ContainsFunc(all, f.isOverriddenBy) {
			continue
		}
		if slices.ContainsFunc(all, func(g structField) bool {
			return g.TagName != "-" && g.Path != f.Path && len(g.Index) == len(f.Index) && f.hasNamesOf(g)
		}) {
			return nil, fmt.Errorf("the record type %v embeds several fields named %s; rename them, or name their columns with the tag db", t, f.Name)
		}
		r.Fields = append(r.Fields, Field{GoName: f.Path, name: columns.FieldOf(f.StructField, f.TagName), Type: f.Type, Path: erased.PathOf(t, f.Index...), index: f.Index})
	}
	if len(r.Fields) == 0 {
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
		case m.TagName == "-":
		case m.TagName != "", m.Anonymous && isValue(m.Type):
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
	omitsUntagged := f.Name == g.Name && f.TagName == "" && g.TagName == "-"
	return len(g.Index) < len(f.Index) && (f.hasNamesOf(g) || omitsUntagged)
}

// isFlattened reports whether the fields of an embedded type are columns of their own. A struct that
// has only unexported fields, such as time.Time or netip.Addr, is one value.
func isFlattened(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return false
	}
	encodesItself := Implements(t, valuerType) && !InheritsPartially(t, valuerType)
	return !encodesItself && (t.NumField() == 0 || hasExportedField(t, nil))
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
		if f.IsExported() {
			return true
		}
		if f.Anonymous && hasExportedField(f.Type, append(outer, t)) {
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
	return Implements(t, valuerType) || Implements(t, textMarshalerType)
}

// Within returns the field as a part of the struct outer, whose field i is the record or points to it.
func (f Field) Within(outer reflect.Type, i int) Field {
	f.index = slices.Concat([]int{i}, f.index)
	f.Path = erased.PathOf(outer, f.index...)
	return f
}

// Match returns the name of each field's column.
func (r *RecordType) Match(t *catalog.Table) ([]string, error) {
	wanted := make([]columns.Field, len(r.Fields))
	for i, f := range r.Fields {
		wanted[i] = f.name
	}
	available := t.ColumnNames()
	found, err := columns.Match(wanted, available, "db")
	if err != nil {
		return nil, err
	}
	names := make([]string, len(found))
	for i, at := range found {
		if at == columns.Missing {
			return nil, fmt.Errorf(`field %s has no column %q; the columns are %s; add the column, name another with the tag db:"column", or omit the field with db:"-"`,
				r.Fields[i].GoName, wanted[i].Name, columns.List(available))
		}
		if other := slices.Index(found, at); other < i {
			return nil, fmt.Errorf(`the fields %s and %s both fill column %q; omit one of them with the tag db:"-"`, r.Fields[other].GoName, r.Fields[i].GoName, available[at])
		}
		names[i] = available[at]
	}
	return names, nil
}

// KeyFields matches the fields of a key, whose offsets count from the start of the key. A key that is a
// single value belongs to the first of keyColumns.
func KeyFields(key reflect.StructField, t *catalog.Table, keyColumns []string) ([]Field, []string, error) {
	if !isFlattened(key.Type) {
		return []Field{{GoName: key.Name, name: columns.FieldOf(key, keyColumns[0]), Type: key.Type, Path: erased.PathOf(key.Type)}}, []string{keyColumns[0]}, nil
	}
	for f := range key.Type.Fields() {
		if !f.IsExported() && !f.Anonymous {
			return nil, nil, fmt.Errorf("the field %s of the key type %v is unexported, so different keys would share a row; export it", f.Name, key.Type)
		}
	}
	r, err := NewRecordType(key.Type)
	if err != nil {
		return nil, nil, err
	}
	names, err := r.Match(t)
	return r.Fields, names, err
}

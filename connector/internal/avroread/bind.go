package avroread

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strconv"

	"github.com/twmb/avro"

	"github.com/weirstream/weir/connector/internal/columns"
)

// maxNesting limits how deep the types of a schema are nested. It is the limit of the Avro
// library, and applies to values as well.
const maxNesting = 1000

// binder derives the schema that decodes into a Go type. A record that is read into several
// Go types becomes a record for each.
type binder struct {
	names       map[binding]string
	serial      int
	depth       int
	conversions []avro.SchemaOpt
	defaults    []addedField
	skips       bool
	// columnOf maps the name of a field to that of its column, or to "" if it has several.
	columnOf map[string]string
	unread   string // the first column without a field
	meter    *meter
	err      error
}

type binding struct {
	id int
	t  reflect.Type
}

type addedField struct{ record, field object }

func newBinder(s *Schema) *binder {
	return &binder{names: map[binding]string{}, columnOf: map[string]string{}, meter: newMeter(s.nodes)}
}

func (b *binder) newName() string {
	b.serial++
	return "weir" + strconv.Itoa(b.serial)
}

func (b *binder) bindRoot(n *node, t reflect.Type) (any, error) {
	inner := indirect(t)
	if inner.Kind() != reflect.Struct || len(fieldsOf(inner)) == 0 || n.kind == "string" && isText(inner) {
		return b.bind(n, t, ""), nil
	}
	switch {
	case n.kind == "record" && !isVariableDecimal(n):
		if _, _, err := matchAll(n, inner); err != nil {
			return nil, err
		}
	case n.kind == "union" && t == inner:
		branches := make([]any, len(n.children))
		for i, branch := range n.children {
			branches[i] = b.bind(branch, t, "")
			if branch.kind == "null" {
				branches[i] = b.refuse(fmt.Errorf("the value is null; read it as *%s", t))
			}
		}
		return branches, nil
	case n.kind != "union" && n.kind != "record" && n.logical == "" && n.kind != "null":
		return nil, fmt.Errorf("it is of type %s, not a record", n.kind)
	}
	return b.bind(n, t, ""), nil
}

// bind returns the schema that reads n into t, or skips it if t is nil. tag is the logical
// type in the tag of the field.
func (b *binder) bind(n *node, t reflect.Type, tag string) any {
	b.depth++
	if b.depth > maxNesting {
		b.err = fmt.Errorf("the types of the schema are nested more than %d deep", maxNesting)
	}
	defer func() { b.depth-- }()
	if b.err != nil {
		return "null"
	}
	if n.kind == "union" {
		branches := make([]any, len(n.children))
		for i, branch := range n.children {
			branches[i] = b.bind(branch, t, tag)
		}
		return branches
	}
	b.meter.charge(n, t)
	if t != nil {
		t = indirect(t)
	}
	switch n.kind {
	case "array":
		return object{"type": "array", "items": b.bind(n.children[0], elementOf(t), tag)}
	case "map":
		if t != nil && t.Kind() == reflect.Struct {
			return b.refuse(fmt.Errorf("a map does not fit Go type %s; use a map with string keys", t))
		}
		return object{"type": "map", "values": b.bind(n.children[0], elementOf(t), tag)}
	case "record":
		return b.bindRecord(n, t)
	case "enum":
		if name, ok := b.names[binding{id: n.id}]; ok {
			return name
		}
		b.names[binding{id: n.id}] = b.newName()
		return object{"type": "enum", "name": b.names[binding{id: n.id}], "symbols": n.symbols}
	}
	return b.bindScalar(n, t, tag)
}

// elementOf returns the type that takes the parts of a value that is read into t.
func elementOf(t reflect.Type) reflect.Type {
	if t == nil {
		return nil
	}
	switch t.Kind() {
	case reflect.Slice, reflect.Array, reflect.Map:
		return t.Elem()
	}
	return anyType
}

func (b *binder) bindRecord(n *node, t reflect.Type) any {
	if name, ok := b.names[binding{n.id, t}]; ok {
		return name
	}
	if t != nil && isVariableDecimal(n) && takesDecimal(t) {
		return b.bindVariableDecimal(t)
	}
	isStruct := t != nil && t.Kind() == reflect.Struct
	var fields []field
	var found []int
	if isStruct {
		var err error
		if fields, found, err = matchAll(n, t); err != nil {
			return b.refuse(err)
		}
	}
	name := b.newName()
	b.names[binding{n.id, t}] = name
	record := object{"type": "record", "name": name}
	fieldOf := make([]*field, len(n.columns))
	for i, column := range found {
		if column == columns.Missing {
			b.addDefault(record, fields[i])
		} else {
			fieldOf[column] = &fields[i]
		}
	}
	list := make([]any, len(n.columns))
	for i, column := range n.columns {
		switch f := fieldOf[i]; {
		case f != nil:
			b.noteColumn(f.Name, column)
			list[i] = object{"name": f.Name, "type": b.bind(n.children[i], f.typ, f.logical)}
		case isStruct || t == nil:
			b.skips = true
			b.unread = cmp.Or(b.unread, column)
			unused := "," + strconv.Itoa(i) // No tag can give a field this name.
			b.noteColumn(unused, column)
			list[i] = object{"name": unused, "type": b.bind(n.children[i], nil, "")}
		default:
			b.noteColumn(column, column)
			list[i] = object{"name": column, "type": b.bind(n.children[i], elementOf(t), "")}
		}
	}
	record["fields"] = list
	return record
}

func (b *binder) noteColumn(name, column string) {
	if other, ok := b.columnOf[name]; ok && other != column {
		column = ""
	}
	b.columnOf[name] = column
}

// match returns the fields of a struct and the index of each one's column.
func match(n *node, t reflect.Type) ([]field, []int, error) {
	fields := fieldsOf(t)
	if len(fields) == 0 && t.NumField() > 0 && len(n.columns) > 0 {
		return nil, nil, fmt.Errorf("a record with the columns %s does not fit Go type %s, which has no exported field", columns.List(n.columns), t)
	}
	wanted := make([]columns.Field, len(fields))
	for i, f := range fields {
		wanted[i] = f.Field
	}
	for i, f := range fields {
		for _, alias := range f.aliases {
			taken := slices.ContainsFunc(wanted, func(other columns.Field) bool { return other.Name == alias })
			if !taken && !slices.Contains(n.columns, wanted[i].Name) && slices.Contains(n.columns, alias) {
				wanted[i].Name = alias
			}
		}
	}
	found, err := columns.Match(wanted, n.columns, "avro")
	if err != nil {
		return nil, nil, err
	}
	for i, column := range found {
		if other := slices.Index(found[:i], column); column != columns.Missing && other >= 0 {
			return nil, nil, fmt.Errorf("fields %s and %s have the same json tag; name their columns with avro tags", fields[other].Name, fields[i].Name)
		}
	}
	return fields, found, columns.RequireAny(found, wanted, n.columns, "avro")
}

// matchAll is match, but also returns an error if a field that is neither a pointer nor has a default lacks a column.
func matchAll(n *node, t reflect.Type) ([]field, []int, error) {
	fields, found, err := match(n, t)
	if err != nil {
		return nil, nil, err
	}
	for _, f := range flatten(t) {
		if f.lost {
			return nil, nil, fmt.Errorf(`field %s of %s takes no column, because it is an embedded %s; `+
				`name its column with the tag avro:"name", or leave it out with avro:"-"`, f.Name, describe(t), f.typ)
		}
	}
	for i, f := range fields {
		isRequired := f.preset == nil && f.typ.Kind() != reflect.Pointer
		if isRequired && found[i] == columns.Missing {
			return nil, nil, fmt.Errorf(`there is no column for field %s of %s; the columns are %s; `+
				`name its column with the tag avro:"name", make it optional with a pointer or the tag avro:",default=value", `+
				`or leave it out with avro:"-"`, f.Name, describe(t), columns.List(n.columns))
		}
	}
	return fields, found, nil
}

// describe names a struct in an error.
func describe(t reflect.Type) string {
	if t.Name() == "" {
		return "an unnamed struct"
	}
	return t.String()
}

// addDefault gives a field without a column its default, if it has one.
func (b *binder) addDefault(record object, f field) {
	added, err := f.defaultField(b.newName())
	switch {
	case err != nil:
		b.err = err
	case added != nil:
		b.defaults = append(b.defaults, addedField{record, added})
	}
}

// convert makes a schema pass its raw values through a function.
func (b *binder) convert(schema object, f func(raw any) (any, error)) object {
	logical := b.newName()
	if b.err == nil && len(b.conversions) == maxConversions {
		b.err = fmt.Errorf("more than %d columns need a conversion", maxConversions)
	}
	schema["logicalType"] = logical
	b.conversions = append(b.conversions, avro.CustomType{
		LogicalType: logical,
		Decode:      func(raw any, _ *avro.SchemaNode) (any, error) { return f(raw) },
	})
	return schema
}

// maxConversions limits the time to compile a schema: the library tries each on each type.
const maxConversions = 5000

// refuse returns a schema whose values fail with err.
func (b *binder) refuse(err error) object {
	return b.convert(object{"type": "fixed", "name": b.newName(), "size": 0}, func(any) (any, error) { return nil, err })
}

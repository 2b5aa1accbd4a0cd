package avroread

import (
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/twmb/avro"
)

// defaultField returns a field of a schema that always has the default of f, or nil if that
// is the zero value. The names of the types that it defines begin with prefix.
func (f field) defaultField(prefix string) (object, error) {
	if !f.hasDefault() {
		return nil, nil
	}
	d := defaultTypes{prefix: prefix, names: map[reflect.Type]string{}}
	typ := d.typeOf(f, indirect(f.typ), 0)
	out := object{"name": f.Name, "type": typ, "default": f.defaultValue(typ)}
	schema, err := compile(object{"type": "record", "name": "r", "fields": []any{out}}, nil)
	var encoded []byte
	if err == nil {
		encoded, err = schema.Encode(object{})
	}
	if err == nil {
		_, err = schema.Decode(encoded, reflect.New(reflect.MapOf(reflect.TypeFor[string](), f.typ)).Interface())
	}
	if err != nil {
		return nil, fmt.Errorf("the default %q does not fit field %s of type %s: %w", *f.preset, f.Name, f.typ, err)
	}
	return out, nil
}

func (f field) hasDefault() bool { return f.preset != nil && strings.TrimSpace(*f.preset) != "null" }

// defaultValue returns the default of f for an Avro type. Text needs no quotes.
func (f field) defaultValue(typ any) any {
	text := strings.TrimSpace(*f.preset)
	o, _ := typ.(object)
	isString := o["type"] == "string" || o["type"] == "bytes"
	if json.Valid([]byte(text)) && (!isString || text[0] == '"') {
		return json.RawMessage(text)
	}
	return *f.preset
}

// defaultTypes derives the Avro types in which the default of one field is written.
type defaultTypes struct {
	prefix string
	names  map[reflect.Type]string
}

// maxCollections limits the lists and maps in a row, which ends types such as `type T []T`.
const maxCollections = 50

// typeOf returns the Avro type for t, which is the type of f or of its elements.
func (d defaultTypes) typeOf(f field, t reflect.Type, depth int) any {
	if leaf := f.defaultLeaf(t); leaf != nil {
		return leaf
	}
	switch kind := t.Kind(); {
	case isText(t) || depth > maxCollections:
	case kind == reflect.Pointer && indirect(t).Kind() != reflect.Pointer:
		return []any{"null", d.typeOf(f, indirect(t), depth)}
	case kind == reflect.Slice || kind == reflect.Array:
		return object{"type": "array", "items": d.typeOf(f, t.Elem(), depth+1)}
	case kind == reflect.Map:
		return object{"type": "map", "values": d.typeOf(f, t.Elem(), depth+1)}
	case kind == reflect.Struct:
		return d.namedType(t)
	}
	return object{"type": "string"}
}

// namedType returns the definition of a struct the first time, and its name after that.
func (d defaultTypes) namedType(t reflect.Type) any {
	if name, ok := d.names[t]; ok {
		return name
	}
	name := d.prefix + "_" + strconv.Itoa(len(d.names))
	d.names[t] = name
	if t == reflect.TypeFor[avro.Duration]() {
		return object{"type": "fixed", "name": name, "size": 12, "logicalType": "duration"}
	}
	fields := []any{}
	for _, f := range fieldsOf(t) {
		typ := d.typeOf(f, f.typ, 0)
		out := object{"name": f.Name, "type": typ}
		union, optional := typ.([]any)
		if optional {
			typ, out["default"] = union[1], nil
		}
		if f.hasDefault() {
			out["default"] = f.defaultValue(typ)
		}
		fields = append(fields, out)
	}
	return object{"type": "record", "name": name, "fields": fields}
}

// defaultLeaf returns the Avro type for a t that is a time, a number, a boolean or bytes,
// unless it is written as text. It returns nil for other types.
func (f field) defaultLeaf(t reflect.Type) object {
	logical := f.logical
	switch t {
	case timeType:
		logical = cmp.Or(logical, "timestamp-millis")
	case durationType:
		logical = cmp.Or(logical, "time-millis")
	}
	switch {
	case units[logical].kind != "" && !hasElements(t):
		return object{"type": units[logical].kind, "logicalType": logical}
	case t == ratType:
		return object{"type": "bytes", "logicalType": "decimal", "precision": maxScale, "scale": f.scale}
	case isText(t) && writesText(t):
	case t.Kind() == reflect.Bool:
		return object{"type": "boolean"}
	case isInteger(t):
		return object{"type": "long"}
	case isFloat(t):
		return object{"type": "double"}
	case isBytes(t) && !isText(t):
		return object{"type": "bytes"}
	}
	return nil
}

func writesText(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return p.Implements(reflect.TypeFor[encoding.TextMarshaler]()) || p.Implements(reflect.TypeFor[encoding.TextAppender]())
}

func hasElements(t reflect.Type) bool {
	kind := t.Kind()
	return kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Array || kind == reflect.Map
}

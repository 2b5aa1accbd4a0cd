package codec

import (
	"encoding/json"
	"reflect"

	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// fieldPlan describes how the fieldwise codec encodes one type.
type fieldPlan struct {
	kind nodeKind
	// elem is the target of a pointer, the element of a list or the value of a map.
	elem *fieldPlan
	// key is the key of a map.
	key    *fieldPlan
	fields []nodeField
	// name is the name of a record in the schema.
	name string
	// toJSON is set at the root if the decoded values go on to be stored as JSON.
	toJSON bool
}

type nodeField struct {
	index int
	node  *fieldPlan
}

type nodeKind uint8

const (
	boolNode nodeKind = iota
	intNode
	uintNode
	float32Node
	float64Node
	stringNode
	bytesNode
	fixedNode
	appendedTextNode
	textNode
	binaryNode
	jsonNode
	pointerNode
	listNode
	// mapNode is an Avro map if the keys are strings, and otherwise an array of
	// records of key and value. Both have the same encoding.
	mapNode
	recordNode
)

// object is a JSON object of an Avro schema.
type object = map[string]any

// maxUnnamedDepth ends the planning of types such as `type T []T`, which Avro
// cannot describe.
const maxUnnamedDepth = 50

// planner builds the nodes and the Avro schema of a type.
type planner struct {
	records map[reflect.Type]*fieldPlan
	// names are the names of Avro types that are in use.
	names map[string]bool
}

// plan returns the node and the schema of t. depth counts the pointers, lists and
// maps since the enclosing struct.
func (p *planner) plan(t reflect.Type, path string, depth int) (*fieldPlan, any, error) {
	if n, tree := planLeaf(t); n != nil {
		return n, tree, nil
	}
	if depth > maxUnnamedDepth {
		return nil, nil, unstorableError(path, "it contains itself without a struct in between")
	}
	switch t.Kind() {
	case reflect.Struct:
		return p.record(t, path)
	case reflect.Map:
		return p.mapping(t, path, depth)
	case reflect.Pointer:
		elem, tree, err := p.plan(t.Elem(), path, depth+1)
		if _, union := tree.([]any); !union { // Avro has no union within a union.
			tree = []any{"null", tree}
		}
		return &fieldPlan{kind: pointerNode, elem: elem}, tree, err
	case reflect.Slice, reflect.Array:
		if t.Elem().Kind() != reflect.Uint8 || marshaler.Text(t.Elem()) {
			elem, tree, err := p.plan(t.Elem(), path, depth+1)
			return &fieldPlan{kind: listNode, elem: elem}, object{"type": "array", "items": tree}, err
		}
		if t.Kind() == reflect.Slice {
			return &fieldPlan{kind: bytesNode}, "bytes", nil
		}
		return &fieldPlan{kind: fixedNode}, object{"type": "fixed", "name": uniqueName(p.names, "bytes_"), "size": t.Len()}, nil
	}
	return nil, nil, unstorableError(path, "a value of type "+t.String()+" cannot be stored")
}

// planLeaf plans a type that is stored without looking at its parts. It returns
// nil for other types.
func planLeaf(t reflect.Type) (*fieldPlan, any) {
	leaf := func(kind nodeKind, tree any) (*fieldPlan, any) { return &fieldPlan{kind: kind}, tree }
	switch {
	case t == timeType:
		return leaf(appendedTextNode, object{"type": "string", "logicalType": logicalTime})
	case t == durationType:
		return leaf(intNode, object{"type": "long", "logicalType": logicalDuration})
	case marshaler.Text(t) && marshaler.AppendsText(t):
		return leaf(appendedTextNode, "string")
	case marshaler.Text(t):
		return leaf(textNode, "string")
	case t.Kind() == reflect.Struct && marshaler.Binary(t):
		return leaf(binaryNode, "bytes")
	case t.Kind() == reflect.Struct && marshaler.JSON(t) && hasUnexportedField(t):
		return leaf(jsonNode, "string")
	}
	switch t.Kind() {
	case reflect.Bool:
		return leaf(boolNode, "boolean")
	case reflect.Int8, reflect.Int16, reflect.Int32:
		return leaf(intNode, "int")
	case reflect.Int, reflect.Int64:
		return leaf(intNode, "long")
	case reflect.Uint8, reflect.Uint16:
		return leaf(uintNode, "int")
	case reflect.Uint32:
		return leaf(uintNode, "long")
	case reflect.Uint:
		return leaf(uintNode, object{"type": "long", "logicalType": logicalUint})
	case reflect.Uint64:
		return leaf(uintNode, object{"type": "long", "logicalType": logicalUint64})
	case reflect.Float32:
		return leaf(float32Node, "float")
	case reflect.Float64:
		return leaf(float64Node, "double")
	case reflect.String:
		return leaf(stringNode, "string")
	}
	return nil, nil
}

func hasUnexportedField(t reflect.Type) bool {
	for f := range t.Fields() {
		if !f.IsExported() && !marshaler.Omitted(f) {
			return true
		}
	}
	return false
}

func (p *planner) mapping(t reflect.Type, path string, depth int) (*fieldPlan, any, error) {
	n := &fieldPlan{kind: mapNode, key: &fieldPlan{kind: stringNode}}
	var keys, values any
	var err error
	if t.Key().Kind() != reflect.String {
		if n.key, keys, err = p.plan(t.Key(), path+"[key]", depth+1); err != nil {
			return nil, nil, err
		}
	}
	if n.elem, values, err = p.plan(t.Elem(), path+"[]", depth+1); keys == nil {
		return n, object{"type": "map", "values": values}, err
	}
	return n, object{"type": "array", "items": object{
		"type": "record", "name": uniqueName(p.names, "entry"),
		"fields": []object{{"name": "key", "type": keys}, {"name": "value", "type": values}},
	}}, err
}

func (p *planner) record(t reflect.Type, path string) (*fieldPlan, any, error) {
	if n := p.records[t]; n != nil {
		return n, n.name, nil
	}
	n := &fieldPlan{kind: recordNode, name: uniqueName(p.names, t.Name())}
	p.records[t] = n
	fields, names := []object{}, map[string]bool{}
	for f := range t.Fields() {
		if marshaler.Omitted(f) {
			continue
		}
		at := path + "." + f.Name
		if !f.IsExported() && !f.Anonymous {
			return nil, nil, unstorableError(at, unexportedField)
		}
		inner, tree, err := p.plan(f.Type, at, 0)
		if err != nil {
			return nil, nil, err
		}
		n.fields = append(n.fields, nodeField{f.Index[0], inner})
		fields = append(fields, fieldSchema(f, tree, inner, names))
	}
	return n, object{"type": "record", "name": n.name, "fields": fields}, nil
}

// fieldSchema returns the schema of a field, with the name, aliases and default of
// its tag. Logical types in the tag are ignored: values are stored exactly.
func fieldSchema(f reflect.StructField, tree any, n *fieldPlan, names map[string]bool) object {
	name, aliases, preset := schema.FieldTag(f.Tag.Get("avro"))
	if name == "" {
		name = f.Name
	}
	field := object{"name": uniqueName(names, name), "type": tree}
	if len(aliases) > 0 {
		field["aliases"] = aliases
	}
	switch {
	case preset == nil:
	case json.Valid([]byte(*preset)) && (n.kind != stringNode || (*preset)[0] == '"'):
		field["default"] = json.RawMessage(*preset)
	default:
		field["default"] = *preset
	}
	return field
}

// uniqueName returns a valid Avro name that is not in taken, and adds it.
func uniqueName(taken map[string]bool, name string) string {
	name = recordName(name)
	for taken[name] {
		name += "_"
	}
	taken[name] = true
	return name
}

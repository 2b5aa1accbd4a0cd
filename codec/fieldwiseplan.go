package codec

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"

	"github.com/weirstream/weir/internal/encoding/exact"
	"github.com/weirstream/weir/internal/encoding/messagejson"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/marshaler"
	"github.com/weirstream/weir/internal/gotype/typewalk"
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
	// message is set for a messageNode.
	message *typewalk.Message
	// dropped is nil unless the node is a jsonNode of a message.
	dropped *messagejson.DroppedMembers
	// toJSON is set at the root if the decoded values go on to be stored as JSON.
	toJSON bool
	// zeroIsEmpty and writable are as in exact.Part.
	zeroIsEmpty bool
	writable    [][]int
}

type nodeField struct {
	index int
	node  *fieldPlan
	// zeroIfNil is true for exact.ZeroIfNil.
	zeroIfNil bool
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
	// timeNode is a time as the library writes it, exactTimeNode one in the row form, and zonedTimeNode one
	// in an exact form.
	timeNode
	exactTimeNode
	zonedTimeNode
	appendedTextNode
	textNode
	binaryNode
	// jsonNode calls the JSON methods of a type, and anyJSONNode calls encoding/json.
	jsonNode
	anyJSONNode
	messageNode
	// pointerNode is a chain of pointers as one union, and optionalNode is a single pointer.
	pointerNode
	optionalNode
	// nilableNode is a union of null and the slice or the map that elem describes.
	nilableNode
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
	// layout selects an exact form, unless it is nil.
	layout *exact.Layout
	// row keeps nil apart from empty, and without a layout selects the row form. inexact is then true if the
	// default codec could change a value.
	row, inexact bool
	// ignoresBinary is true if the row form stores the fields of a struct that has MarshalBinary.
	ignoresBinary bool
	// unlikeLibrary is true if the Avro library would use the text methods of other values than the row form.
	unlikeLibrary bool
}

func newPlanner(row bool) *planner {
	return &planner{records: map[reflect.Type]*fieldPlan{}, names: map[string]bool{boxName: true}, row: row}
}

// plan returns the node and the schema of t. depth counts the pointers, lists and
// maps since the enclosing struct.
func (p *planner) plan(t reflect.Type, path string, depth int) (*fieldPlan, any, error) {
	if p.layout != nil {
		return p.planExact(t, path, depth)
	}
	if p.row && typewalk.IsTime(t) && (t == timeType || !marshaler.Text(t)) {
		p.inexact = true
		return &fieldPlan{kind: exactTimeNode}, object{"type": "string", "logicalType": logicalTime}, nil
	}
	p.unlikeLibrary = p.unlikeLibrary || appendsText(t) && !isTextual(t)
	n, tree, err := p.planNotNil(t, path, depth)
	if p.row && err == nil && (t.Kind() == reflect.Slice || t.Kind() == reflect.Map) {
		p.inexact = true
		n, tree = nilable(n, tree)
	}
	return n, tree, err
}

// planNotNil is plan for an encoding in which a nil slice or map is empty.
func (p *planner) planNotNil(t reflect.Type, path string, depth int) (*fieldPlan, any, error) {
	switch n, tree := planLeaf(t); {
	case n == nil:
	case p.row && n.kind == binaryNode && !hasUnexportedField(t): // The library stores the fields of such a struct.
		p.ignoresBinary = true
	default:
		return n, tree, nil
	}
	return p.planParts(t, path, depth)
}

// isByte reports whether a list of elem is stored as bytes.
func (p *planner) isByte(elem reflect.Type) bool {
	if p.layout != nil {
		return elem.Kind() == reflect.Uint8 && p.layout.Parts[elem].Leaf == exact.NoLeaf
	}
	return elem.Kind() == reflect.Uint8 && !marshaler.Text(elem)
}

// planParts plans a type that is not a leaf.
func (p *planner) planParts(t reflect.Type, path string, depth int) (*fieldPlan, any, error) {
	if depth > maxUnnamedDepth {
		return nil, nil, unstorableError(path, "it contains itself without a struct in between")
	}
	switch t.Kind() {
	case reflect.Struct:
		return p.record(t, path)
	case reflect.Map:
		return p.mapping(t, path, depth)
	case reflect.Pointer:
		return p.pointer(t, path, depth)
	case reflect.Slice, reflect.Array:
		if !p.isByte(t.Elem()) {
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
	switch {
	case t == timeType:
		return leaf(timeNode, object{"type": "string", "logicalType": logicalTime})
	case marshaler.Text(t) && marshaler.AppendsText(t):
		return leaf(appendedTextNode, "string")
	case marshaler.Text(t):
		return leaf(textNode, "string")
	case t.Kind() == reflect.Struct && marshaler.Binary(t):
		return leaf(binaryNode, "bytes")
	case t.Kind() == reflect.Struct && marshaler.JSON(t) && hasUnexportedField(t):
		return &fieldPlan{kind: jsonNode, dropped: messagejson.DroppedMembersOf(t)}, "string"
	}
	return planScalar(t)
}

func leaf(kind nodeKind, tree any) (*fieldPlan, any) { return &fieldPlan{kind: kind}, tree }

// planScalar plans a bool, a number or a string without regard to its methods. It returns nil for other types.
func planScalar(t reflect.Type) (*fieldPlan, any) {
	if t == durationType {
		return leaf(intNode, object{"type": "long", "logicalType": logicalDuration})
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

func (p *planner) pointer(t reflect.Type, path string, depth int) (*fieldPlan, any, error) {
	elem, tree, err := p.plan(t.Elem(), path, depth+1)
	n := &fieldPlan{kind: pointerNode, elem: elem}
	switch _, union := tree.([]any); {
	case !union:
	case p.row:
		n.kind, tree = optionalNode, p.target(tree)
	default: // Avro has no union within a union.
		return n, tree, err
	}
	return n, []any{"null", tree}, err
}

func (p *planner) mapping(t reflect.Type, path string, depth int) (*fieldPlan, any, error) {
	n := &fieldPlan{kind: mapNode, key: &fieldPlan{kind: stringNode}}
	var keys, values any
	var err error
	if t.Key().Kind() != reflect.String {
		if p.layout != nil && exact.Of(t.Key(), p.layout.Form).HasMessage {
			return nil, nil, fmt.Errorf("%s is a map whose keys hold a Protobuf message, which Go compares by its address; use a field of the message as the key", path)
		}
		if n.key, keys, err = p.plan(t.Key(), path+"[key]", depth+1); err != nil {
			return nil, nil, err
		}
	}
	n.elem, values, err = p.plan(t.Elem(), path+"[]", depth+1)
	if keys == nil {
		return n, object{"type": "map", "values": values}, err
	}
	entry := object{
		"type": "record", "name": uniqueName(p.names, "entry"),
		"fields": []object{{"name": "key", "type": keys}, {"name": "value", "type": values}},
	}
	if p.layout != nil {
		entry["doc"] = schema.EntryDoc
	}
	return n, object{"type": "array", "items": entry}, err
}

func (p *planner) record(t reflect.Type, path string) (*fieldPlan, any, error) {
	if n := p.records[t]; n != nil {
		return n, n.name, nil
	}
	if err := refuseMessage(t, path); err != nil {
		return nil, nil, err
	}
	n := &fieldPlan{kind: recordNode, name: uniqueName(p.names, t.Name())}
	p.records[t] = n
	if p.layout != nil {
		fields, err := p.exactFields(n, t, path, map[string]bool{})
		return n, object{"type": "record", "name": n.name, "fields": fields}, err
	}
	fields, names := []object{}, map[string]bool{}
	for f := range t.Fields() {
		if marshaler.Omitted(f) {
			continue
		}
		if f.Anonymous || strings.Contains(f.Tag.Get("avro"), ",inline") {
			// The library stores the fields of an inlined struct, and a nil pointer to one as a zero struct.
			inner := f.Type
			if inner.Kind() == reflect.Pointer {
				p.inexact, inner = true, inner.Elem()
			}
			p.unlikeLibrary = p.unlikeLibrary || inner.Kind() == reflect.Struct && inner != timeType && marshaler.Text(inner)
		}
		at := path + "." + f.Name
		if !f.IsExported() && !f.Anonymous {
			return nil, nil, unstorableError(at, unexportedField)
		}
		inner, tree, err := p.plan(f.Type, at, 0)
		if err != nil {
			return nil, nil, err
		}
		n.fields = append(n.fields, nodeField{index: f.Index[0], node: inner})
		fields = append(fields, fieldSchema(f, tree, inner, names))
	}
	return n, object{"type": "record", "name": n.name, "fields": fields}, nil
}

// fieldSchema returns the schema of a field, with the name, aliases and default of
// its tag. Logical types in the tag are ignored: values are stored exactly.
func fieldSchema(f reflect.StructField, tree any, n *fieldPlan, names map[string]bool) object {
	name, aliases, preset := schema.FieldTag(f.Tag.Get("avro"))
	if name == "" || marshaler.Omitted(f) {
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

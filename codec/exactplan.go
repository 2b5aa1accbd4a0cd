package codec

// This file holds the parts of the planner that follow an exact.Layout.

import (
	"cmp"
	"reflect"

	"github.com/weirstream/weir/internal/encoding/exact"
	"github.com/weirstream/weir/internal/encoding/messagejson"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/jsonfields"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// follow makes p plan an exact form.
func (p *planner) follow(l *exact.Layout) {
	p.layout = l
	for _, reserved := range []string{"null", "boolean", "int", "long", "float", "double", "bytes", "string", "record", "enum", "array", "fixed", "error"} {
		p.names[reserved] = true
	}
}

// planExact is plan for an exact form.
func (p *planner) planExact(t reflect.Type, path string, depth int) (n *fieldPlan, tree any, err error) {
	part := p.layout.Parts[t]
	n, tree = exactLeaf(t, part.Leaf)
	if n == nil {
		n, tree, err = p.planParts(t, path, depth)
	}
	if err != nil {
		return nil, nil, err
	}
	n.zeroIsEmpty = part.ZeroIsEmpty
	if p.row && (t.Kind() == reflect.Slice || t.Kind() == reflect.Map) {
		n, tree = nilable(n, tree)
	}
	n.writable = part.Writable
	return n, tree, nil
}

// exactLeaf is planLeaf for an exact form.
func exactLeaf(t reflect.Type, kind exact.Leaf) (*fieldPlan, any) {
	switch kind {
	case exact.Time:
		return &fieldPlan{kind: zonedTimeNode}, object{"type": "string", "logicalType": schema.ZonedTimeType}
	case exact.AppendedText:
		return &fieldPlan{kind: appendedTextNode}, "string"
	case exact.Text:
		return &fieldPlan{kind: textNode}, "string"
	case exact.Binary:
		return &fieldPlan{kind: binaryNode}, "bytes"
	case exact.Message:
		return planMessage(t)
	case exact.JSON:
		n := &fieldPlan{kind: anyJSONNode}
		if marshaler.JSONPair(t) {
			n.kind = jsonNode
			n.dropped = messagejson.DroppedMembersOf(t)
		}
		return n, object{"type": "string", "logicalType": schema.JSONType}
	}
	return planScalar(t)
}

// exactFields adds the fields of the struct t to n, and returns their schemas. names has the names that the
// record already uses.
func (p *planner) exactFields(n *fieldPlan, t reflect.Type, path string, names map[string]bool) ([]object, error) {
	fields := []object{}
	for i, use := range p.layout.Parts[t].Fields {
		f := t.Field(i)
		at := path + "." + f.Name
		var inner *fieldPlan
		var tree any
		var err error
		switch {
		case use == exact.Omitted:
			continue
		case !f.IsExported() && !f.Anonymous:
			err = unstorableError(at, unexportedField)
		case use == exact.AsJSON:
			inner, tree = exactLeaf(f.Type, exact.JSON)
		case p.layout.Flattens(f):
			var flattened []object
			inner = &fieldPlan{kind: recordNode}
			flattened, err = p.exactFields(inner, f.Type, at, names)
			fields = append(fields, flattened...)
		default:
			inner, tree, err = p.plan(f.Type, at, 0)
		}
		if err != nil {
			return nil, err
		}
		n.fields = append(n.fields, nodeField{index: i, node: inner, zeroIfNil: use == exact.ZeroIfNil})
		if tree == nil {
			continue
		}
		field := fieldSchema(f, tree, inner, names)
		if tag := jsonfields.TagOf(f); p.layout.Form.Base == schema.JSONBase && !tag.Excluded {
			field[schema.JSONNameKey] = cmp.Or(tag.Name, f.Name)
		}
		fields = append(fields, field)
	}
	return fields, nil
}

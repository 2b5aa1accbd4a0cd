package codec

import (
	"reflect"

	"github.com/weirstream/weir/internal/encoding/avroplan"
	"github.com/weirstream/weir/internal/encoding/avrotype"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// rowCoder returns the coder of the row form, which docs/internals/format/rows.md specifies: the fieldwise
// encoding in which nil differs from empty. It returns nil if that form is no better than the default coder,
// which may be nil.
func rowCoder(g avrotype.Type, byDefault *coder) *coder {
	t, p := g.Go, newPlanner(true)
	c := p.rowCoder(t)
	if c == nil || t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8 && marshaler.Text(t) {
		return nil // The default codec ignores the marshaler of bytes, and so must the rows.
	}
	if byDefault == nil {
		return c
	}
	// Only nil may differ between the forms. Marshalers that one calls and the other ignores could lose a field.
	library := usesLibrary(g)
	if baseOf(byDefault) == schema.JSONBase || !p.inexact || p.ignoresBinary && !library || p.unlikeLibrary && library {
		return nil
	}
	return c
}

// usesLibrary reports whether the default codec is that of the Avro library or JSON, which never call MarshalBinary.
func usesLibrary(g avrotype.Type) bool {
	shape, _ := inspect(g.Go)
	return !marshaler.Binary(g.Go) && defaultLoss(g.Go, shape) == ""
}

// rowCoder returns nil if the row form cannot store t.
func (p *planner) rowCoder(t reflect.Type) *coder {
	root, format, err := p.root(t, fieldwiseDoc+schema.Form{Row: true}.Doc())
	if err != nil {
		return nil
	}
	c := newCoder(t, format, fieldwise{root: root})
	c.avro = avroplan.Row(t)
	return c
}

// nilable returns the plan and the schema of a slice or a map that may be nil, given those of one that is not.
func nilable(n *fieldPlan, tree any) (*fieldPlan, any) {
	marked, ok := tree.(object)
	if !ok {
		marked = object{"type": tree}
	}
	marked[schema.NilableKey] = true
	return &fieldPlan{kind: nilableNode, elem: n}, []any{"null", marked}
}

// target returns the schema of a pointer's target that is a union. Avro has no union within a union, so a
// record, which adds no bytes, is put between them.
func (p *planner) target(union any) any {
	p.inexact = true
	return object{"type": "record", "name": uniqueName(p.names, "target"), "doc": schema.TargetDoc, "fields": []object{{"name": boxName, "type": union}}}
}

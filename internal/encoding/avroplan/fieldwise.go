package avroplan

import (
	"reflect"
	"slices"

	"github.com/weirstream/weir/internal/gotype/marshaler"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// Fieldwise returns the plan that equals the fieldwise encoder of package codec, or nil
// if t has no plan. That encoder must have accepted t.
func Fieldwise(t reflect.Type) *Plan { return compile(t, fieldwise{}) }

type fieldwise struct{}

func (fieldwise) isByte(elem *typewalk.Node) bool {
	return elem.Kind == reflect.Uint8 && !elem.Whole.Text
}

func unexported(f typewalk.Field) bool { return !f.IsExported() && !marshaler.Omitted(f.StructField) }

func (fieldwise) leaf(_ *compiler, n *typewalk.Node) (op, bool) {
	switch {
	case n.Type == timeType:
		return opTime, true
	case n.Whole.AppendsText:
		return opAppendText, true
	case n.Whole.Text:
		return opText, true
	case n.Kind == reflect.Struct && n.Whole.Binary:
		return opBinary, true
	case n.Whole.JSON && slices.ContainsFunc(n.Fields, unexported):
		return opJSON, true
	}
	return 0, false
}

func (fieldwise) adjust(*compiler, *step, *typewalk.Node) {}

func (fieldwise) record(c *compiler, p *program, n *typewalk.Node, offset uintptr, levels int) {
	for _, f := range n.Fields {
		if !marshaler.Omitted(f.StructField) {
			c.add(p, f.Node, offset+f.Offset, levels)
		}
	}
}

// Row is Fieldwise for the row form, in which nil differs from empty.
func Row(t reflect.Type) *Plan { return compile(t, rowForm{}) }

type rowForm struct{ fieldwise }

func (r rowForm) leaf(c *compiler, n *typewalk.Node) (op, bool) {
	if n.Type == timeType || typewalk.IsTime(n.Type) && !n.Whole.Text {
		return opExactTime, true
	}
	if op, ok := r.fieldwise.leaf(c, n); op != opBinary || slices.ContainsFunc(n.Fields, unexported) {
		return op, ok
	}
	return 0, false
}

package avroplan

import (
	"reflect"

	"github.com/weirstream/weir/internal/encoding/exact"
	"github.com/weirstream/weir/internal/gotype/marshaler"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// Exact is Fieldwise for an exact form.
func Exact(l *exact.Layout) *Plan { return compile(l.Root, exactForm{l}) }

type exactForm struct{ *exact.Layout }

func (f exactForm) isByte(elem *typewalk.Node) bool {
	return elem.Kind == reflect.Uint8 && f.Parts[elem.Type].Leaf == exact.NoLeaf
}

func (f exactForm) leaf(c *compiler, n *typewalk.Node) (op, bool) {
	part := f.Parts[n.Type]
	c.refuseIf(len(part.Writable) > 0)
	switch part.Leaf {
	case exact.Time:
		return opZonedTime, true
	case exact.AppendedText:
		return opAppendText, true
	case exact.Text:
		return opText, true
	case exact.Binary:
		return opBinary, true
	case exact.JSON:
		c.refuseIf(!marshaler.JSONPair(n.Type))
		return opJSON, true
	case exact.Message:
		return opMessage, true
	}
	return 0, false
}

func (exactForm) adjust(*compiler, *step, *typewalk.Node) {}

func (f exactForm) record(c *compiler, p *program, n *typewalk.Node, offset uintptr, levels int) {
	for i, use := range f.Parts[n.Type].Fields {
		c.refuseIf(use != exact.Stored && use != exact.Omitted)
		if use == exact.Stored {
			c.add(p, n.Fields[i].Node, offset+n.Fields[i].Offset, levels)
		}
	}
}

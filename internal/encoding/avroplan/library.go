package avroplan

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// Library returns the plan that equals github.com/twmb/avro with the schema that package
// codec infers for t, or nil if t has no plan. The inference must have succeeded, with
// the custom types for time.Time and time.Duration.
func Library(t reflect.Type) *Plan { return compile(t, library{}) }

type library struct{}

func (library) isByte(elem *typewalk.Node) bool { return elem.Kind == reflect.Uint8 }

func (library) leaf(c *compiler, n *typewalk.Node) (op, bool) {
	switch m := n.Methods; {
	case n.Type == timeType:
		return opTime, true
	case n.Type.PkgPath() == "github.com/twmb/avro": // Its types have encodings of their own.
		c.refused = true
	case m.Marshal && m.Unmarshal && m.Append:
		return opAppendText, true
	case m.Marshal && m.Unmarshal:
		return opText, true
	case m.Marshal || m.Append:
		c.refused = true
	case m.Unmarshal: // The numeric field types of package codec are plain numbers.
		c.refuseIf(n.Kind != reflect.Int64 && n.Kind != reflect.Float64)
	case (n.Kind == reflect.Uint64 || n.Kind == reflect.Uint) && n.Type != uint64Type && n.Type != uintType:
		c.refuseIf(n.Type.Size() != 8)
		return opUint63, true
	}
	return 0, false
}

func (library) adjust(c *compiler, s *step, n *typewalk.Node) {
	if n.Kind == reflect.Pointer {
		s.ambiguous = n.Elem.Kind == reflect.Slice || n.Elem.Kind == reflect.Map
		return
	}
	c.refuseIf(n.Key.Kind != reflect.String || n.Key.Type == reflect.TypeFor[json.Number]())
	// The library does not find marshalers with pointer receivers in the values of a map.
	c.refuseIf(n.Elem.Contains(func(part *typewalk.Node) bool {
		return part.Kind != reflect.Pointer &&
			(part.Methods.Marshal != part.ValueMethods.Marshal || part.Methods.Append != part.ValueMethods.Append)
	}))
}

func (library) record(c *compiler, p *program, n *typewalk.Node, offset uintptr, levels int) {
	r := libraryRecord{c: c, levels: levels, names: map[string]bool{}}
	r.add(p, n, offset, nil)
}

// libraryRecord collects the fields of a record, which include those of embedded structs.
type libraryRecord struct {
	c      *compiler
	levels int
	names  map[string]bool
}

// add adds the fields of n, which is embedded in the structs of outer.
func (r libraryRecord) add(p *program, n *typewalk.Node, offset uintptr, outer []*typewalk.Node) {
	if slices.Contains(outer, n) || r.levels > maxDepth { // The struct contains itself.
		r.c.refused = true
		return
	}
	outer = append(outer, n)
	for _, f := range n.Fields {
		tag := f.Tag.Get("avro")
		if tag == "-" {
			continue
		}
		name, options, _ := strings.Cut(tag, ",")
		inline := options == "inline" || f.Anonymous && name == ""
		r.c.refuseIf(!f.IsExported() || schema.TagAffectsValues(tag))
		switch {
		case r.c.refused:
			return
		case inline && f.Node.Kind == reflect.Struct:
			r.add(p, f.Node, offset+f.Offset, outer)
		case inline && f.Node.Kind == reflect.Pointer && f.Node.Elem.Kind == reflect.Struct:
			target := r.c.newProgram(f.Node.Elem)
			r.add(target, f.Node.Elem, 0, outer)
			r.c.refuseIf(len(target.steps) == 0) // The library would leave the pointer nil.
			p.steps = append(p.steps, step{
				op: opTarget, offset: offset + f.Offset, typ: f.Type, elem: target,
				zero: reflect.New(target.typ).UnsafePointer(),
			})
		default:
			if name == "" {
				name = f.Name
			}
			r.c.refuseIf(r.names[name]) // One field shadows another.
			r.names[name] = true
			r.c.add(p, f.Node, offset+f.Offset, r.levels)
		}
	}
}

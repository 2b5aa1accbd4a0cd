package wire

import (
	"reflect"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// form is the way in which a type travels.
type form uint8

const (
	formPlain form = iota // a copy of the memory
	formString
	formStruct
	formArray
	formSlice
	formPointer
	formMap
	formTime
	formZone
	formOneof
	formOpaque // bytes from a custom codec, a marshaler or a rule for one type
)

// plan describes how one type travels. The plan of a recursive type is a cycle.
type plan struct {
	form form
	typ  reflect.Type
	size uintptr
	// elem and key are as in typewalk.Node. A plain array has an elem too.
	elem, key *plan
	// fields are the fields of a struct that have a size. A plain struct has them too.
	fields []field
	// variants are the pointer types that a oneof can hold.
	variants []*plan
	// bools is true if a plain value contains a bool, for which not every byte is valid.
	bools   bool
	entries typewalk.MapEntries
	opaque  Custom
	// nilable is true if an opaque value is nil when its first word is.
	nilable bool
	// min caches minSize.
	min int
}

type field struct {
	name   string
	offset uintptr
	plan   *plan
}

// minSize returns the least number of bytes that a value takes, without what it refers to. It is 0
// only for a type of size 0.
func (p *plan) minSize() int {
	if p.min == 0 && p.size > 0 {
		p.min = p.measure()
	}
	return p.min
}

func (p *plan) measure() (n int) {
	switch p.form {
	case formPlain:
		if p.inWords() {
			return int(p.size / wordSize)
		}
		return int(p.size)
	case formArray:
		return p.typ.Len() * p.elem.minSize()
	case formStruct:
		for _, f := range p.fields {
			n += f.plan.minSize()
		}
		return n
	default:
		return 1
	}
}

type compiler struct {
	customs map[reflect.Type]Custom
	plans   map[reflect.Type]*plan
	// oneofs caches the results of variants.
	oneofs map[reflect.Type][]*typewalk.Node
}

// compile returns the plan of a type that has no refusal.
func (c *compiler) compile(n *typewalk.Node) *plan {
	if p := c.plans[n.Type]; p != nil {
		return p
	}
	p := &plan{typ: n.Type, size: n.Type.Size()}
	c.plans[n.Type] = p
	if p.size == 0 {
		return p
	}
	if custom, ok := c.opaque(n); ok {
		p.setOpaque(custom)
		return p
	}
	switch {
	case isTime(n):
		p.form = formTime
	case isZone(n):
		p.form = formZone
	default:
		c.compileParts(n, p)
	}
	return p
}

func (p *plan) setOpaque(c Custom) {
	p.form, p.opaque = formOpaque, c
	p.nilable = slices.Contains([]reflect.Kind{
		reflect.Pointer, reflect.Map, reflect.Slice, reflect.Interface, reflect.Func, reflect.Chan,
	}, p.typ.Kind())
}

// compileParts sets the form before it compiles a part, because the part may lead back to p.
func (c *compiler) compileParts(n *typewalk.Node, p *plan) {
	switch n.Kind {
	case reflect.String:
		p.form = formString
	case reflect.Pointer:
		p.form = formPointer
		p.elem = c.compile(n.Elem)
	case reflect.Slice:
		p.form = formSlice
		p.elem = c.compile(n.Elem)
	case reflect.Map:
		p.form = formMap
		p.key, p.elem = c.compile(n.Key), c.compile(n.Elem)
		p.entries = typewalk.NewMapEntries(n.Type, !n.Key.Contains(c.isOpaque) && !n.Elem.Contains(c.isOpaque))
	case reflect.Array:
		p.form = formArray
		p.elem = c.compile(n.Elem)
		if p.elem.form == formPlain {
			p.form, p.bools = formPlain, p.elem.bools
		}
	case reflect.Struct:
		c.compileStruct(n, p)
	default:
		p.bools = n.Kind == reflect.Bool
	}
}

func (c *compiler) compileStruct(n *typewalk.Node, p *plan) {
	p.form = formStruct
	plain := !typewalk.IsMessage(n.Type)
	for _, f := range n.Fields {
		if f.Type.Size() == 0 || typewalk.IsMessageCache(n.Type, f.StructField) {
			continue
		}
		part := c.compileField(n, f)
		p.fields = append(p.fields, field{f.Name, f.Offset, part})
		plain, p.bools = plain && part.form == formPlain, p.bools || part.bools
	}
	if plain {
		p.form = formPlain
	}
}

func (c *compiler) compileField(n *typewalk.Node, f typewalk.Field) *plan {
	p := &plan{typ: f.Type, size: f.Type.Size()}
	switch variants := c.variants(n, f); {
	case variants != nil:
		p.form = formOneof
		for _, v := range variants {
			pointer := &plan{typ: v.Type, size: v.Type.Size()}
			c.compileParts(v, pointer)
			p.variants = append(p.variants, pointer)
		}
	case c.isFailureCause(n, f):
		p.setOpaque(errorCodec())
	default:
		return c.compile(f.Node)
	}
	return p
}

// opaque returns the codec of a type that does not travel part by part.
func (c *compiler) opaque(n *typewalk.Node) (Custom, bool) {
	if custom, ok := c.customs[n.Type]; ok {
		return custom, true
	}
	switch {
	case isTime(n) || !hasMarshaler(n) || c.partRefusal(n, map[reflect.Type]bool{n.Type: true}) == nil:
		return Custom{}, false
	case n.Whole.Binary:
		return binaryCodec(n.Type), true
	default:
		return textCodec(n.Type), true
	}
}

func (c *compiler) isOpaque(n *typewalk.Node) bool {
	_, ok := c.opaque(n)
	return ok
}

func isTime(n *typewalk.Node) bool { return typewalk.IsTime(n.Type) }

func isZone(n *typewalk.Node) bool {
	return n.Kind == reflect.Pointer && n.Elem.Type == reflect.TypeFor[time.Location]()
}

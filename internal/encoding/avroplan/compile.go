package avroplan

import (
	"reflect"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/encoding/messagejson"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

var (
	timeType   = reflect.TypeFor[time.Time]()
	uint64Type = reflect.TypeFor[uint64]()
	uintType   = reflect.TypeFor[uint]()
)

// rules are the decisions in which the two references differ.
type rules interface {
	// leaf returns the operation for a type that is not stored as its kind suggests.
	leaf(c *compiler, n *typewalk.Node) (_ op, ok bool)
	// record adds the steps for the fields of a struct.
	record(c *compiler, p *program, n *typewalk.Node, offset uintptr, levels int)
	// isByte reports whether a list of elem is stored as bytes.
	isByte(elem *typewalk.Node) bool
	// adjust completes the step of a pointer or a map.
	adjust(c *compiler, s *step, n *typewalk.Node)
}

type compiler struct {
	rules rules
	// row is true for the forms in which every pointer, slice and map has a union of its own.
	row      bool
	programs map[*typewalk.Node]*program
	// all also has the programs that do not belong to a node.
	all []*program
	// marshals is true if some step calls a marshaler.
	marshals bool
	// refused is true if the type gets no plan.
	refused bool
	// packs is true for a Packed plan, and packed if that plan has a step that packs.
	packs, packed bool
}

func newCompiler(r rules) *compiler {
	_, row := r.(rowForm)
	if f, ok := r.(exactForm); ok {
		row = f.Form.KeepsNil()
	}
	return &compiler{rules: r, row: row, programs: map[*typewalk.Node]*program{}}
}

func compile(t reflect.Type, r rules) *Plan { return newCompiler(r).compile(t) }

func (c *compiler) compile(t reflect.Type) *Plan {
	root := c.program(typewalk.Of(t))
	if c.refused {
		return nil
	}
	// The programs of recursive types are complete only now.
	for _, p := range c.all {
		p.minBytes = p.leastBytes()
	}
	for _, p := range c.all {
		for i := range p.steps {
			c.finish(&p.steps[i])
			if p.steps[i].mayUseArena() {
				p.measured = i + 1
			}
		}
	}
	if c.refused {
		return nil
	}
	return &Plan{root: root, rules: c.rules, onHeap: root.marshalsInPlace()}
}

func (c *compiler) program(n *typewalk.Node) *program {
	p := c.programs[n]
	if p == nil {
		p = c.newProgram(n)
		c.programs[n] = p
		c.add(p, n, 0, 0)
	}
	return p
}

// newProgram returns a program without steps.
func (c *compiler) newProgram(n *typewalk.Node) *program {
	p := &program{typ: n.Type, size: n.Type.Size(), hasPointers: n.HasPointers}
	c.all = append(c.all, p)
	return p
}

// add adds the steps for a value at an offset, within as many structs as levels.
func (c *compiler) add(p *program, n *typewalk.Node, offset uintptr, levels int) {
	s := step{offset: offset, typ: n.Type, levels: levels + 2}
	var isLeaf bool
	s.op, isLeaf = c.rules.leaf(c, n)
	switch {
	case isLeaf:
		c.marshals = c.marshals || s.op >= opAppendText
		if f, ok := c.rules.(exactForm); ok {
			s.zeroIsEmpty = f.Parts[n.Type].ZeroIsEmpty
		}
		// Only the reference warns of the members that such a message drops.
		c.refuseIf(s.op == opJSON && messagejson.HasNamedFields(n.Type))
		if s.op == opMessage {
			s.message = typewalk.MessageOf(n.Type)
		}
	case n.Kind == reflect.Struct:
		c.rules.record(c, p, n, offset, levels+1)
		return
	case n.Kind == reflect.Pointer:
		c.pointer(&s, opOptional, n)
	case n.Kind == reflect.Map:
		c.mapping(&s, n)
	case n.Kind == reflect.Slice && c.rules.isByte(n.Elem):
		s.op = opBytes
	case n.Kind == reflect.Slice:
		s.op, s.elem = opSlice, c.program(n.Elem)
	case n.Kind == reflect.Array && c.rules.isByte(n.Elem):
		s.op, s.length = opFixed, n.Type.Len()
	case n.Kind == reflect.Array:
		s.op, s.length, s.elem = opArray, n.Type.Len(), c.program(n.Elem)
	default:
		s.op = c.scalar(n)
	}
	if c.row && (n.Kind == reflect.Slice || n.Kind == reflect.Map) {
		notNil := c.newProgram(n)
		s.offset = 0
		notNil.steps = []step{s}
		s = step{op: opNilable, offset: offset, typ: n.Type, levels: 2, elem: notNil}
	}
	p.steps = append(p.steps, s)
}

func (c *compiler) pointer(s *step, o op, n *typewalk.Node) {
	s.op = o
	if n.Elem.Kind == reflect.Pointer && !c.row { // A chain of pointers is one union.
		inner := step{typ: n.Elem.Type}
		c.pointer(&inner, opTarget, n.Elem)
		s.elem = c.newProgram(n.Elem)
		s.elem.steps = []step{inner}
	} else {
		s.elem = c.program(n.Elem)
	}
	c.rules.adjust(c, s, n)
}

func (c *compiler) mapping(s *step, n *typewalk.Node) {
	s.op, s.elem, s.native = opMap, c.program(n.Elem), typewalk.NativeMapOf(n.Type)
	if n.Key.Kind == reflect.String { // The marshalers of such a key are ignored.
		s.key = c.newProgram(n.Key)
		s.key.steps = []step{{op: opString}}
	} else {
		s.key = c.program(n.Key)
	}
	c.rules.adjust(c, s, n)
}

func (c *compiler) scalar(n *typewalk.Node) op {
	switch n.Kind {
	case reflect.Bool:
		return opBool
	case reflect.String:
		return opString
	case reflect.Float32:
		return opFloat32
	case reflect.Float64:
		return opFloat64
	case reflect.Int8:
		return opInt8
	case reflect.Int16:
		return opInt16
	case reflect.Int32:
		return opInt32
	case reflect.Uint8:
		return opUint8
	case reflect.Uint16:
		return opUint16
	case reflect.Uint32:
		return opUint32
	case reflect.Int, reflect.Int64, reflect.Uint, reflect.Uint64:
		c.refuseIf(n.Type.Size() != 8)
	default:
		c.refused = true
	}
	return opInt64
}

func (c *compiler) refuseIf(condition bool) { c.refused = c.refused || condition }

// finish makes the decisions that need complete programs.
func (c *compiler) finish(s *step) {
	switch s.op {
	case opSlice, opArray:
		// The input cannot bound the number of elements that take no bytes.
		c.refuseIf(s.elem.minBytes == 0)
		if s.op == opSlice && s.elem.size == 8 && len(s.elem.steps) == 1 && s.elem.steps[0].op == opInt64 {
			s.op = opLongs
		}
	case opMap:
		c.refuseIf(s.key.minBytes+s.elem.minBytes == 0)
		s.entries = typewalk.NewMapEntries(s.typ, !c.marshals)
	case opTarget:
		if c.marshals { // A marshaler could change the shared value.
			s.zero = nil
		}
	}
	s.packs = c.packs && (s.op == opLongs || s.op == opTime || s.op == opExactTime || s.op == opZonedTime)
	c.packed = c.packed || s.packs
}

func (p *program) leastBytes() (n int) {
	for _, s := range p.steps {
		switch s.op {
		case opFloat32:
			n += 4
		case opFloat64:
			n += 8
		case opFixed:
			n += s.length
		case opArray:
			n++
			if s.length > 0 {
				n += s.length * s.elem.leastBytes()
			}
		case opTarget: // The target may contain p, so only its own steps count.
			if slices.ContainsFunc(s.elem.steps, func(s step) bool { return s.op != opFixed && s.op != opTarget }) {
				n++
			}
		default:
			n++
		}
	}
	return n
}

func (s *step) mayUseArena() bool {
	if s.op == opArray {
		return s.elem.hasPointers
	}
	return s.op == opString || s.op == opBytes || s.elem != nil
}

// marshalsInPlace reports whether a marshaler receives an address within the value itself.
func (p *program) marshalsInPlace() bool {
	return slices.ContainsFunc(p.steps, func(s step) bool {
		return s.op >= opAppendText || (s.op == opArray || s.op == opNilable) && s.elem.marshalsInPlace()
	})
}

// Package typewalk describes a Go type as a graph of nodes, from which a codec
// compiles a plan that reaches the parts of a value through offsets.
//
// The graph holds facts and no policy. It includes unexported fields, the parts of
// types with marshalers, and kinds that cannot be encoded. Each codec decides what
// it omits and what it refuses. The package also has the unsafe accessors that plans share.
package typewalk

import (
	"encoding"
	"reflect"

	"github.com/weirstream/weir/internal/gotype/alias"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// Node describes one type. A graph has one node per type, so a recursive type is a
// cycle. Every cycle passes through a pointer, a slice or a map.
type Node struct {
	Type reflect.Type
	Kind reflect.Kind
	// HasPointers is true if a value can refer to other memory.
	HasPointers bool
	// Elem is the target of a pointer, the element of a slice or an array, or the
	// value of a map.
	Elem *Node
	// Key is the key of a map.
	Key *Node
	// Fields are all fields of a struct, in order. An embedded struct is one field.
	Fields []Field
	// Methods are the text methods of a pointer to the type, and ValueMethods those of
	// the type itself. Both include methods that are promoted from embedded fields.
	Methods, ValueMethods TextMethods
	// Whole lists the marshalers that describe the whole value.
	Whole Marshalers
}

// Field is a field of a struct, with its name, tag and offset.
type Field struct {
	reflect.StructField
	Node *Node
}

// TextMethods lists the text methods in a method set.
type TextMethods struct{ Append, Marshal, Unmarshal bool }

// Marshalers holds the results of the functions of package marshaler for a type.
type Marshalers struct{ Text, AppendsText, Binary, JSON bool }

// Of returns the node of t.
func Of(t reflect.Type) *Node { return graph{}.node(t) }

type graph map[reflect.Type]*Node

func (g graph) node(t reflect.Type) *Node {
	if n := g[t]; n != nil {
		return n
	}
	n := &Node{
		Type: t, Kind: t.Kind(), HasPointers: alias.HasPointers(t),
		Methods: textMethods(reflect.PointerTo(t)), ValueMethods: textMethods(t),
		Whole: Marshalers{Text: marshaler.Text(t), Binary: marshaler.Binary(t), JSON: marshaler.JSON(t)},
	}
	n.Whole.AppendsText = n.Whole.Text && marshaler.AppendsText(t)
	g[t] = n
	switch n.Kind {
	case reflect.Map:
		n.Key, n.Elem = g.node(t.Key()), g.node(t.Elem())
	case reflect.Pointer, reflect.Slice, reflect.Array:
		n.Elem = g.node(t.Elem())
	case reflect.Struct:
		for f := range t.Fields() {
			n.Fields = append(n.Fields, Field{f, g.node(f.Type)})
		}
	}
	return n
}

func textMethods(t reflect.Type) TextMethods {
	return TextMethods{
		Append:    t.Implements(reflect.TypeFor[encoding.TextAppender]()),
		Marshal:   t.Implements(reflect.TypeFor[encoding.TextMarshaler]()),
		Unmarshal: t.Implements(reflect.TypeFor[encoding.TextUnmarshaler]()),
	}
}

// Contains reports whether match is true for n or for a part that is stored in the
// memory of n itself: a field or an array element, at any depth.
func (n *Node) Contains(match func(*Node) bool) bool {
	if match(n) {
		return true
	}
	for _, f := range n.Fields {
		if f.Node.Contains(match) {
			return true
		}
	}
	return n.Kind == reflect.Array && n.Elem.Contains(match)
}

package schema

import (
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/encoding/protoshape"
)

// Kind is the type of a Node.
type Kind uint8

// The kinds of nodes. Small and Long are Avro's int and long, which also hold Go's smaller integer
// types.
const (
	Opaque Kind = iota
	Bool
	Int8
	Int16
	Int32
	Int64
	Uint8
	Uint16
	Uint32
	Uint64
	Small
	Long
	Float32
	Float64
	String
	Bytes
	// Fixed is an array of Size bytes, and Array is an array of Size elements.
	Fixed
	Array
	List
	Map
	Record
	// Optional is either an Elem or null.
	Optional
	// Union is any other Avro union.
	Union
	Null
)

// Node is the schema of a value or of one of its parts.
type Node struct {
	Kind Kind
	// ID names the format of an Opaque value. For other kinds it is the Avro logical type, if any.
	ID string
	// Size is the length of a Fixed or an Array. For an Opaque value it is the size in bytes, or 0
	// if the size varies.
	Size int
	Elem *Node
	// Fields is set for a Record, and Branches for a Union.
	Fields   []Field
	Branches []*Node
	// width is the Go type of a Small or a Long, Opaque if it is not known.
	width Kind
	// length is the number of elements of a List that is a Go array, and otherwise 0.
	length int
	// nullAt is the index of the null branch in the union of an Optional.
	nullAt int
	// nilable is true for the Elem of an Optional whose null is a nil slice or map.
	nilable bool
	// zoned is true for a time whose text may name its zone.
	zoned bool
	// message is the shape of a Protobuf message, and nil for other nodes.
	message *protoshape.Shape
	// box is true for the record that wraps a non-record value.
	box bool
	// mayBeMislabeled is true for a wanted number that a stored schema may declare as a string. relabeled is true
	// for such a stored node once it has the kind of the number.
	mayBeMislabeled, relabeled bool
}

// Field is a field of a Record.
type Field struct {
	Name string
	Type *Node
	// aliases are other names under which the field may be stored.
	aliases []string
	// jsonName is the name of the field in JSON, or "" if that name does not identify the field.
	jsonName string
	// outer names the embedded structs from which the field is promoted.
	outer []string
	// embedded is true if the field's own fields may be stored directly in the enclosing record.
	embedded bool
	// embeddedPointer extends embedded to a pointer. It is false if the search for fields would not end.
	embeddedPointer bool
	// preset is the field's default as text, used if the field is not stored. nil means zero.
	preset *string
}

// Schema describes values in either Avro or the encoding of package fixed.
type Schema struct {
	Root *Node
	avro bool
	// json is true if a json tag renames a field: after AnnotateJSON, and if replacesJSON is true.
	json bool
	// replacesJSON is true for an exact form with JSONBase.
	replacesJSON bool
	// inferred is true for an Avro schema without Weir's "doc", as the Avro library infers it.
	inferred bool
	// relabeled is true if a node is.
	relabeled bool
}

var kindNames = map[Kind]string{
	Bool: "bool", Int8: "int8", Int16: "int16", Int32: "int32", Int64: "int64",
	Uint8: "uint8", Uint16: "uint16", Uint32: "uint32", Uint64: "uint64", Small: "int32", Long: "int64",
	Float32: "float32", Float64: "float64", String: "string", Bytes: "[]byte", Null: "null",
}

// maxText is the length in bytes at which String truncates a description.
const maxText = 240

// String describes the schema in the syntax of a Go type.
func (s *Schema) String() string {
	b := &strings.Builder{}
	s.Root.unboxed().write(b)
	return printable.Head(b.String(), maxText)
}

func (n *Node) String() string { return (&Schema{Root: n}).String() }

func (n *Node) write(b *strings.Builder) {
	if b.Len() > maxText {
		return // a recursive type has no end
	}
	switch {
	case n.ID != "":
		b.WriteString(n.ID)
		return
	case n.width != Opaque:
		b.WriteString(kindNames[n.width])
		return
	}
	switch n.Kind {
	case Fixed:
		b.WriteString("[" + strconv.Itoa(n.Size) + "]byte")
	case Array:
		b.WriteString("[" + strconv.Itoa(n.Size) + "]")
		n.Elem.write(b)
	case List:
		b.WriteString("[]")
		n.Elem.write(b)
	case Map:
		b.WriteString("map[string]")
		n.Elem.write(b)
	case Optional:
		if !n.isNilable() {
			b.WriteString("*")
		}
		n.Elem.write(b)
	case Union:
		b.WriteString("a union")
	case Record:
		b.WriteString("struct{")
		for i := range n.Fields {
			if i > 0 {
				b.WriteString("; ")
			}
			b.WriteString(n.Fields[i].Name + " ")
			n.Fields[i].Type.write(b)
		}
		b.WriteString("}")
	default:
		b.WriteString(kindNames[n.Kind])
	}
}

// unboxed returns the value inside the record that wraps a non-record value for Avro, or n if n is
// no such wrapper. The wrapper adds no bytes to the encoding.
func (n *Node) unboxed() *Node {
	if n.box {
		return n.Fields[0].Type
	}
	return n
}

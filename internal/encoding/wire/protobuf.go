package wire

import (
	"encoding/binary"
	"reflect"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// A generated Protobuf message travels part by part, without its caches.

// variants returns the pointer types that the field f of n can hold if it is a oneof, or nil.
func (c *compiler) variants(n *typewalk.Node, f typewalk.Field) []*typewalk.Node {
	message := typewalk.MessageOf(n.Type)
	if message == nil || !typewalk.IsOneof(f.StructField) {
		return nil
	}
	if known, ok := c.oneofs[f.Type]; ok {
		return known
	}
	var found []*typewalk.Node
	for _, t := range message.OneofCases(f.StructField) {
		found = append(found, typewalk.Of(t))
	}
	c.oneofs[f.Type] = found
	return found
}

// oneof writes 0 for nil, and otherwise the position of the variant, counted from 1, and its value.
func (e *encoder) oneof(t *plan, p unsafe.Pointer) {
	v := reflect.NewAt(t.typ, p).Elem().Elem()
	if !v.IsValid() {
		e.buf = append(e.buf, 0)
		return
	}
	i := slices.IndexFunc(t.variants, func(variant *plan) bool { return variant.typ == v.Type() })
	if i < 0 {
		fail("a oneof holds a %v; set it to one of its generated types", v.Type())
	}
	e.buf = binary.AppendUvarint(e.buf, uint64(i)+1)
	e.elements(t.variants[i], v.UnsafePointer(), 1)
}

func (d *decoder) oneof(t *plan, p unsafe.Pointer) {
	v, position := reflect.NewAt(t.typ, p).Elem(), d.uvarint()
	if position > uint64(len(t.variants)) {
		malformed("invalid oneof")
	}
	if position == 0 {
		v.SetZero()
		return
	}
	var target unsafe.Pointer
	variant := t.variants[position-1]
	d.pointer(variant, &target)
	v.Set(reflect.NewAt(variant.elem.typ, target))
}

package wire

import (
	"encoding/binary"
	"reflect"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// A generated Protobuf message travels part by part, without its caches. This file does not import
// the Protobuf runtime, which a job must link only if it uses it.

// isMessageCache reports whether the runtime fills the field f of n when it needs it.
func isMessageCache(n *typewalk.Node, f typewalk.Field) bool {
	return typewalk.IsMessage(n.Type) && (f.Index[0] == 0 || f.Name == "sizeCache")
}

// variants returns the pointer types that the field f of n can hold if it is a oneof, or nil.
func (c *compiler) variants(n *typewalk.Node, f typewalk.Field) []*typewalk.Node {
	if f.Type.Kind() != reflect.Interface || !typewalk.IsMessage(n.Type) {
		return nil
	}
	if known, ok := c.oneofs[f.Type]; ok {
		return known
	}
	var found []*typewalk.Node
	for _, t := range oneofWrappers(n.Type) {
		if t.Kind() == reflect.Pointer && t.Implements(f.Type) {
			found = append(found, typewalk.Of(t))
		}
	}
	c.oneofs[f.Type] = found
	return found
}

// oneofWrappers reads the list that generated code gives to the runtime. If it finds none, the
// oneofs of the message are refused like other interfaces.
func oneofWrappers(message reflect.Type) (wrappers []reflect.Type) {
	v := reflect.New(message)
	link := v.MethodByName("ProtoReflect")
	if !link.IsValid() || link.Type().NumIn() > 0 {
		return nil
	}
	link.Call(nil) // It makes the state of the message point to the description of its type.
	info := v.Elem().Field(0).FieldByName("atomicMessageInfo")
	if info.Kind() != reflect.Pointer || info.Elem().Kind() != reflect.Struct {
		return nil
	}
	list := info.Elem().FieldByName("OneofWrappers")
	if !list.IsValid() || list.Type() != reflect.TypeFor[[]any]() {
		return nil
	}
	for i := range list.Len() {
		wrappers = append(wrappers, list.Index(i).Elem().Type())
	}
	return wrappers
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

package protobuf

// This file calls the methods that vtprotobuf generates, without importing that module.

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

type vtMessage interface {
	SizeVT() int
	MarshalToSizedBufferVT([]byte) (int, error)
	UnmarshalVT([]byte) error
}

// vtAliasing decodes a message whose strings and bytes alias the input.
type vtAliasing interface{ UnmarshalVTUnsafe([]byte) error }

// vtMethods describes how the generated methods of one message type can be used.
type vtMethods struct {
	typ protoreflect.MessageType
	// hasBytes is true if a part of the message is a field of bytes. Such a field must not alias the input, because
	// appending to it would overwrite the strings after it.
	hasBytes bool
	// recursive is true if a part of the message can contain itself.
	recursive bool
}

// maxRecursiveSize is the size in bytes up to which the generated methods decode a recursive message. They have no
// limit of nesting, and 20 MB of nested messages would overflow the stack. A level takes at least two bytes, so
// this size keeps the library's limit of 10,000 levels.
const maxRecursiveSize = 2*protowire.DefaultRecursionLimit - 1

func newVTMethods(typ protoreflect.MessageType) (*vtMethods, error) {
	if _, ok := typ.New().Interface().(vtMessage); !ok {
		return nil, fmt.Errorf("%T lacks the generated methods; run protoc with --go-vtproto_out=. and "+
			"--go-vtproto_opt=features=marshal+unmarshal+unmarshal_unsafe+size, or leave out the option", typ.New().Interface())
	}
	vt := &vtMethods{typ: typ}
	return vt, vt.inspect(typ.New(), map[protoreflect.FullName]bool{})
}

// inspect examines the type of m and the types in it. active is true for the types that enclose m, and false for
// those that are complete.
func (vt *vtMethods) inspect(m protoreflect.Message, active map[protoreflect.FullName]bool) error {
	d := m.Descriptor()
	if encloses, seen := active[d.FullName()]; seen {
		vt.recursive = vt.recursive || encloses
		return nil
	}
	if d.ExtensionRanges().Len() > 0 {
		return fmt.Errorf("%s can have extensions, which the generated methods do not write; leave out the option", d.FullName())
	}
	active[d.FullName()] = true
	for i := range d.Fields().Len() {
		f, probe := d.Fields().Get(i), m.New()
		value := setField(probe, f)
		if generated, ok := probe.Interface().(vtMessage); ok && generated.SizeVT() == 0 {
			return fmt.Errorf("the generated methods omit the field %s; generate them again", f.FullName())
		}
		switch value := value.Interface().(type) {
		case []byte:
			vt.hasBytes = true
		case protoreflect.Message:
			if err := vt.inspect(value, active); err != nil {
				return err
			}
		}
	}
	active[d.FullName()] = false
	return nil
}

// setField gives a field of m a value that takes bytes when it is encoded. It returns that value, or its only element.
func setField(m protoreflect.Message, f protoreflect.FieldDescriptor) (v protoreflect.Value) {
	switch {
	case f.IsMap():
		entries := m.Mutable(f).Map()
		v = entries.NewValue()
		entries.Set(f.MapKey().Default().MapKey(), v)
	case f.IsList():
		list := m.Mutable(f).List()
		v = list.NewElement()
		list.Append(v)
	default:
		v = nonZero(m.NewField(f))
		m.Set(f, v)
	}
	return v
}

// nonZero returns a scalar of the type of v that is not zero, or v if it is a message.
func nonZero(v protoreflect.Value) protoreflect.Value {
	for _, scalar := range []any{true, int32(1), int64(1), uint32(1), uint64(1), float32(1), 1.0, "1", []byte{1}, protoreflect.EnumNumber(1)} {
		if reflect.TypeOf(scalar) == reflect.TypeOf(v.Interface()) {
			return protoreflect.ValueOf(scalar)
		}
	}
	return v
}

// append reports false if vt is nil or if the library must handle m, which then also reports any error.
func (vt *vtMethods) append(dst []byte, m proto.Message) (_ []byte, ok bool) {
	generated, ok := m.(vtMessage)
	if vt == nil || !ok {
		return nil, false
	}
	size := generated.SizeVT()
	out := slices.Grow(dst, size)[:len(dst)+size]
	n, err := generated.MarshalToSizedBufferVT(out[len(dst):])
	return out, err == nil && n == size
}

// decode returns nil if vt is nil or if the library must handle src. The library reports the errors, and keeps a
// field of an unexpected wire type as an unknown field, whereas the generated methods refuse it.
func (vt *vtMethods) decode(src []byte) proto.Message {
	if vt == nil || vt.recursive && len(src) > maxRecursiveSize {
		return nil
	}
	m := vt.typ.New().Interface()
	var err error
	if aliasing, ok := m.(vtAliasing); ok && !vt.hasBytes {
		err = aliasing.UnmarshalVTUnsafe(bytes.Clone(src))
	} else {
		err = m.(vtMessage).UnmarshalVT(src)
	}
	if err != nil {
		return nil
	}
	return m
}

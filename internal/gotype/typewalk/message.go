package typewalk

import (
	"reflect"
	"unsafe"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Message encodes and compares the values of one generated Protobuf message type. Its methods take the address of
// the generated struct, which must be on the heap. It is safe for concurrent use.
type Message struct {
	Descriptor protoreflect.MessageDescriptor
	typ        reflect.Type
}

// MessageOf returns nil unless t is the struct of a generated message. A type that is only defined as such a
// struct lacks its methods, and also gives nil.
func MessageOf(t reflect.Type) *Message {
	if !IsMessage(t) || !hasMessageMethods(t) {
		return nil
	}
	empty := reflect.New(t).Interface().(proto.Message)
	return &Message{Descriptor: empty.ProtoReflect().Descriptor(), typ: t}
}

func hasMessageMethods(t reflect.Type) bool {
	return reflect.PointerTo(t).Implements(reflect.TypeFor[proto.Message]())
}

func (m *Message) at(p unsafe.Pointer) proto.Message {
	return reflect.NewAt(m.typ, p).Interface().(proto.Message)
}

// Append appends the wire encoding of the message at p. Unlike proto.Marshal, it accepts a message that lacks a
// required field. The caller must discard the result after an error.
func (m *Message) Append(dst []byte, p unsafe.Pointer) ([]byte, error) {
	return proto.MarshalOptions{AllowPartial: true, Deterministic: true}.MarshalAppend(dst, m.at(p))
}

// Decode is the inverse of Append for the zero message at p, which does not alias src afterwards. It decodes lazy
// fields at once, because the order of ties compares the fields of the struct.
func (m *Message) Decode(src []byte, p unsafe.Pointer) error {
	return proto.UnmarshalOptions{AllowPartial: true, Merge: true, NoLazyDecoding: true}.Unmarshal(src, m.at(p))
}

// Equal is proto.Equal. It does not read the caches of a message, which another goroutine may be filling.
func (m *Message) Equal(a, b unsafe.Pointer) bool { return proto.Equal(m.at(a), m.at(b)) }

// OneofCases returns the pointer types that the field f can hold, in the order of the .proto file. IsOneof must be
// true for f.
func (m *Message) OneofCases(f reflect.StructField) (cases []reflect.Type) {
	v := reflect.New(m.typ)
	message := m.at(v.UnsafePointer()).ProtoReflect()
	members := m.Descriptor.Oneofs().ByName(protoreflect.Name(f.Tag.Get("protobuf_oneof"))).Fields()
	for i := range members.Len() {
		message.Set(members.Get(i), message.NewField(members.Get(i)))
		cases = append(cases, v.Elem().FieldByIndex(f.Index).Elem().Type())
	}
	return cases
}

// ClonesMessage reports whether CloneMessage accepts t, which is true for generated and for dynamic messages.
func ClonesMessage(t reflect.Type) bool {
	isDynamic := t.PkgPath() == "google.golang.org/protobuf/types/dynamicpb"
	return (IsMessage(t) || isDynamic) && hasMessageMethods(t)
}

// CloneMessage is proto.Clone for the message of the type t at p.
func CloneMessage(t reflect.Type, p unsafe.Pointer) unsafe.Pointer {
	return reflect.ValueOf(proto.Clone(reflect.NewAt(t, p).Interface().(proto.Message))).UnsafePointer()
}

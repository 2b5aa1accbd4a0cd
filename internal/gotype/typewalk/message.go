package typewalk

// This file calls the Protobuf runtime without importing it, so that only a program with messages compiles it.
// Each generated message hands out the functions of the runtime through ProtoReflect().ProtoMethods(). Their
// types are declared in package protoiface, and are repeated here.

import (
	"reflect"
	"slices"
	"unsafe"
)

// IsMessage reports whether t has the fields of a generated Protobuf message. A struct that embeds a message is
// not a message.
func IsMessage(t reflect.Type) bool {
	if t.Kind() != reflect.Struct || t.NumField() == 0 {
		return false
	}
	first := t.Field(0).Type
	return first.Name() == "MessageState" && first.PkgPath() == "google.golang.org/protobuf/internal/impl"
}

// HoldsMessage reports whether IsMessage is true for t or for a part of t at any depth.
func HoldsMessage(t reflect.Type) bool { return holdsMessage(t, map[reflect.Type]bool{}) }

func holdsMessage(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] {
		return false
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return holdsMessage(t.Elem(), seen)
	case reflect.Struct:
		holds := func(f reflect.StructField) bool { return holdsMessage(f.Type, seen) }
		return IsMessage(t) || slices.ContainsFunc(slices.Collect(t.Fields()), holds)
	}
	return false
}

// Message encodes and compares the values of one generated Protobuf message type. Its methods take the address of
// the generated struct, which must be on the heap. It is safe for concurrent use.
type Message struct {
	// Descriptor is the protoreflect.MessageDescriptor of the type.
	Descriptor any

	view       func(unsafe.Pointer) foreign
	size       func(sizeInput) sizeOutput
	marshal    func(marshalInput) (marshalOutput, error)
	unmarshal  func(unmarshalInput) (unmarshalOutput, error)
	equal      func(equalInput) equalOutput
	extensions foreign
}

// foreign holds a value of an interface type of the runtime. Its method must not be called, because the value has
// the method table of that other type.
type foreign interface{ foreign() }

type (
	sizeInput struct {
		Message foreign
		Flags   uint8
	}
	sizeOutput   struct{ Size int }
	marshalInput struct {
		Message foreign
		Buf     []byte
		Flags   uint8
	}
	marshalOutput  struct{ Buf []byte }
	unmarshalInput struct {
		Message  foreign
		Buf      []byte
		Flags    uint8
		Resolver foreign
		Depth    int
	}
	unmarshalOutput struct{ Flags uint8 }
	equalInput      struct{ MessageA, MessageB foreign }
	equalOutput     struct{ Equal bool }
)

// These are flags of package protoiface, and the limit of nesting that proto.Unmarshal applies.
const (
	marshalDeterministic    = 1 << 0
	marshalUseCachedSize    = 1 << 1
	unmarshalNoLazyDecoding = 1 << 4
	maxMessageDepth         = 10_000
)

// MessageOf returns nil unless t is the struct of a generated message. A type that is only defined as such a
// struct lacks its methods, and also gives nil.
func MessageOf(t reflect.Type) *Message {
	if !IsMessage(t) {
		return nil
	}
	link, ok := reflect.PointerTo(t).MethodByName("ProtoReflect")
	if !ok {
		return nil
	}
	view := link.Func.Call([]reflect.Value{reflect.New(t)})[0]
	methods := view.MethodByName("ProtoMethods").Call(nil)[0].Elem()
	descriptor := view.MethodByName("Descriptor").Call(nil)[0]
	m := &Message{Descriptor: descriptor.Interface()}
	bind(&m.view, link.Func)
	bind(&m.size, methods.FieldByName("Size"))
	bind(&m.marshal, methods.FieldByName("Marshal"))
	bind(&m.unmarshal, methods.FieldByName("Unmarshal"))
	bind(&m.equal, methods.FieldByName("Equal"))
	if registry := extensionRegistry(descriptor); registry.IsValid() {
		resolver, _ := methods.FieldByName("Unmarshal").Type().In(0).FieldByName("Resolver")
		reflect.NewAt(resolver.Type, unsafe.Pointer(&m.extensions)).Elem().Set(registry)
	}
	return m
}

// extensionRegistry returns protoregistry.GlobalTypes, without which the runtime cannot decode an extension. The
// descriptor of each generated file refers to it in a private field. If a later runtime lacks that field, the result
// is zero, so that only messages with extensions are affected.
func extensionRegistry(message reflect.Value) reflect.Value {
	file := message.MethodByName("ParentFile").Call(nil)[0].Elem().Elem()
	builder := file.FieldByName("builder")
	if builder.Kind() != reflect.Struct {
		return reflect.Value{}
	}
	field := builder.FieldByName("TypeResolver")
	if field.Kind() != reflect.Interface {
		return reflect.Value{}
	}
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem().Elem()
}

// Append appends the wire encoding of the message at p. Unlike proto.Marshal, it accepts a message that lacks a
// required field. The caller must discard the result after an error.
func (m *Message) Append(dst []byte, p unsafe.Pointer) ([]byte, error) {
	view := m.view(p)
	dst = slices.Grow(dst, m.size(sizeInput{view, marshalDeterministic}).Size)
	out, err := m.marshal(marshalInput{view, dst, marshalDeterministic | marshalUseCachedSize})
	return out.Buf, err
}

// Decode is the inverse of Append for the zero message at p, which does not alias src afterwards.
func (m *Message) Decode(src []byte, p unsafe.Pointer) error {
	_, err := m.unmarshal(unmarshalInput{m.view(p), src, unmarshalNoLazyDecoding, m.extensions, maxMessageDepth})
	return err
}

// Equal is proto.Equal. It does not read the caches of a message, which another goroutine may be filling.
func (m *Message) Equal(a, b unsafe.Pointer) bool {
	return m.equal(equalInput{m.view(a), m.view(b)}).Equal
}

package sampling

import (
	"reflect"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

const (
	// protobufRuntime is the package of the internal state of a generated message.
	protobufRuntime = "google.golang.org/protobuf/internal/impl"
	// hiddenFieldPrefix starts the names of the fields of a message with the opaque API.
	hiddenFieldPrefix = "xxx_hidden_"
)

// isGeneratedMessage reports whether a struct was generated for a protobuf message.
func isGeneratedMessage(t reflect.Type) bool {
	for field := range t.Fields() {
		if field.Type.PkgPath() == protobufRuntime || field.Name == "XXX_sizecache" {
			return true
		}
	}
	return false
}

// isMessage reports whether t is a generated or a dynamic protobuf message.
func isMessage(t reflect.Type) bool {
	return t == reflect.TypeFor[dynamicpb.Message]() || t.Kind() == reflect.Struct && isGeneratedMessage(t)
}

// isMessageField reports whether a field of a generated message is declared in the schema.
func isMessageField(field reflect.StructField) bool {
	return field.Tag.Get("protobuf") != "" || field.Tag.Get("protobuf_oneof") != ""
}

// dynamicMessage writes the populated fields of a message that has no generated type.
func (f *formatter) dynamicMessage(m *dynamicpb.Message) {
	fields := m.Descriptor().Fields()
	f.write("{")
	for i, start := 0, len(f.text); i < fields.Len() && f.more(); i++ {
		if field := fields.Get(i); m.Has(field) {
			f.separate(start)
			f.quote(string(field.Name()))
			f.write(": ")
			f.dynamicField(field, m.Get(field))
		}
	}
	f.write("}")
}

func (f *formatter) dynamicField(field protoreflect.FieldDescriptor, v protoreflect.Value) {
	switch {
	case field.IsList():
		f.write("[")
		for i, start := 0, len(f.text); i < v.List().Len() && f.more(); i++ {
			f.separate(start)
			f.value(dynamicValue(v.List().Get(i)))
		}
		f.write("]")
	case field.IsMap():
		f.object(func(yield func(key, value reflect.Value) bool) {
			v.Map().Range(func(key protoreflect.MapKey, value protoreflect.Value) bool {
				return yield(dynamicValue(key.Value()), dynamicValue(value))
			})
		})
	default:
		f.value(dynamicValue(v))
	}
}

// dynamicValue returns the Go value of a scalar or a message.
func dynamicValue(v protoreflect.Value) reflect.Value {
	if m, ok := v.Interface().(protoreflect.Message); ok {
		return reflect.ValueOf(m.Interface())
	}
	return reflect.ValueOf(v.Interface())
}

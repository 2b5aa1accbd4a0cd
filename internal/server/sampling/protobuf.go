package sampling

import (
	"reflect"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// isMessage reports whether t is a generated or a dynamic protobuf message.
func isMessage(t reflect.Type) bool {
	return t == reflect.TypeFor[dynamicpb.Message]() || typewalk.IsMessageOfAnyGenerator(t)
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

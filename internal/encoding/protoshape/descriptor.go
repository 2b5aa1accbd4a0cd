package protoshape

import "google.golang.org/protobuf/reflect/protoreflect"

// Of returns the shape of a message.
func Of(m protoreflect.MessageDescriptor) Shape {
	s := Shape{Message: string(m.FullName()), Types: map[string]Fields{}, Enums: map[string]map[int32]string{}}
	s.add(m)
	return s
}

func (s Shape) add(m protoreflect.MessageDescriptor) {
	if s.Types[string(m.FullName())] != nil {
		return
	}
	fields := Fields{}
	s.Types[string(m.FullName())] = fields
	for i := range m.Fields().Len() {
		f := m.Fields().Get(i)
		field := Field{
			Name:     string(f.Name()),
			Kind:     f.Kind().String(),
			Map:      f.IsMap(),
			Repeated: f.Cardinality() == protoreflect.Repeated,
		}
		if oneof := f.ContainingOneof(); oneof != nil && !oneof.IsSynthetic() {
			field.Oneof = oneof.Index() + 1
			field.OneofName = string(oneof.Name())
		}
		if inner := f.Message(); inner != nil {
			field.Type = string(inner.FullName())
			s.add(inner)
		}
		if enum := f.Enum(); enum != nil {
			field.Enum = string(enum.FullName())
			s.Enums[field.Enum] = valueNames(enum.Values())
		}
		fields[int32(f.Number())] = field
	}
}

// valueNames returns the first name of each value of an enum.
func valueNames(values protoreflect.EnumValueDescriptors) map[int32]string {
	names := map[int32]string{}
	for i := range values.Len() {
		number := values.Get(i).Number()
		names[int32(number)] = string(values.ByNumber(number).Name())
	}
	return names
}

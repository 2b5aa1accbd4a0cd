package protoshape

import "reflect"

// Of returns the shape of a protoreflect.MessageDescriptor.
func Of(descriptor any) Shape {
	m := reflect.ValueOf(descriptor)
	s := Shape{Message: fullName(m), Types: map[string]Fields{}, Enums: map[string]map[int32]string{}}
	s.add(m)
	return s
}

func (s Shape) add(message reflect.Value) {
	if s.Types[fullName(message)] != nil {
		return
	}
	fields := Fields{}
	s.Types[fullName(message)] = fields
	for _, f := range elements(call(message.MethodByName("Fields"))) {
		field := Field{
			Name: name(f), Kind: call(call(f.MethodByName("Kind")).MethodByName("String")).String(),
			Map: call(f.MethodByName("IsMap")).Bool(),
		}
		field.Repeated = call(call(f.MethodByName("Cardinality")).MethodByName("String")).String() == "repeated"
		if oneof := call(f.MethodByName("ContainingOneof")); !oneof.IsNil() && !call(oneof.MethodByName("IsSynthetic")).Bool() {
			field.Oneof = int(call(oneof.MethodByName("Index")).Int()) + 1
			field.OneofName = name(oneof)
		}
		if inner := call(f.MethodByName("Message")); !inner.IsNil() {
			field.Type = fullName(inner)
			s.add(inner)
		}
		if enum := call(f.MethodByName("Enum")); !enum.IsNil() {
			field.Enum = fullName(enum)
			s.Enums[field.Enum] = valueNames(enum)
		}
		fields[number(f)] = field
	}
}

// valueNames returns the first name of each value of an enum.
func valueNames(enum reflect.Value) map[int32]string {
	names := map[int32]string{}
	for _, value := range elements(call(enum.MethodByName("Values"))) {
		if names[number(value)] == "" {
			names[number(value)] = name(value)
		}
	}
	return names
}

// call returns the result of a method without parameters. The callers look the method up by a constant name,
// because any other look-up makes the linker keep all methods of the program.
func call(method reflect.Value) reflect.Value { return method.Call(nil)[0] }

func name(d reflect.Value) string     { return call(d.MethodByName("Name")).String() }
func fullName(d reflect.Value) string { return call(d.MethodByName("FullName")).String() }
func number(d reflect.Value) int32    { return int32(call(d.MethodByName("Number")).Int()) }

// elements returns the descriptors in a list of package protoreflect.
func elements(list reflect.Value) (all []reflect.Value) {
	for i := range int(call(list.MethodByName("Len")).Int()) {
		all = append(all, list.MethodByName("Get").Call([]reflect.Value{reflect.ValueOf(i)})[0])
	}
	return all
}

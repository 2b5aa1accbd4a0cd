// Package marshaler decides whether the marshaling methods of a type describe
// the whole value.
//
// Go promotes the methods of an embedded field. A struct that embeds time.Time
// therefore implements encoding.TextMarshaler, but the method writes only the
// time. Libraries that choose an encoding by such interfaces lose the other
// fields without an error.
package marshaler

import (
	"encoding"
	"encoding/json"
	"reflect"
	"runtime"
)

// method is one marshaling method.
type method struct {
	iface reflect.Type
	// find calls MethodByName with a constant. With a variable the linker would
	// have to keep every exported method of the program.
	find func(reflect.Type) (reflect.Method, bool)
}

var (
	appendText = method{reflect.TypeFor[encoding.TextAppender](),
		func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("AppendText") }}
	marshalText = method{reflect.TypeFor[encoding.TextMarshaler](),
		func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("MarshalText") }}
	unmarshalText = method{reflect.TypeFor[encoding.TextUnmarshaler](),
		func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("UnmarshalText") }}
	marshalBinary = method{reflect.TypeFor[encoding.BinaryMarshaler](),
		func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("MarshalBinary") }}
	unmarshalBinary = method{reflect.TypeFor[encoding.BinaryUnmarshaler](),
		func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("UnmarshalBinary") }}
	marshalJSON = method{reflect.TypeFor[json.Marshaler](),
		func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("MarshalJSON") }}
	unmarshalJSON = method{reflect.TypeFor[json.Unmarshaler](),
		func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("UnmarshalJSON") }}
)

// Text reports whether MarshalText and UnmarshalText of *t describe the whole
// value: t declares them, or t only wraps an embedded type that does.
func Text(t reflect.Type) bool { return marshalText.covers(t) && unmarshalText.covers(t) }

// Binary is Text for MarshalBinary and UnmarshalBinary.
func Binary(t reflect.Type) bool { return marshalBinary.covers(t) && unmarshalBinary.covers(t) }

// JSON is Text for MarshalJSON and UnmarshalJSON.
func JSON(t reflect.Type) bool { return marshalJSON.covers(t) && unmarshalJSON.covers(t) }

// AnyJSON reports whether t has MarshalJSON or UnmarshalJSON.
func AnyJSON(t reflect.Type) bool { return marshalJSON.in(t) || unmarshalJSON.in(t) }

// AppendsText reports whether AppendText may be used in place of MarshalText for
// a type that satisfies Text. It is false if t overrides the text methods of an
// embedded field but inherits that field's AppendText.
func AppendsText(t reflect.Type) bool {
	depth := appendText.depth(t)
	return depth >= 0 && (depth <= marshalText.depth(t) || depth == unmarshalText.depth(t))
}

// InheritsUnmarshalText reports whether *t has that method only through an embedded field.
func InheritsUnmarshalText(t reflect.Type) bool { return unmarshalText.promoted(t) }

// in reports whether *t has the method.
func (m method) in(t reflect.Type) bool { return reflect.PointerTo(t).Implements(m.iface) }

func (m method) covers(t reflect.Type) bool { return m.depth(t) >= 0 }

// depth returns the number of wrappers between t and the type that declares the
// method. It returns -1 if t lacks the method or the method misses a part of t.
func (m method) depth(t reflect.Type) int {
	if !m.in(t) {
		return -1
	}
	if !m.promoted(t) {
		return 0
	}
	var stored []reflect.StructField
	for f := range t.Fields() {
		if !Omitted(f) {
			stored = append(stored, f)
		}
	}
	if len(stored) != 1 || !stored[0].Anonymous {
		return -1
	}
	// An embedded pointer or interface is nil in the value that is decoded into.
	// A pointer to either has no methods, so the depth is -1 for them.
	if depth := m.depth(stored[0].Type); depth >= 0 {
		return depth + 1
	}
	return -1
}

// Omitted reports whether a field is left out of stored values on purpose.
func Omitted(f reflect.StructField) bool { return f.Name == "_" || f.Tag.Get("avro") == "-" }

// promoted reports whether *t has the method only through an embedded field.
func (m method) promoted(t reflect.Type) bool {
	if t.Kind() != reflect.Struct || !m.in(t) || !embeds(t) {
		return false
	}
	// For a method with a value receiver, the method of *t is a wrapper too.
	found, ok := m.find(t)
	if !ok {
		found, _ = m.find(reflect.PointerTo(t))
	}
	return t.Name() == "" || generated(found.Func.Pointer())
}

func embeds(t reflect.Type) bool {
	for f := range t.Fields() {
		if f.Anonymous {
			return true
		}
	}
	return false
}

// generated reports whether the compiler generated the function that starts at
// entry. Package reflect does not distinguish promoted methods from declared ones,
// but a promoted method is a wrapper without a source file.
func generated(entry uintptr) bool {
	for pc := entry; ; pc++ {
		frame, _ := runtime.CallersFrames([]uintptr{pc + 1}).Next()
		if frame.Entry != entry {
			return true // Storing all fields is the safe choice.
		}
		if frame.Func != nil { // Otherwise the instruction belongs to an inlined call.
			return frame.File == "<autogenerated>"
		}
	}
}

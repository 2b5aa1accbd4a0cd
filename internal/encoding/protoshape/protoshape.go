// Package protoshape decides whether a Protobuf message type reads what another version
// of it has written. The Protobuf library does not: it skips a field of another wire
// type and truncates integers, without an error.
package protoshape

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/weirstream/weir/internal/base/printable"
)

// Shape is the part of a message type that determines its encoding. Its JSON form is
// stored in snapshots.
type Shape struct {
	// Message is the full name of the message.
	Message string `json:"message"`
	// Types has the message and those that it contains, by full name. The fields of a
	// message that is missing here are not checked.
	Types map[string]Fields `json:"types"`
}

// Fields are the fields of a message by number.
type Fields map[int32]Field

// Field is the type of a field.
type Field struct {
	// Kind is the name of a protoreflect.Kind, or "" for a message or enum of which only
	// the name is known.
	Kind string `json:"kind"`
	// Type is the full name of a message. If Kind is "", it may be only the end of it.
	Type     string `json:"type,omitempty"`
	Repeated bool   `json:"repeated,omitempty"`
	// Map is set for a map, which is also Repeated and has its entry as Type.
	Map bool `json:"map,omitempty"`
	// Oneof is the position of the field's oneof in the message, counted from 1, or 0.
	Oneof int `json:"oneof,omitempty"`
}

// String returns the type as a .proto file has it.
func (f Field) String() string {
	name := f.Kind
	if f.Type != "" {
		name = f.Type
	}
	if f.Map {
		return "map of " + name
	}
	if f.Repeated {
		return "repeated " + name
	}
	return name
}

// Of returns the shape of a message type.
func Of(m protoreflect.MessageDescriptor) Shape {
	s := Shape{Message: string(m.FullName()), Types: map[string]Fields{}}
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
		fields[int32(f.Number())] = fieldOf(f)
		if f.Message() != nil {
			s.add(f.Message())
		}
	}
}

func fieldOf(f protoreflect.FieldDescriptor) Field {
	field := Field{Kind: f.Kind().String(), Repeated: f.Cardinality() == protoreflect.Repeated, Map: f.IsMap()}
	if o := f.ContainingOneof(); o != nil && !o.IsSynthetic() {
		field.Oneof = o.Index() + 1
	}
	if f.Message() != nil {
		field.Type = string(f.Message().FullName())
	}
	return field
}

// ReadableAs returns an error unless reader is a message of the same name in which each
// field number that both have keeps all values.
func (s Shape) ReadableAs(reader protoreflect.MessageDescriptor) error {
	if s.Message != string(reader.FullName()) {
		return fmt.Errorf("the message was written as %s, not as %s", printable.Excerpt(s.Message), reader.FullName())
	}
	return s.compare(s.Message, reader, map[[2]string]bool{})
}

func (s Shape) compare(name string, reader protoreflect.MessageDescriptor, seen map[[2]string]bool) error {
	pair := [2]string{name, string(reader.FullName())}
	if seen[pair] {
		return nil
	}
	seen[pair] = true
	if err := s.Types[name].checkOneofs(reader); err != nil {
		return err
	}
	for _, number := range slices.Sorted(maps.Keys(s.Types[name])) {
		written, f := s.Types[name][number], reader.Fields().ByNumber(protoreflect.FieldNumber(number))
		if f == nil {
			continue
		}
		if !written.fits(f) {
			return fmt.Errorf("field %s (number %d) was written as %s and cannot be read as %s; keep its type, or give the new field a new number",
				f.FullName(), number, printable.Excerpt(written.String()), fieldOf(f))
		}
		if f.Message() != nil {
			if err := s.compare(written.Type, f.Message(), seen); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkOneofs returns an error if a oneof of reader has two fields that could both be set
// when they were written. Decoding would keep only the last.
func (written Fields) checkOneofs(reader protoreflect.MessageDescriptor) error {
	for i := range reader.Oneofs().Len() {
		oneof := reader.Oneofs().Get(i)
		var first protoreflect.FieldDescriptor
		for j := range oneof.Fields().Len() {
			f := oneof.Fields().Get(j)
			switch w, ok := written[int32(f.Number())]; {
			case !ok:
			case first == nil:
				first = f
			case w.Oneof == 0 || w.Oneof != written[int32(first.Number())].Oneof:
				return fmt.Errorf("fields %s (number %d) and %s (number %d) were not written in one oneof, and oneof %s would keep only one of them; keep them apart, or give the new fields new numbers",
					first.FullName(), first.Number(), f.FullName(), f.Number(), oneof.Name())
			}
		}
	}
	return nil
}

// wider lists for a kind the other kinds that read each of its values or report an error.
var wider = map[string][]string{
	"int32":  {"int64", "enum"},
	"uint32": {"uint64", "int64"},
	"sint32": {"sint64"},
	"enum":   {"int32", "int64"},
	"string": {"bytes"},
	"bytes":  {"string"},
}

func (f Field) fits(reader protoreflect.FieldDescriptor) bool {
	to := fieldOf(reader)
	switch {
	case f.Repeated && !to.Repeated:
		return false
	case to.Map: // A map keeps one entry for each key. Its entry is named after the field.
		return f.Map
	case f.Kind == "":
		if reader.Enum() != nil {
			to.Type = string(reader.Enum().FullName())
		}
		return strings.HasSuffix("."+to.Type, "."+f.Type)
	case f.Kind == to.Kind:
		return f.Type == to.Type
	}
	return slices.Contains(wider[f.Kind], to.Kind)
}

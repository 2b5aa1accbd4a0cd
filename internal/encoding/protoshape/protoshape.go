// Package protoshape decides whether a Protobuf message type reads what another version
// of it has written. The Protobuf library does not: it skips a field of another wire
// type and truncates integers, without an error.
package protoshape

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/base/printable"
)

// FormatID is the id of the format of protobuf.For, whose schema is a Shape.
const FormatID = "protobuf"

// Shape is the part of a message type that determines its encoding. Its JSON form is
// stored in snapshots.
type Shape struct {
	// Message is the full name of the message.
	Message string `json:"message"`
	// Types has the message and those that it contains, by full name. The fields of a
	// message that is missing here are not checked.
	Types map[string]Fields `json:"types"`
	// Enums has the names of the values of each enum, by its full name.
	Enums map[string]map[int32]string `json:"enums,omitempty"`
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

	// Name, OneofName and Enum, which is a full name, do not affect the encoding. Errors and inspection show them.
	Name      string `json:"name,omitempty"`
	OneofName string `json:"oneof_name,omitempty"`
	Enum      string `json:"enum,omitempty"`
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

// Parse reads the JSON of a stored shape.
func Parse(text string) (s Shape, err error) {
	if err := json.Unmarshal([]byte(text), &s); err != nil {
		return Shape{}, fmt.Errorf("the stored Protobuf schema is corrupt: %w", err)
	}
	return s, nil
}

// WithoutNames returns a copy of s that has only what affects the encoding.
func (s Shape) WithoutNames() Shape {
	bare := Shape{Message: s.Message, Types: map[string]Fields{}}
	for message, fields := range s.Types {
		bare.Types[message] = Fields{}
		for number, f := range fields {
			f.Name, f.OneofName, f.Enum = "", "", ""
			bare.Types[message][number] = f
		}
	}
	return bare
}

// ReadableAs returns an error unless reader, which is a result of Of, is a message of the same name in which each
// field number that both have keeps all values.
func (s Shape) ReadableAs(reader Shape) error {
	if s.Message != reader.Message {
		return fmt.Errorf("the message was written as %s, not as %s", printable.Excerpt(s.Message), reader.Message)
	}
	return comparison{s, reader, map[[2]string]bool{}}.messages(s.Message, reader.Message)
}

type comparison struct {
	writer, reader Shape
	seen           map[[2]string]bool
}

// messages compares a message of the writer with a message of the reader, given their full names.
func (c comparison) messages(from, to string) error {
	if c.seen[[2]string{from, to}] {
		return nil
	}
	c.seen[[2]string{from, to}] = true
	written, read := c.writer.Types[from], c.reader.Types[to]
	if err := written.checkOneofs(read, to); err != nil {
		return err
	}
	for _, number := range slices.Sorted(maps.Keys(written)) {
		f, ok := read[number]
		if !ok {
			continue
		}
		if !written[number].fits(f) {
			return fmt.Errorf("field %s.%s (number %d) was written as %s and cannot be read as %s; keep its type, or give the new field a new number",
				to, f.Name, number, printable.Excerpt(written[number].String()), f)
		}
		if f.IsMessage() {
			if err := c.messages(written[number].Type, f.Type); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkOneofs returns an error if a oneof of the reader's message has two fields that could both be set
// when they were written. Decoding would keep only the last.
func (written Fields) checkOneofs(read Fields, message string) error {
	firsts := map[int]int32{} // It has the first written field of each oneof of the reader.
	for _, number := range slices.Sorted(maps.Keys(written)) {
		w, f := written[number], read[number]
		switch first, ok := firsts[f.Oneof]; {
		case f.Oneof == 0:
		case !ok:
			firsts[f.Oneof] = number
		case w.Oneof == 0 || w.Oneof != written[first].Oneof:
			return fmt.Errorf("fields %s.%s (number %d) and %s.%s (number %d) were not written in one oneof, and oneof %s would keep only one of them; keep them apart, or give the new fields new numbers",
				message, read[first].Name, first, message, f.Name, number, f.OneofName)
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

func (f Field) fits(to Field) bool {
	switch {
	case f.Repeated && !to.Repeated:
		return false
	case to.Map: // A map keeps one entry for each key. Its entry is named after the field.
		return f.Map
	case f.Kind == "":
		return strings.HasSuffix("."+cmp.Or(to.Enum, to.Type), "."+f.Type)
	case f.Kind == to.Kind:
		return f.Type == to.Type
	}
	return slices.Contains(wider[f.Kind], to.Kind)
}

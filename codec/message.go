package codec

// This file holds the rules for Protobuf messages in the exact forms, which store the wire encoding of a message as
// bytes, and its shape in the schema.

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/encoding/exact"
	"github.com/weirstream/weir/internal/encoding/messagejson"
	"github.com/weirstream/weir/internal/encoding/protoshape"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

func planMessage(t reflect.Type) (*fieldPlan, any) {
	m := typewalk.MessageOf(t)
	tree := object{"type": "bytes", "logicalType": schema.MessageType, schema.MessageKey: protoshape.Of(m.Descriptor)}
	return &fieldPlan{kind: messageNode, message: m}, tree
}

// withWireMessages returns the coder of schema.MessageJSONBase that replaces c, or c itself if none does. l is the
// layout of the type with its own base. Both may be nil.
func withWireMessages(c *coder, l *exact.Layout) *coder {
	if c == nil || l == nil || l.Form.Base != schema.NoBase || l.JSONMessages == nil {
		return c
	}
	wire := exactCoder(exact.Of(l.Root, schema.Form{Row: l.Form.Row, Base: schema.MessageJSONBase}), nil)
	if wire == nil { // A message is the key of a map.
		return c
	}
	wire.replaced = c
	return wire
}

// resolveMessageJSON is resolve for schema.MessageJSONBase and a stored format of another form, which old has.
func (c *coder) resolveMessageJSON(old *coder, stored Format) (decoder, []change.Note, error) {
	decode, notes, err := old.reading(old.withFresh(c.fresh).convert(stored, false))
	if err != nil {
		// A message that has only now gained its JSON methods is already stored by its wire encoding.
		if decode, notes, err := c.reading(c.convert(stored, false)); err == nil {
			return decode, notes, nil
		}
		return nil, nil, err
	}
	if old.layout != nil && !strings.Contains(stored.Schema, schema.JSONType) {
		return decode, notes, nil // The messages are new fields.
	}
	for _, t := range exact.Of(c.typ, schema.Form{Base: schema.NoBase}).JSONMessages {
		if messagejson.HasNamedFields(t) {
			notes = append(notes, change.Caution.Notef("stored JSON of %v is converted to the wire encoding, and a member "+
				"that the message lacks is dropped; rename its fields only after the next snapshot", t))
		}
	}
	return decode, notes, nil
}

// refuseMessage returns the error of codec.For if t is a generated or a dynamic message, and otherwise nil.
func refuseMessage(t reflect.Type, path string) error {
	switch {
	case typewalk.MessageOf(t) != nil:
		return fmt.Errorf("no default codec for %s: it is a Protobuf message; give a connector the codec protobuf.For, "+
			"leave out the codec of state, and use a field of the message as a key", path)
	case t.PkgPath() == "google.golang.org/protobuf/types/dynamicpb" && t.Name() == "Message":
		return fmt.Errorf("no default codec for %s: the Go type of a dynamic Protobuf message does not determine its fields; "+
			"use a generated message, or store the message alone with the codec protobuf.For", path)
	}
	return nil
}

// rootMessage returns the message to which a value of t points, or nil.
func rootMessage(t reflect.Type) *typewalk.Message {
	if t.Kind() != reflect.Pointer {
		return nil
	}
	return typewalk.MessageOf(t.Elem())
}

// resolveMessage is resolve for a result of rootMessage and the format of protobuf.For.
func (c *coder) resolveMessage(m *typewalk.Message, stored Format) (decoder, error) {
	shape, err := protoshape.Parse(stored.Schema)
	if err == nil {
		err = shape.ReadableAs(protoshape.Of(m.Descriptor))
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrIncompatible, err)
	}
	return func(src []byte, v any) error {
		message := reflect.New(c.typ.Elem())
		if err := m.Decode(src, message.UnsafePointer()); err != nil {
			return &DecodeError{Format: stored.ID, Offset: len(src), Err: err}
		}
		reflect.ValueOf(v).Elem().Set(message)
		return nil
	}, nil
}

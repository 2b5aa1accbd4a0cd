package codec

// This file holds the rules for Protobuf messages in the exact forms, which store the wire encoding of a message as
// bytes, and its shape in the schema.

import (
	"fmt"
	"reflect"

	"github.com/weirstream/weir/internal/encoding/protoshape"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

func planMessage(t reflect.Type) (*fieldPlan, any) {
	m := typewalk.MessageOf(t)
	tree := object{"type": "bytes", "logicalType": schema.MessageType, schema.MessageKey: protoshape.Of(m.Descriptor)}
	return &fieldPlan{kind: messageNode, message: m}, tree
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

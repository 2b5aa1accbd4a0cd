// Package protobuf is the codec of Protobuf messages without any framing, for records
// and for state. For records with the id of a schema registry, see
// connector/kafka/registry/protoschema.
package protobuf

import (
	"encoding/json"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/protoshape"
)

const formatID = "protobuf"

// For returns the codec of the messages that have the type of example, whose content is ignored:
//
//	protobuf.For(&shoppb.Order{})
//
// Within one build of a program, equal messages give equal bytes. Protobuf does not promise that
// across builds, so do not use the codec for keys. Append rejects a nil message. Decode keeps
// unknown fields, and reads empty input as an empty message. The bytes do not name their type, so
// Decode cannot always detect a message of another type.
//
// The codec is a codec.Resolver. State can be restored after fields were added, removed, renamed,
// made repeated or widened (int32 to int64). The restore fails if the full name of the message has
// changed, if a field number has a type that could lose a value, or if two stored fields newly
// share a oneof.
//
// For panics if example is a nil interface.
func For[M proto.Message](example M) codec.Codec[M] {
	typ := example.ProtoReflect().Type()
	schema, err := json.Marshal(protoshape.Of(typ.Descriptor()))
	if err != nil {
		panic(err) // A shape has only strings, numbers and booleans.
	}
	return &messageCodec[M]{typ, typ.Descriptor(), codec.Format{ID: formatID, Version: 1, Schema: string(schema)}}
}

type messageCodec[M proto.Message] struct {
	typ        protoreflect.MessageType
	descriptor protoreflect.MessageDescriptor
	format     codec.Format
}

func (c *messageCodec[M]) Format() codec.Format { return c.format }

func (c *messageCodec[M]) Append(dst []byte, v M) ([]byte, error) {
	if any(v) == nil || !v.ProtoReflect().IsValid() {
		return dst, errors.New("encode protobuf: the message is nil")
	}
	// M does not determine the type of a dynamic message or of an interface.
	if d := v.ProtoReflect().Descriptor(); d != c.descriptor && d.FullName() != c.descriptor.FullName() {
		return dst, fmt.Errorf("encode protobuf: the message is a %s, not a %s", d.FullName(), c.descriptor.FullName())
	}
	out, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend(dst, v)
	if err != nil {
		return dst, fmt.Errorf("encode protobuf: %w", err)
	}
	return out, nil
}

func (c *messageCodec[M]) Decode(src []byte) (M, error) {
	v := c.typ.New().Interface()
	if err := proto.Unmarshal(src, v); err != nil {
		if len(src) > 0 && src[0] == 0 { // No field has the number 0.
			err = fmt.Errorf("%w; it begins with 0 like a record of a schema registry, which protoschema.New reads", err)
		}
		var zero M
		return zero, &codec.DecodeError{Format: formatID, Offset: len(src), Err: fmt.Errorf("%s: %w", c.descriptor.FullName(), err)}
	}
	return v.(M), nil
}

// Resolve implements codec.Resolver.
func (c *messageCodec[M]) Resolve(stored codec.Format) (codec.Codec[M], error) {
	if stored.ID != formatID || stored.Version != 1 {
		return nil, fmt.Errorf("%w: stored as %s, wanted as the Protobuf message %s", codec.ErrIncompatible, stored.Describe(), c.descriptor.FullName())
	}
	var shape protoshape.Shape
	if err := json.Unmarshal([]byte(stored.Schema), &shape); err != nil {
		return nil, fmt.Errorf("%w: the stored Protobuf schema is corrupt: %w", codec.ErrIncompatible, err)
	}
	if err := shape.ReadableAs(c.descriptor); err != nil {
		return nil, fmt.Errorf("%w: %w", codec.ErrIncompatible, err)
	}
	return c, nil
}

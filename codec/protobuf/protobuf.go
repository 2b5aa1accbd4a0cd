// Package protobuf has the codecs of Protobuf messages without any framing, for connectors: [For] and [JSON]. State
// needs a codec only for dynamic messages, because it stores generated messages by itself. For records with
// the id of a schema registry, see connector/kafka/registry/protoschema.
package protobuf

import (
	"encoding/json"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/protoshape"
	"github.com/weirstream/weir/internal/encoding/schema"
)

const formatID = protoshape.FormatID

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
// share a oneof. The codec also reads the messages that state has stored without a codec.
//
// For panics if example is a nil interface. For a faster codec, see New and VTProtobuf.
func For[M proto.Message](example M) codec.Codec[M] { return newCodec(example) }

func newCodec[M proto.Message](example M) *messageCodec[M] {
	typ := example.ProtoReflect().Type()
	text, err := json.Marshal(protoshape.Of(typ.Descriptor()).WithoutNames())
	if err != nil {
		panic(err) // A shape has only strings, numbers and booleans.
	}
	return &messageCodec[M]{typ: typ, descriptor: typ.Descriptor(), format: codec.Format{ID: formatID, Version: 1, Schema: string(text)}}
}

type messageCodec[M proto.Message] struct {
	typ        protoreflect.MessageType
	descriptor protoreflect.MessageDescriptor
	format     codec.Format
	// vt is nil without the option VTProtobuf.
	vt *vtMethods
}

func (c *messageCodec[M]) Format() codec.Format { return c.format }

// Descriptor is for protoschema.Wrap.
func (c *messageCodec[M]) Descriptor() protoreflect.MessageDescriptor { return c.descriptor }

// checkType returns an error unless v is a message of the codec's type.
func (c *messageCodec[M]) checkType(v M) error {
	if any(v) == nil || !v.ProtoReflect().IsValid() {
		return errors.New("encode protobuf: the message is nil")
	}
	// M does not determine the type of a dynamic message or of an interface.
	if d := v.ProtoReflect().Descriptor(); d != c.descriptor && d.FullName() != c.descriptor.FullName() {
		return fmt.Errorf("encode protobuf: the message is a %s, not a %s", d.FullName(), c.descriptor.FullName())
	}
	return nil
}

func (c *messageCodec[M]) Append(dst []byte, v M) ([]byte, error) {
	if err := c.checkType(v); err != nil {
		return dst, err
	}
	if out, ok := c.vt.append(dst, v); ok {
		return out, nil
	}
	out, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend(dst, v)
	if err != nil {
		return dst, fmt.Errorf("encode protobuf: %w", err)
	}
	return out, nil
}

func (c *messageCodec[M]) Decode(src []byte) (M, error) {
	if v := c.vt.decode(src); v != nil {
		return v.(M), nil
	}
	v := c.typ.New().Interface()
	if err := (proto.UnmarshalOptions{Merge: true}).Unmarshal(src, v); err != nil { // A new message needs no reset.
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
	cut, err := checkStored(stored, c.descriptor)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: %w", codec.ErrIncompatible, err)
	case cut != nil:
		return embeddedReader[M]{c, cut}, nil
	}
	return c, nil
}

// checkStored returns an error unless the reader can read the stored messages. cut is nil if they are in the format
// of For. Otherwise it returns the message in a value that state has stored without a codec.
func checkStored(stored codec.Format, reader protoreflect.MessageDescriptor) (cut func([]byte) ([]byte, error), err error) {
	if stored.ID == formatID && stored.Version == 1 {
		shape, err := protoshape.Parse(stored.Schema)
		if err != nil {
			return nil, err
		}
		return nil, shape.ReadableAs(protoshape.Of(reader))
	}
	if tree, err := schema.Parse(stored.ID, stored.Version, stored.Schema, stored.Size); err == nil {
		if shape, cut := tree.Message(); shape != nil {
			return cut, shape.ReadableAs(protoshape.Of(reader))
		}
	}
	return nil, fmt.Errorf("stored as %s, wanted as the Protobuf message %s", stored.Describe(), reader.FullName())
}

// embeddedReader decodes the message that cut finds in a stored value.
type embeddedReader[M any] struct {
	codec.Codec[M]
	cut func([]byte) ([]byte, error)
}

func (r embeddedReader[M]) Decode(src []byte) (v M, err error) {
	message, err := r.cut(src)
	if err != nil {
		return v, &codec.DecodeError{Format: formatID, Err: err}
	}
	return r.Codec.Decode(message)
}

package setaside

import (
	"reflect"

	"google.golang.org/protobuf/proto"
)

// messageBytes returns the wire encoding of v, or nil unless v is a message that can be encoded.
func messageBytes(v any) []byte {
	defer func() { _ = recover() }() // The value may embed a nil message.
	// A struct that embeds a message has its methods, but more content.
	if m, ok := v.(proto.Message); ok && reflect.TypeOf(m.ProtoReflect().Interface()) == reflect.TypeOf(m) {
		if data, err := (proto.MarshalOptions{AllowPartial: true, Deterministic: true}).MarshalAppend([]byte{}, m); err == nil {
			return data
		}
	}
	return nil
}

package codec

import (
	stdjson "encoding/json"
	"fmt"
	"reflect"

	"github.com/goccy/go-json"

	"github.com/weirstream/weir/internal/encoding/jsonplan"
	"github.com/weirstream/weir/internal/encoding/messagejson"
)

// JSON returns a codec that encodes and decodes like encoding/json, including struct tags,
// marshalers, unknown and repeated members (the last wins), null and invalid UTF-8 (replaced by
// U+FFFD). It is faster; see docs/internals/adr/0003-json.md. It differs from encoding/json in two
// known cases:
//
//   - If a member is repeated, a later null does not clear a []byte or a net.IP that the earlier
//     member has set. {"B":"AQ==","B":null} leaves B with one byte instead of nil.
//   - For the elements of an array inside an interface, such as any([1]T{}), it calls marshalers
//     with pointer receivers.
//
// Append encodes a pointer to the value, so MarshalJSON and MarshalText methods with pointer
// receivers are called too, except for map keys, map values and other values inside interfaces.
//
// JSON does not preserve every Go value: it loses unexported fields, the dynamic types of
// interfaces, and string bytes that are not UTF-8. Like encoding/json it calls a marshaler that a
// struct inherits from an embedded field, and so writes only that field; For keeps all fields.
//
// A Protobuf message with the opaque API hides its fields from encoding/json. At any depth, it is
// therefore written and read in Protobuf's JSON mapping, unless it has JSON methods. Other messages
// are plain structs; protobuf.JSON applies that mapping to every message.
//
// For epoch times, timestamps with a space and numbers in quotes, give a field the type
// UnixSeconds, UnixMillis, UnixMicros, Timestamp, LenientInt or LenientFloat.
//
// A member such as user_id does not fill a field UserID without a tag. The file source and
// kafka.Source check a sample of their records for this mistake and warn; see [StrictJSON].
//
// The codec implements BatchDecoder.
func JSON[T any]() Codec[T] { return (*batched[T])(jsonCoder(reflect.TypeOf((*T)(nil)).Elem())) }

func jsonCoder(t reflect.Type) *coder {
	library := jsonLibrary{messages: messagejson.OpaqueIn(t)}
	library.standard = library.messages.Declared() || jsonplan.NeedsStandard(reflect.PointerTo(t))
	c := newCoder(t, Format{ID: "json", Version: 1}, library)
	if !library.messages.Declared() {
		c.json = jsonplan.Compile(t, fieldTypes)
	}
	return c
}

// jsonLibrary is the reference that calls a JSON library.
type jsonLibrary struct {
	// standard selects encoding/json instead of goccy/go-json.
	standard bool
	messages *messagejson.Opaque
}

func (l jsonLibrary) append(dst []byte, v any) ([]byte, error) {
	marshal := json.Marshal
	if l.standard {
		marshal = stdjson.Marshal
	}
	b, err := marshal(v)
	if err == nil {
		b, err = l.messages.Complete(b, v)
	}
	if err != nil {
		return dst, fmt.Errorf("encode json: %w", err)
	}
	return append(dst, b...), nil
}

func (l jsonLibrary) decode(src []byte, v any) error {
	unmarshal := json.Unmarshal
	if l.standard {
		unmarshal = stdjson.Unmarshal
	}
	if err := unmarshal(src, v); err != nil {
		return jsonError(reflect.TypeOf(v).Elem(), src, err)
	}
	if err := l.messages.Fill(src, v); err != nil {
		return &DecodeError{Format: "json", Offset: len(src), Err: err}
	}
	return nil
}

package codec

import (
	stdjson "encoding/json"
	"fmt"
	"reflect"
	"sync"

	"github.com/goccy/go-json"

	"github.com/weirstream/weir/internal/encoding/jsonplan"
	"github.com/weirstream/weir/internal/encoding/messagejson"
	"github.com/weirstream/weir/internal/gotype/jsonfields"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// JSON returns a codec that encodes and decodes like encoding/json, including struct tags,
// marshalers, unknown and repeated members (the last wins), null and invalid UTF-8 (replaced by
// U+FFFD). It is faster; see docs/internals/adr/0003-json.md. Decoding differs from encoding/json in these cases:
//
//   - It fails, and names the tag to add, if a field at any depth would stay zero only because its name differs
//     from the name of a member in underscores, hyphens or spaces, as UserID does from user_id.
//   - It fails if T is a struct or a pointer to a struct, and the document has members, but none of them
//     matches a field, as for a record inside an envelope.
//   - An interface gets an integer beyond ±2^53 as a json.Number, which keeps its digits. Other numbers are float64.
//   - If a member is repeated, a later null does not clear a []byte or a net.IP that the earlier
//     member has set. {"B":"AQ==","B":null} leaves B with one byte instead of nil.
//
// Other unknown or missing members are accepted, so that producers can add members. The first two checks do not apply to
// types with an UnmarshalJSON method, nor to the values that a job reads back from its state and its logs.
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
// The codec implements BatchDecoder.
func JSON[T any]() Codec[T] { return (*batched[T])(jsonCoder(reflect.TypeOf((*T)(nil)).Elem())) }

func jsonCoder(t reflect.Type) *coder {
	library := jsonLibrary{messages: messagejson.OpaqueIn(t), dynamic: jsonplan.HasInterface(t)}
	library.checker = sync.OnceValue(func() *jsonfields.Checker { return jsonfields.NewChecker(t) })
	library.standard = library.messages.Declared() || jsonplan.NeedsStandard(reflect.PointerTo(t))
	c := newCoder(t, Format{ID: "json", Version: 1}, library)
	if !library.messages.Declared() {
		c.json = jsonplan.Compile(t, fieldTypes)
	}
	return c
}

// jsonColumnCoder is jsonCoder for a column, which is a part of a record.
func jsonColumnCoder(t reflect.Type) *coder {
	c := jsonCoder(t)
	library := c.reference.(jsonLibrary)
	library.isColumn = true
	c.reference = library
	return c
}

// jsonLibrary is the reference that calls a JSON library.
type jsonLibrary struct {
	// standard selects encoding/json instead of goccy/go-json.
	standard bool
	// dynamic is true if the type has an interface. encoding/json then writes it, because the interface may hold one of
	// the types that goccy/go-json writes differently.
	dynamic bool
	// isColumn is true if a document need not fill any field.
	isColumn bool
	messages *messagejson.Opaque
	checker  func() *jsonfields.Checker
}

func (l jsonLibrary) append(dst []byte, v any) ([]byte, error) {
	marshal := json.Marshal
	if l.standard || l.dynamic {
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
	err := unmarshal(src, v)
	if err == nil && l.dynamic {
		err = restoreIntegers(src, v)
	}
	if err != nil {
		return jsonError(reflect.TypeOf(v).Elem(), src, err)
	}
	if err := l.messages.Fill(src, v); err != nil {
		return &DecodeError{Format: "json", Offset: len(src), Err: err}
	}
	return nil
}

// decodeFrom checks input in a second pass. A plan declines each document that could fail it.
func (l jsonLibrary) decodeFrom(from marshaler.Origin, src []byte, v any) error {
	if err := l.decode(src, v); err != nil || from == marshaler.Stored {
		return err
	}
	check := (*jsonfields.Checker).Check
	if l.isColumn {
		check = (*jsonfields.Checker).CheckPart
	}
	if err := check(l.checker(), src); err != nil {
		return fmt.Errorf("decode json: %w", err)
	}
	return nil
}

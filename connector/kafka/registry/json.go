package registry

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka/registry/internal/payload"
)

// JSON returns a codec that encodes each value as codec.JSON does, preceded by the id of a JSON
// Schema in the registry. Values are not validated against the schema.
//
// Reading fetches each schema once. Each struct in T, at any depth, is compared with the properties
// that the schema lists for it. A record is undecodable if no property matches a field of the
// struct, or if a field would stay zero only because its name differs from a property in
// underscores, hyphens or spaces. A record with an Avro or Protobuf schema is undecodable too.
//
// Writing uses the schema of Schema, UseLatest or UseID, or else a draft-07 schema inferred from T,
// in which a struct has no "required" list and has "additionalProperties": false, so that adding a
// field is backward compatible. Failures of the registry are reported as by Avro.
func JSON[T any](r *Registry, opts ...Option) (codec.Codec[T], error) {
	plain, t := codec.JSON[T](), reflect.TypeFor[T]()
	return Framed(r, payload.Encoding[T]{
		Name:   "json",
		Type:   sr.TypeJSON,
		Append: plain.Append,
		Schema: func(text string) (_ *payload.Schema, err error) {
			if text == "" {
				text, err = inferJSONSchema(t)
			} else if !json.Valid([]byte(text)) {
				err = errors.New("the text of registry.Schema is not JSON")
			}
			if err != nil {
				return nil, fmt.Errorf("JSON Schema for %s: %w", t, err)
			}
			return &payload.Schema{Text: text}, nil
		},
		Encoder: func(schema string, _ []string) (func([]byte, T) ([]byte, error), error) {
			return plain.Append, checkEach(schema, t, checkWritten)
		},
		Decoder: func(writer string, _ []string, _ func(string)) (func([]byte) (T, error), error) {
			return plain.Decode, checkProperties(writer, t)
		},
	}, opts...)
}

package registry

import (
	"cmp"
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
// If T is a struct, a schema with another title than that of the first record ends the job; see [JSONOneOf] and
// [AcceptRecords].
//
// Writing uses the schema of Schema, UseLatest or UseID, or else a draft-07 schema inferred from T,
// in which a struct has no "required" list and has "additionalProperties": false, so that adding a
// field is backward compatible. Failures of the registry are reported as by Avro.
func JSON[T any](r *Registry, opts ...Option) (codec.Codec[T], error) {
	plain, t := codec.JSON[T](), reflect.TypeFor[T]()
	c, err := newConfig(opts)
	if err != nil {
		return nil, err
	}
	name := cmp.Or(titleOf(c.schema), c.record, pointee(t).Name())
	title := t.Name() // A pointer has none, and a new title would be a new version of the subject.
	if c.record != "" || c.perRecord {
		title = name
	}
	return Framed(r, payload.Encoding[T]{
		Name:   "json",
		Type:   sr.TypeJSON,
		Record: name,
		Append: plain.Append,
		Schema: func(text string) (*payload.Schema, error) { return jsonWriterSchema(t, title, text) },
		Encoder: func(schema string, _ payload.Imports) (func([]byte, T) ([]byte, error), error) {
			return plain.Append, checkEach(schema, t, checkWritten)
		},
		Decoder: func(writer string, _ payload.Imports, _ func(string)) (func([]byte) (T, error), error) {
			return plain.Decode, checkProperties(writer, t)
		},
		TypeName: typeNameOf,
	}, opts...)
}

// titleOf returns the title of a schema, or "" if it has none or is invalid.
func titleOf(schema string) string {
	b, _ := parseJSONBranch(schema)
	return b.title
}

// typeNameOf returns the name by which JSONOneOf could tell the type of a schema from others, or "".
func typeNameOf(schema string) string {
	title := titleOf(schema)
	if branches, _ := parseJSONBranches(schema, nil, matchURI); title == "" && len(branches) == 1 {
		title = branches[0].title
	}
	return withoutSpaces(title)
}

// jsonWriterSchema is payload.Encoding.Schema. title is for an inferred schema.
func jsonWriterSchema(t reflect.Type, title, text string) (_ *payload.Schema, err error) {
	if text == "" {
		text, err = inferJSONSchema(t, title)
	} else if !json.Valid([]byte(text)) {
		err = errors.New("the text of registry.Schema is not JSON")
	}
	if err != nil {
		return nil, fmt.Errorf("JSON Schema for %s: %w", t, err)
	}
	return &payload.Schema{Text: text}, nil
}

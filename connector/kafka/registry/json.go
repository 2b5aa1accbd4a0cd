package registry

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka/registry/internal/payload"
	"github.com/weirstream/weir/internal/columns"
	"github.com/weirstream/weir/internal/printable"
)

// JSON returns a codec of values that are written as codec.JSON writes them, each behind
// the id of a JSON Schema in the registry. Values are not validated against the schema.
//
// Reading fetches each schema once. If T is a struct and the schema lists properties, a
// record is undecodable if no property matches a field, or if a field would stay zero
// only because its name differs from a property in underscores, hyphens or spaces. A
// record with an Avro or Protobuf schema is undecodable too.
//
// Writing needs Subject. It uses the schema of option Schema, or a draft-07 schema
// inferred from T, which requires no property and allows no others, so that adding a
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
		Decoder: func(writer string, _ []string) (func([]byte) (T, error), error) {
			return plain.Decode, checkProperties(writer, t)
		},
	}, opts...)
}

// checkProperties returns an error if the properties of a schema are not those of t.
func checkProperties(schema string, t reflect.Type) error {
	var root any
	if err := json.Unmarshal([]byte(schema), &root); err != nil {
		return fmt.Errorf("%w: %w", payload.ErrSchema, err)
	}
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	properties := slices.Sorted(maps.Keys(rootProperties(root)))
	if t.Kind() != reflect.Struct || len(properties) == 0 || reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]()) {
		return nil
	}
	var missing []columns.Field
	members, unread := jsonMembers(t), slices.Clone(properties)
	for _, m := range members {
		matches := func(property string) bool { return strings.EqualFold(property, m.name) }
		if !slices.ContainsFunc(properties, matches) {
			missing = append(missing, columns.FieldOf(m.field, m.name))
		}
		unread = slices.DeleteFunc(unread, matches)
	}
	found, err := columns.Match(missing, unread, "json")
	if err != nil {
		return err
	}
	for i, at := range found {
		if at >= 0 {
			return fmt.Errorf("field %s of %s would stay zero; give it the tag json:%s", missing[i].Name, t, printable.Excerpt(unread[at]))
		}
	}
	if len(missing) < len(members) {
		return nil
	}
	return columns.RequireAny(found, missing, unread, "json")
}

// rootProperties returns the properties of a schema, following references within it. It
// returns nil if other keywords may add properties.
func rootProperties(root any) map[string]any {
	const maxReferences = 8 // References may form a cycle.
	node, _ := root.(map[string]any)
	for range maxReferences {
		ref, ok := node["$ref"].(string)
		if !ok || !strings.HasPrefix(ref, "#/") || node["properties"] != nil {
			break
		}
		node, _ = root.(map[string]any)
		for name := range strings.SplitSeq(ref[len("#/"):], "/") {
			node, _ = node[name].(map[string]any)
		}
	}
	for _, keyword := range []string{"$ref", "allOf", "anyOf", "oneOf", "if", "patternProperties"} {
		if node[keyword] != nil {
			return nil
		}
	}
	properties, _ := node["properties"].(map[string]any)
	return properties
}

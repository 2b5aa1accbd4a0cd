package registry

import (
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/gotype/jsonfields"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// jsonSchema is a JSON Schema. An empty schema allows every value.
type jsonSchema = map[string]any

// inferJSONSchema returns a schema that everything encoding/json writes for a t satisfies.
func inferJSONSchema(t reflect.Type, title string) (string, error) {
	s, err := jsonSchemaOf(t, nil)
	if err != nil {
		return "", err
	}
	s["$schema"] = "http://json-schema.org/draft-07/schema#"
	if title != "" {
		s["title"] = title
	}
	text, err := json.Marshal(s)
	return string(text), err
}

// jsonSchemaOf infers the schema of t. outer has the types that contain it.
func jsonSchemaOf(t reflect.Type, outer []reflect.Type) (jsonSchema, error) {
	switch {
	case t == reflect.TypeFor[time.Time]() || t == reflect.TypeFor[codec.Timestamp]():
		return jsonSchema{"type": "string", "format": "date-time"}, nil
	case t == reflect.TypeFor[json.Number]():
		return jsonSchema{"type": "number"}, nil
	case t.Kind() == reflect.Interface || slices.Contains(outer, t) || hasJSONMarshaler(t):
		return jsonSchema{}, nil
	case t.Implements(reflect.TypeFor[encoding.TextMarshaler]()) && t.Kind() != reflect.Pointer:
		return jsonSchema{"type": "string"}, nil
	case t.Kind() == reflect.Struct && hasMessageMembers(t):
		return jsonSchema{"type": "object"}, nil
	}
	outer = append(outer, t)
	switch t.Kind() {
	case reflect.Struct:
		return jsonObjectSchema(t, outer)
	case reflect.Pointer:
		s, err := jsonSchemaOf(t.Elem(), outer)
		return orNull(s), err
	case reflect.Map:
		s, err := jsonSchemaOf(t.Elem(), outer)
		return orNull(jsonSchema{"type": "object", "additionalProperties": s}), err
	case reflect.Slice, reflect.Array:
		s, err := jsonSchemaOf(t.Elem(), outer)
		if t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8 && s["type"] == "integer" {
			return orNull(jsonSchema{"type": "string"}), err // base64
		}
		return orNull(jsonSchema{"type": "array", "items": s}), err
	}
	if name := jsonScalarType(t.Kind()); name != "" {
		return jsonSchema{"type": name}, nil
	}
	return nil, fmt.Errorf("%s has no JSON encoding", t)
}

// hasJSONMarshaler reports whether a method makes the JSON type of t unknown. Whether a
// MarshalText with a pointer receiver is called depends on where the value is.
func hasJSONMarshaler(t reflect.Type) bool {
	p, text := reflect.PointerTo(t), reflect.TypeFor[encoding.TextMarshaler]()
	onlyPointerHasText := p.Implements(text) && !t.Implements(text)
	return p.Implements(reflect.TypeFor[json.Marshaler]()) || onlyPointerHasText
}

// hasMessageMembers reports whether the struct t is or embeds an opaque Protobuf message, whose members are not its
// fields.
func hasMessageMembers(t reflect.Type) bool {
	return typewalk.IsOpaqueMessage(t) || slices.ContainsFunc(reflect.VisibleFields(t), func(f reflect.StructField) bool {
		return f.Anonymous && typewalk.IsOpaqueMessage(pointee(f.Type))
	})
}

func jsonScalarType(kind reflect.Kind) string {
	switch {
	case kind == reflect.Bool:
		return "boolean"
	case kind == reflect.String:
		return "string"
	case kind == reflect.Float32 || kind == reflect.Float64:
		return "number"
	case reflect.Int <= kind && kind <= reflect.Uintptr:
		return "integer"
	}
	return ""
}

func orNull(s jsonSchema) jsonSchema {
	if name, ok := s["type"].(string); ok {
		s["type"] = []string{name, "null"}
	}
	return s
}

func jsonObjectSchema(t reflect.Type, outer []reflect.Type) (jsonSchema, error) {
	properties := jsonSchema{}
	for _, m := range jsonfields.Of(t) {
		s, err := jsonSchemaOf(m.Field.Type, outer)
		if err != nil {
			return nil, fmt.Errorf("field %s: %w", m.Field.Name, err)
		}
		switch {
		case properties[m.Name] != nil: // One of the fields hides the other.
			s = jsonSchema{}
		case m.Quoted && len(s) > 0 && jsonScalarType(m.Field.Type.Kind()) != "":
			s = jsonSchema{"type": "string"}
		case m.Quoted:
			s = jsonSchema{}
		}
		properties[m.Name] = s
	}
	return jsonSchema{"type": "object", "properties": properties, "additionalProperties": false}, nil
}

package registry

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/connector/internal/columns"
	"github.com/weirstream/weir/connector/kafka/registry/internal/payload"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/gotype/jsonfields"
)

// jsonTarget is a part of a schema and the type that its values are decoded into.
type jsonTarget struct {
	schema any
	t      reflect.Type
	// property is the name of the nearest enclosing property, or "".
	property string
}

// checkProperties returns an error if, at any depth, the properties of a schema are not
// those of the struct that t has there.
//
// The check follows a local $ref, and a oneOf, anyOf or allOf with one branch besides null. It skips other compositions
// and references, the names in an object with "if" or "patternProperties", and types with their own UnmarshalJSON.
func checkProperties(schema string, t reflect.Type) error { return checkEach(schema, t, checkNames) }

// checkEach calls check with each part of a schema and the type that t has there.
func checkEach(schema string, t reflect.Type, check func(jsonSchema, reflect.Type) error) error {
	var root any
	if err := json.Unmarshal([]byte(schema), &root); err != nil {
		return fmt.Errorf("%w: %w", payload.ErrSchema, err)
	}
	return checkParts(root, root, t, check)
}

// checkParts is checkEach for the schema start within the parsed document root.
func checkParts(root, start any, t reflect.Type, check func(jsonSchema, reflect.Type) error) error {
	type visit struct {
		node uintptr
		t    reflect.Type
	}
	seen := map[visit]bool{} // References may form a cycle.
	for queue := []jsonTarget{{start, t, ""}}; len(queue) > 0; queue = queue[1:] {
		next := queue[0]
		node, _ := next.schema.(jsonSchema)
		v := visit{reflect.ValueOf(node).Pointer(), next.t}
		if node == nil || seen[v] || reflect.PointerTo(next.t).Implements(reflect.TypeFor[json.Unmarshaler]()) {
			continue
		}
		seen[v] = true
		if next.t.Kind() == reflect.Pointer {
			queue = append(queue, jsonTarget{node, next.t.Elem(), next.property})
			continue
		}
		if same := equivalentSchema(root, node); same != nil {
			queue = append(queue, jsonTarget{same, next.t, next.property})
			continue
		}
		if err := check(node, next.t); err != nil {
			if next.property != "" {
				err = fmt.Errorf("in property %s: %w", printable.Excerpt(next.property), err)
			}
			return err
		}
		queue = append(queue, next.children(node)...)
	}
	return nil
}

// children returns the fields, elements or map values of a target with their schemas.
func (j jsonTarget) children(node jsonSchema) []jsonTarget {
	var children []jsonTarget
	var elements []any
	switch kind := j.t.Kind(); {
	case kind == reflect.Struct:
		properties, _ := node["properties"].(jsonSchema)
		members := jsonfields.Of(j.t)
		for _, name := range slices.Sorted(maps.Keys(properties)) {
			if t := jsonfields.TypeOf(members, name); t != nil {
				children = append(children, jsonTarget{properties[name], t, name})
			}
		}
	case kind == reflect.Slice || kind == reflect.Array:
		tuple, _ := node["items"].([]any)
		prefix, _ := node["prefixItems"].([]any)
		elements = slices.Concat([]any{node["items"], node["additionalItems"]}, tuple, prefix)
	case kind == reflect.Map:
		elements = []any{node["additionalProperties"]}
		for _, keyword := range []string{"properties", "patternProperties"} {
			values, _ := node[keyword].(jsonSchema)
			for _, name := range slices.Sorted(maps.Keys(values)) {
				elements = append(elements, values[name])
			}
		}
	}
	for _, element := range elements {
		children = append(children, jsonTarget{element, j.t.Elem(), j.property})
	}
	return children
}

// checkNames compares the names of the properties with the fields of t, if t is a struct
// and no other keyword may add properties.
func checkNames(node jsonSchema, t reflect.Type) error {
	listed, _ := node["properties"].(jsonSchema)
	open := slices.ContainsFunc([]string{"$ref", "allOf", "anyOf", "oneOf", "if", "patternProperties"}, func(keyword string) bool { return node[keyword] != nil })
	if t.Kind() != reflect.Struct || len(listed) == 0 || open || hasMessageMembers(t) {
		return nil
	}
	properties := slices.Sorted(maps.Keys(listed))
	var missing []columns.Field
	members, unread := jsonfields.Of(t), slices.Clone(properties)
	for _, m := range members {
		matches := func(property string) bool { return strings.EqualFold(property, m.Name) }
		if !slices.ContainsFunc(properties, matches) {
			missing = append(missing, columns.FieldOf(m.Field, m.Name))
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

// checkWritten returns an error if the names or the types of a struct's fields contradict a schema.
func checkWritten(node jsonSchema, t reflect.Type) error {
	own, _ := jsonSchemaOf(t, nil) // The encoder reports a type without a JSON encoding.
	written, _ := own["properties"].(jsonSchema)
	listed, _ := node["properties"].(jsonSchema)
	for _, name := range slices.Sorted(maps.Keys(written)) {
		have, want := jsonTypes(written[name]), jsonTypes(listed[name])
		if len(have) == 0 || len(want) == 0 {
			continue
		}
		integerAsNumber := have[0] == "integer" && slices.Contains(want, "number")
		if !slices.Contains(want, have[0]) && !integerAsNumber {
			return fmt.Errorf("%s writes property %s as %s, but the schema requires %s", t, printable.Excerpt(name), have[0], printable.Excerpt(strings.Join(want, " or ")))
		}
	}
	return checkWrittenNames(node, t)
}

// jsonTypes returns the values of the keyword "type" in a parsed or inferred schema.
func jsonTypes(schema any) (names []string) {
	node, _ := schema.(jsonSchema)
	switch value := node["type"].(type) {
	case string:
		return []string{value}
	case []string:
		return value
	case []any:
		for _, name := range value {
			names = append(names, fmt.Sprint(name))
		}
	}
	return names
}

// checkWrittenNames returns an error if t is a struct that lacks a required property, or that has a
// field which the schema forbids or spells differently.
func checkWrittenNames(node jsonSchema, t reflect.Type) error {
	if t.Kind() != reflect.Struct || hasJSONMarshaler(t) || hasMessageMembers(t) {
		return nil
	}
	members := jsonfields.Of(t)
	required, _ := node["required"].([]any)
	for _, name := range required {
		if !slices.ContainsFunc(members, func(m jsonfields.Member) bool { return name == m.Name }) {
			return fmt.Errorf("%s has no field for the required property %s", t, printable.Excerpt(fmt.Sprint(name)))
		}
	}
	listed, _ := node["properties"].(jsonSchema)
	separators := strings.NewReplacer("_", "", "-", "", " ", "")
	for _, m := range members {
		if listed[m.Name] != nil {
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(listed)) {
			if strings.EqualFold(separators.Replace(name), separators.Replace(m.Name)) {
				return fmt.Errorf("field %s of %s needs the tag json:%s", m.Field.Name, t, printable.Excerpt(name))
			}
		}
		if allowed, ok := node["additionalProperties"].(bool); ok && !allowed && node["patternProperties"] == nil {
			return fmt.Errorf("the schema allows no property for field %s of %s", m.Field.Name, t)
		}
	}
	return nil
}

// equivalentSchema returns the schema that node only stands for, or nil: the target of a
// local reference, or the only branch of a composition that is not null.
func equivalentSchema(root any, node jsonSchema) any {
	var schemas []any
	if ref, ok := node["$ref"].(string); ok {
		schemas = append(schemas, localSchema(root, ref))
	}
	for _, keyword := range []string{"allOf", "anyOf", "oneOf"} {
		branches, _ := node[keyword].([]any)
		for _, branch := range branches {
			if s, _ := branch.(jsonSchema); s["type"] != "null" {
				schemas = append(schemas, branch)
			}
		}
	}
	if len(schemas) != 1 || node["properties"] != nil || node["items"] != nil {
		return nil
	}
	return schemas[0]
}

// localSchema returns the part of root that a reference such as "#/$defs/a" names, or nil.
func localSchema(root any, ref string) any {
	ref, err := url.PathUnescape(ref)
	path := strings.Split(ref, "/")
	if err != nil || path[0] != "#" {
		return nil
	}
	node := root
	for _, name := range path[1:] {
		list, _ := node.([]any)
		object, _ := node.(jsonSchema)
		node = object[strings.ReplaceAll(strings.ReplaceAll(name, "~1", "/"), "~0", "~")]
		if i, err := strconv.Atoi(name); err == nil && 0 <= i && i < len(list) {
			node = list[i]
		}
	}
	return node
}

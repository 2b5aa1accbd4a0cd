package liveread

import (
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"github.com/weirstream/weir/internal/gotype/typewalk"
	"reflect"
	"strings"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/gotype/jsonfields"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// ParseKey converts a key from text. It takes the text of codec.ParseText, and the key type's own text or
// JSON. If both apply, codec.ParseText wins unless it has to guess: a name in another spelling and a UUID
// mean what the key type says.
func (t *Target) ParseKey(text string) (Item, error) {
	var key any
	encoded, err := codec.ParseText(t.keyFormat, text)
	if err == nil {
		key, err = t.decodeKey(encoded)
	}
	var tree any
	if k := t.keyType.Kind(); k != reflect.Struct && k != reflect.Array || isBytes(t.keyType) || typewalk.IsTime(t.keyType) || json.Unmarshal([]byte(text), &tree) != nil {
		tree = text
	}
	if err != nil || needsGuess(t.keyType, tree) {
		switch own, ownErr := parseOwnForm(t.keyType, text); {
		case ownErr == nil:
			key = own
		case err != nil && errors.Is(ownErr, errNoOwnForm):
			return Item{}, err
		case err != nil:
			return Item{}, fmt.Errorf("%w; as the text or JSON of %v: %w", err, t.keyType, printable.Cause(ownErr))
		}
	}
	return Item{Key: key, Hash: t.hashKey(key)}, nil
}

func isBytes(t reflect.Type) bool {
	return t.Kind() == reflect.Array && t.Elem().Kind() == reflect.Uint8
}

// needsGuess reports whether the decoded JSON of a key has a UUID for bytes, or lacks the Go name of a field.
func needsGuess(t reflect.Type, tree any) bool {
	text, _ := tree.(string)
	list, _ := tree.([]any)
	object, isObject := tree.(map[string]any)
	switch {
	case isBytes(t):
		return strings.Contains(text, "-")
	case t.Kind() == reflect.Array:
		for _, part := range list {
			if needsGuess(t.Elem(), part) {
				return true
			}
		}
	case t.Kind() == reflect.Struct && !typewalk.IsTime(t):
		for f := range t.Fields() {
			if f.Name == "_" {
				continue
			}
			part, found := object[f.Name]
			if len(list) > 0 {
				part, list = list[0], list[1:]
			}
			if isObject && !found || needsGuess(f.Type, part) {
				return true
			}
		}
	}
	return false
}

var errNoOwnForm = errors.New("the text is not JSON, or JSON cannot describe the whole key")

// parseOwnForm decodes a key with its UnmarshalText, or as JSON. A text that leaves a part of the key open
// is an error, because it would select another key.
func parseOwnForm(t reflect.Type, text string) (any, error) {
	err := errNoOwnForm
	if p := reflect.New(t); marshaler.Text(t) {
		if err = p.Interface().(encoding.TextUnmarshaler).UnmarshalText([]byte(text)); err == nil {
			return p.Elem().Interface(), nil
		}
	}
	var given, complete any
	if json.Unmarshal([]byte(text), &given) != nil || given == nil || !coveredByJSON(t) {
		return nil, err
	}
	p := reflect.New(t)
	d := json.NewDecoder(strings.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(p.Interface()); err != nil {
		return nil, err
	}
	if encoded, err := json.Marshal(p.Interface()); err == nil && json.Unmarshal(encoded, &complete) == nil {
		if err := checkComplete(given, complete); err != nil {
			return nil, err
		}
	}
	return p.Elem().Interface(), nil
}

// coveredByJSON reports whether encoding/json can set every part of a key.
func coveredByJSON(t reflect.Type) bool {
	switch p := reflect.PointerTo(t); {
	case p.Implements(reflect.TypeFor[json.Unmarshaler]()):
		return marshaler.JSON(t)
	case p.Implements(reflect.TypeFor[encoding.TextUnmarshaler]()):
		return marshaler.Text(t)
	case t.Kind() == reflect.Array:
		return coveredByJSON(t.Elem())
	case t.Kind() == reflect.Struct:
		for f := range t.Fields() {
			visible := f.IsExported() || f.Anonymous && f.Type.Kind() == reflect.Struct
			if f.Name != "_" && (!visible || jsonfields.TagOf(f).Excluded || !coveredByJSON(f.Type)) {
				return false
			}
		}
	}
	return true
}

// checkComplete compares the given JSON of a key with the JSON of the result, because encoding/json
// ignores missing members and null, and cuts or pads an array.
func checkComplete(given, complete any) error {
	if given == nil && complete != nil {
		return errors.New("a part is null")
	}
	list, isList := given.([]any)
	object, isObject := given.(map[string]any)
	if parts, ok := complete.([]any); ok && isList {
		if len(list) != len(parts) {
			return fmt.Errorf("got %d parts, want %d", len(list), len(parts))
		}
		for i := range parts {
			if err := checkComplete(list[i], parts[i]); err != nil {
				return err
			}
		}
	}
	if members, ok := complete.(map[string]any); ok && isObject {
		for name, want := range members {
			part, found := object[name]
			for other, value := range object {
				if !found && strings.EqualFold(other, name) {
					part, found = value, true
				}
			}
			if !found {
				return fmt.Errorf("member %q is missing", name)
			}
			if err := checkComplete(part, want); err != nil {
				return err
			}
		}
	}
	return nil
}

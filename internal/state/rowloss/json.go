package rowloss

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/gotype/marshaler"
)

func hasOwnJSON(t reflect.Type) bool { return marshaler.JSON(t) || marshaler.Text(t) }

// jsonRule returns what JSON may lose of a part of a row, apart from its inner parts, and a test for the values
// that it affects. The cause is empty if it loses nothing.
func jsonRule(f reflect.StructField, path string) (cause string, affects func(reflect.Value) bool) {
	tag := f.Tag.Get("json")
	options := strings.Split(tag, ",")[1:]
	switch {
	case tag == "-" || !f.IsExported() && !f.Anonymous:
		return omitted(path), func(v reflect.Value) bool { return !v.IsZero() }
	case isCollection(f.Type) && slices.Contains(options, "omitempty"):
		return merged(path), func(v reflect.Value) bool { return !v.IsNil() && v.Len() == 0 }
	case f.Type == reflect.TypeFor[json.RawMessage]() && !slices.Contains(options, "omitzero"):
		return merged(path), reflect.Value.IsNil // It comes back as the text null.
	}
	return "", nil
}

// lossOfJSON returns what JSON may lose of the values of a type, or "".
func lossOfJSON(t reflect.Type) string {
	return search(t, hasOwnJSON, func(f reflect.StructField, path string) string {
		cause, _ := jsonRule(f, path)
		return cause
	})
}

// valueCheck returns what JSON loses of a value, or "". The value must be one that JSON has encoded, because the
// check does not detect cycles.
type valueCheck func(reflect.Value) string

// jsonChecks holds the checks of the inner parts of the types that enclose the current part.
type jsonChecks map[reflect.Type]*valueCheck

func (c jsonChecks) of(t reflect.Type, path string) valueCheck {
	return c.ofField(reflect.StructField{Type: t}, path)
}

func (c jsonChecks) ofField(f reflect.StructField, path string) valueCheck {
	cause, affects := jsonRule(f, path)
	inner := c[f.Type]
	if inner == nil && cause != omitted(path) && !hasOwnJSON(f.Type) && lossOfJSON(f.Type) != "" {
		inner = new(valueCheck)
		c[f.Type] = inner
		*inner = c.ofParts(f.Type, path)
		delete(c, f.Type)
	}
	return func(v reflect.Value) string {
		switch {
		case affects != nil && affects(v):
			return cause
		case inner != nil:
			return (*inner)(v)
		}
		return ""
	}
}

// ofParts returns the check of the fields or elements of a struct, a pointer, a map, a slice or an array.
func (c jsonChecks) ofParts(t reflect.Type, path string) valueCheck {
	if t.Kind() == reflect.Struct {
		return c.ofStruct(t, path)
	}
	element := c.of(t.Elem(), path)
	return func(v reflect.Value) (cause string) {
		switch v.Kind() {
		case reflect.Pointer:
			if !v.IsNil() {
				cause = element(v.Elem())
			}
		case reflect.Map:
			for entries := v.MapRange(); cause == "" && entries.Next(); {
				cause = element(entries.Value())
			}
		default:
			for i := 0; cause == "" && i < v.Len(); i++ {
				cause = element(v.Index(i))
			}
		}
		return cause
	}
}

func (c jsonChecks) ofStruct(t reflect.Type, path string) valueCheck {
	var indexes []int
	var checks []valueCheck
	for f := range t.Fields() {
		if holdsData(f) {
			indexes, checks = append(indexes, f.Index[0]), append(checks, c.ofField(f, fieldPath(path, f)))
		}
	}
	return func(v reflect.Value) (cause string) {
		for i := 0; cause == "" && i < len(checks); i++ {
			cause = checks[i](v.Field(indexes[i]))
		}
		return cause
	}
}

package jsonloss

import (
	"bytes"
	"encoding"
	"encoding/json"
	"reflect"
	"unicode/utf8"

	"github.com/weirstream/weir/internal/gotype/jsonfields"
)

// HasReplacement reports whether JSON text contains U+FFFD, which replaces bytes that are not valid
// UTF-8.
func HasReplacement(data []byte) bool {
	return bytes.Contains(data, []byte(`\ufffd`)) || bytes.ContainsRune(data, utf8.RuneError)
}

// HasInvalidString reports whether JSON may have written a string of v that is not valid UTF-8,
// and so has replaced a part of it. The walk is slow, so call it only if the encoding contains U+FFFD.
// It examines the unexported fields of a value only if its marshaling method has written U+FFFD.
func HasInvalidString(v reflect.Value) bool { return stringWalk{}.hasInvalid(v, false) }

// stringWalk holds the pointers, maps and slices that a walk has visited. The fields of a type with
// a marshaling method may form cycles.
type stringWalk map[visit]bool

type visit struct {
	address   uintptr
	length    int
	of        reflect.Type
	allFields bool
}

// hasInvalid examines unexported fields only if allFields is true.
func (w stringWalk) hasInvalid(v reflect.Value, allFields bool) bool {
	if !v.IsValid() || !w.firstVisit(v, allFields) {
		return false
	}
	if !allFields && v.CanInterface() && marshalsJSON(v.Type()) {
		if v.CanAddr() {
			allFields = writesReplacement(v.Addr())
		} else {
			allFields = writesReplacement(v)
		}
		if !allFields {
			return false
		}
	}
	switch v.Kind() {
	case reflect.String:
		return !utf8.ValidString(v.String())
	case reflect.Pointer, reflect.Interface:
		return w.hasInvalid(v.Elem(), allFields)
	case reflect.Slice, reflect.Array, reflect.Map:
		for key, element := range v.Seq2() {
			if w.keyHasInvalid(key, allFields) || w.hasInvalid(element, allFields) {
				return true
			}
		}
	case reflect.Struct:
		return w.fieldsHaveInvalid(v, allFields)
	}
	return false
}

// keyHasInvalid examines a map key. JSON never calls its method MarshalJSON, and calls MarshalText
// only if the key is not a string.
func (w stringWalk) keyHasInvalid(key reflect.Value, allFields bool) bool {
	if key.Kind() == reflect.String {
		return !utf8.ValidString(key.String())
	}
	if !allFields && key.CanInterface() && (key.Kind() != reflect.Pointer || !key.IsNil()) {
		if m, ok := reflect.TypeAssert[encoding.TextMarshaler](key); ok {
			text, _ := m.MarshalText() // The caller has already encoded the key.
			return !utf8.Valid(text) || HasReplacement(text) && w.hasInvalid(key, true)
		}
	}
	return w.hasInvalid(key, allFields)
}

// fieldsHaveInvalid examines the fields of a struct. JSON writes the fields of an embedded struct
// itself, without calling the marshaling methods of that struct.
func (w stringWalk) fieldsHaveInvalid(v reflect.Value, allFields bool) bool {
	for f, value := range v.Fields() {
		tag := jsonfields.TagOf(f)
		if tag.Excluded || !allFields && !jsonfields.Reachable(f) {
			continue
		}
		if embedded := reflect.Indirect(value); !allFields && f.Anonymous && tag.Name == "" && embedded.Kind() == reflect.Struct {
			if w.firstVisit(value, false) && w.fieldsHaveInvalid(embedded, false) {
				return true
			}
		} else if w.hasInvalid(value, allFields) {
			return true
		}
	}
	return false
}

// writesReplacement reports whether the JSON encoding of v contains U+FFFD.
func writesReplacement(v reflect.Value) bool {
	data, _ := json.Marshal(v.Interface()) // The caller has already encoded v.
	return HasReplacement(data)
}

// firstVisit reports whether the walk reaches v for the first time, and records the visit.
func (w stringWalk) firstVisit(v reflect.Value, allFields bool) bool {
	kind := v.Kind()
	if kind != reflect.Pointer && kind != reflect.Map && kind != reflect.Slice {
		return true
	}
	key := visit{address: v.Pointer(), of: v.Type(), allFields: allFields}
	if kind == reflect.Slice {
		key.length = v.Len()
	}
	if w[key] {
		return false
	}
	w[key] = true
	return true
}

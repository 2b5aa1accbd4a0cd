package jsonloss

import (
	"reflect"
	"unicode/utf8"
)

// HasInvalidString reports whether JSON may have written a string of v that is not valid UTF-8,
// and so has replaced a part of it. Call it only if the encoding contains U+FFFD: the walk is slow,
// and it assumes that a type with a marshaling method writes all of its fields.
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
	allFields = allFields || marshalsJSON(v.Type())
	switch v.Kind() {
	case reflect.String:
		return !utf8.ValidString(v.String())
	case reflect.Pointer, reflect.Interface:
		return w.hasInvalid(v.Elem(), allFields)
	case reflect.Slice, reflect.Array, reflect.Map:
		for key, element := range v.Seq2() {
			if w.hasInvalid(key, allFields) || w.hasInvalid(element, allFields) {
				return true
			}
		}
	case reflect.Struct:
		for f, value := range v.Fields() {
			written := (allFields || f.IsExported() || f.Anonymous) && f.Tag.Get("json") != "-"
			if written && w.hasInvalid(value, allFields) {
				return true
			}
		}
	}
	return false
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

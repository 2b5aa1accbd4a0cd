package jsonfields

import (
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// shape describes a type down to its first struct, in words such as "map int list struct".
func shape(t reflect.Type, outer []reflect.Type) string {
	if slices.Contains(outer, t) {
		return "recursive"
	}
	outer = append(outer, t)
	switch p, kind := reflect.PointerTo(t), t.Kind(); {
	case p.Implements(reflect.TypeFor[json.Unmarshaler]()):
		return "custom"
	case p.Implements(reflect.TypeFor[encoding.TextUnmarshaler]()):
		return "text"
	case kind == reflect.Pointer:
		return "pointer " + shape(t.Elem(), outer)
	case kind == reflect.Map:
		return "map " + shape(t.Key(), outer) + " " + shape(t.Elem(), outer)
	case kind == reflect.Array:
		return fmt.Sprintf("array(%d) %s", t.Len(), shape(t.Elem(), outer))
	case kind != reflect.Slice:
		return kind.String()
	}
	if elem := shape(t.Elem(), outer); elem != "uint8" {
		return "list " + elem
	}
	return "bytes"
}

// Holds reports whether the shape wanted decodes all JSON of the shape stored without loss.
func Holds(wanted, stored string) bool {
	w, wantedRest, _ := strings.Cut(wanted, " ")
	s, storedRest, _ := strings.Cut(stored, " ")
	switch {
	case wanted == stored:
		return true
	case w == s, slices.Contains(strings.Fields(wider[s]), w), w == "list" && strings.HasPrefix(s, "array"):
		return Holds(wantedRest, storedRest)
	}
	return w == "pointer" && Holds(wantedRest, stored)
}

// Alters reports whether the shape wanted can decode JSON of the shape stored to another value without
// an error. It trusts the unmarshalers of the user.
func Alters(wanted, stored string) bool {
	w, wantedRest, _ := strings.Cut(wanted, " ")
	s, storedRest, _ := strings.Cut(stored, " ")
	switch {
	case Holds(wanted, stored), wanted == "custom", wanted == "text", stored == "custom":
		return false
	case w == s, Holds(w, s):
		return Alters(wantedRest, storedRest)
	case w == "pointer":
		return Alters(wantedRest, stored)
	}
	return s == "pointer" || s == "bytes" || w == "bytes" || strings.HasPrefix(w, "float") || strings.HasPrefix(w, "array")
}

// wider lists the shapes that hold all values of a shape.
var wider = map[string]string{
	"int8":    "int16 int32 int64 int float32 float64",
	"int16":   "int32 int64 int float32 float64",
	"int32":   "int64 int float64",
	"int64":   "int",
	"int":     "int64",
	"uint8":   "uint16 uint32 uint64 uint int16 int32 int64 int float32 float64",
	"uint16":  "uint32 uint64 uint int32 int64 int float32 float64",
	"uint32":  "uint64 uint int64 int float64",
	"uint64":  "uint",
	"uint":    "uint64",
	"float32": "float64",
	"text":    "string",
}

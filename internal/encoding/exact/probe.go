package exact

// This file calls the user's methods on zero values, to find the effects of JSON on which a program may rely.

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"

	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// zeroThroughJSON returns what JSON makes of the zero value of t. ok is false if a method fails or panics.
func zeroThroughJSON(t reflect.Type) (v reflect.Value, ok bool) {
	defer func() { _ = recover() }()
	text, err := json.Marshal(reflect.New(t).Interface())
	if err != nil {
		return v, false
	}
	v = reflect.New(t)
	return v.Elem(), json.Unmarshal(text, v.Interface()) == nil
}

// mapsThatJSONMakes returns Part.Writable: the nil maps in t that its methods turn into empty maps. If the
// methods refuse the zero value, it returns the maps that they make before that.
func mapsThatJSONMakes(t reflect.Type) [][]int {
	if !marshaler.AnyJSON(t) && !marshaler.AnyText(t) {
		return nil
	}
	paths := mapsIn(t, nil)
	if paths == nil {
		return nil
	}
	v, _ := zeroThroughJSON(t)
	if !v.IsValid() {
		return nil
	}
	return slices.DeleteFunc(paths, func(path []int) bool { return FieldAt(v, path).IsNil() })
}

// mapsIn returns the paths of the exported maps in the memory of a t.
func mapsIn(t reflect.Type, path []int) (paths [][]int) {
	switch t.Kind() {
	case reflect.Map:
		return [][]int{path}
	case reflect.Struct:
		for f := range t.Fields() {
			if f.IsExported() {
				paths = append(paths, mapsIn(f.Type, slices.Concat(path, f.Index))...)
			}
		}
	}
	return paths
}

// FieldAt returns the part of v at a path of Part.Writable. The empty path denotes v.
func FieldAt(v reflect.Value, path []int) reflect.Value {
	for _, i := range path {
		v = v.Field(i)
	}
	return v
}

// needsEmptyZero returns Part.ZeroIsEmpty. The marshalers of an enumeration whose names begin at 1 cannot handle
// the zero value. JSON does not call them for a field that a tag or an enclosing MarshalJSON leaves out.
func needsEmptyZero(t reflect.Type, leaf Leaf) bool {
	if leaf == NoLeaf || leaf == Time || t.Kind() == reflect.Slice || t.Kind() == reflect.Map {
		return false
	}
	v, ok := zeroThroughJSON(t)
	if ok && (v.IsZero() || t.Kind() == reflect.Struct) { // A struct such as big.Int has several forms of zero.
		return false
	}
	return leaf == JSON || !emptyTextIsTaken(t)
}

// emptyTextIsTaken reports whether a value other than zero has the empty text.
func emptyTextIsTaken(t reflect.Type) bool {
	defer func() { _ = recover() }()
	v, empty := reflect.New(t), []byte(`""`)
	return json.Unmarshal(empty, v.Interface()) == nil && !v.Elem().IsZero() && writes(v.Interface(), empty)
}

// writesObject reports whether the JSON of the zero value of t is an object, and not that of a wrapped value.
func writesObject(t reflect.Type) bool {
	defer func() { _ = recover() }()
	text, _ := json.Marshal(reflect.New(t).Interface()) // After an error it is empty.
	return bytes.HasPrefix(text, []byte("{"))
}

package exact

// This file calls the user's methods on zero values, to find the effects of JSON on which a program may rely.

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/gotype/jsonfields"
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

// skipsZero reports whether JSON may leave out a field without a call of its marshalers.
func skipsZero(f reflect.StructField) bool {
	tag := jsonfields.TagOf(f)
	return tag.Excluded || strings.Contains(tag.Options, "omitempty") || strings.Contains(tag.Options, "omitzero")
}

// allowZero sets Part.ZeroIsEmpty for the leaves in the memory of a t that need it, such as an enumeration whose
// names begin at 1.
func (l *Layout) allowZero(t reflect.Type) {
	switch part := l.Parts[t]; {
	case part == nil || part.Leaf == Time:
	case part.Leaf != NoLeaf:
		v, ok := zeroThroughJSON(t)
		part.ZeroIsEmpty = !ok || !v.IsZero()
	case t.Kind() == reflect.Array:
		l.allowZero(t.Elem())
	case t.Kind() == reflect.Struct:
		for f := range t.Fields() {
			l.allowZero(f.Type)
		}
	}
}

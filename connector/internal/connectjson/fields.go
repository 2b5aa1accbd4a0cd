package connectjson

import (
	"reflect"
	"slices"

	"github.com/weirstream/weir/internal/gotype/jsonfields"
)

// StringFields returns the paths of the members of t whose values depend on Reader.Decimals if they are decimals. A
// star stands for the members of a map.
func StringFields(t reflect.Type) []string { return appendStringFields(nil, t, "", nil) }

// appendStringFields takes a path in which a dot precedes each name. outer holds the types that enclose t.
func appendStringFields(paths []string, t reflect.Type, path string, outer []reflect.Type) []string {
	t = indirect(t)
	if decodesItself(t) || slices.Contains(outer, t) {
		return paths
	}
	outer = append(outer, t)
	switch kind := t.Kind(); {
	case isString(t) && path != "":
		return append(paths, path[1:])
	case kind == reflect.Slice || kind == reflect.Array:
		return appendStringFields(paths, t.Elem(), path, outer)
	case kind == reflect.Map:
		return appendStringFields(paths, t.Elem(), path+".*", outer)
	case kind == reflect.Struct:
		members := jsonfields.Of(t)
		for _, m := range members {
			paths = appendStringFields(paths, jsonfields.TypeOf(members, m.Name), path+"."+m.Name, outer)
		}
	}
	return paths
}

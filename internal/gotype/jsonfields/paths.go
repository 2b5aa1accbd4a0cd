package jsonfields

import (
	"reflect"
	"slices"
	"strings"
)

// Paths describes all members in the JSON of t as "PATH,SHAPE", such as "Items,list struct" and
// "Items[].Price,int32". The whole value has the empty path, and a member precedes its parts. The members
// of a struct type are listed at each use, except inside the type itself.
func Paths(t reflect.Type) []string {
	return NewChecker(t).appendPaths([]string{"," + shape(t, nil)}, "", nil, func(f field) string { return shape(f.typ, nil) })
}

// Tags is like Paths, but describes each member by the value of its struct tag with this key.
func Tags(t reflect.Type, key string) []string {
	return NewChecker(t).appendPaths(nil, "", nil, func(f field) string { return f.tag.Get(key) })
}

// maxPaths ends the list for types that refer to each other in very many ways.
const maxPaths = 4096

func (c *Checker) appendPaths(paths []string, path string, outer []*Checker, describe func(field) string) []string {
	if c == nil || slices.Contains(outer, c) || len(paths) > maxPaths {
		return paths
	}
	outer = append(outer, c)
	for _, f := range c.fields {
		at := strings.TrimPrefix(path+"."+f.name, ".")
		paths = f.value.appendPaths(append(paths, at+","+describe(f)), at, outer, describe)
	}
	return c.elem.appendPaths(paths, path+"[]", outer, describe)
}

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
	return NewChecker(t).appendPaths([]string{"," + shape(t, nil)}, "", nil)
}

// maxPaths ends the list for types that refer to each other in very many ways.
const maxPaths = 4096

func (c *Checker) appendPaths(paths []string, path string, outer []*Checker) []string {
	if c == nil || slices.Contains(outer, c) || len(paths) > maxPaths {
		return paths
	}
	outer = append(outer, c)
	for _, f := range c.fields {
		at := strings.TrimPrefix(path+"."+f.name, ".")
		paths = f.value.appendPaths(append(paths, at+","+shape(f.typ, nil)), at, outer)
	}
	return c.elem.appendPaths(paths, path+"[]", outer)
}

package jsonfields

import (
	"reflect"
	"slices"
	"strings"
)

// Paths returns the paths of all members in the JSON of t, such as "Items" and "Items[].Price". A member
// precedes its parts. The members of a struct type are listed at each use, except inside the type itself.
// The result is not nil.
func Paths(t reflect.Type) []string { return NewChecker(t).appendPaths([]string{}, "", nil) }

// maxPaths ends the list for types that refer to each other in very many ways.
const maxPaths = 4096

func (c *Checker) appendPaths(paths []string, path string, outer []*Checker) []string {
	if c == nil || slices.Contains(outer, c) || len(paths) > maxPaths {
		return paths
	}
	outer = append(outer, c)
	for _, f := range c.fields {
		at := strings.TrimPrefix(path+"."+f.name, ".")
		paths = f.value.appendPaths(append(paths, at), at, outer)
	}
	return c.elem.appendPaths(paths, path+"[]", outer)
}

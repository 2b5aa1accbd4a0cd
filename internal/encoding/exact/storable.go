package exact

import (
	"reflect"
	"slices"

	"github.com/weirstream/weir/internal/gotype/jsonfields"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// storable reports whether a form in place of JSON accepts t. A field with the tag json:"-" or avro:"-" never
// prevents that, because it can be omitted or stay JSON.
func (l *Layout) storable(t reflect.Type) bool {
	return l.all(t, map[reflect.Type]bool{}, func(reflect.StructField) bool { return true })
}

// whole reports whether t is storable, and loses nothing but locks if it is stored field by field.
func (l *Layout) whole(t reflect.Type) bool {
	seen := map[reflect.Type]bool{t: true}
	return l.allParts(t, seen, func(f reflect.StructField) bool {
		return f.Name == "_" || isLock(f.Type) || l.use(f) == Stored
	})
}

// all reports whether the encoder accepts t, and accept is true for each field in t with a tag that excludes it.
func (l *Layout) all(t reflect.Type, seen map[reflect.Type]bool, accept func(reflect.StructField) bool) bool {
	if seen[t] || l.pair(t) != NoLeaf || marshaler.ReadsJSON(t) && !l.inlined[t] { // The last is whole, or a leaf.
		return true
	}
	seen[t] = true
	return l.allParts(t, seen, accept)
}

func (l *Layout) allParts(t reflect.Type, seen map[reflect.Type]bool, accept func(reflect.StructField) bool) bool {
	switch t.Kind() {
	case reflect.Interface, reflect.Chan, reflect.Func, reflect.UnsafePointer, reflect.Uintptr, reflect.Complex64, reflect.Complex128:
		return false
	case reflect.Struct:
		return !slices.ContainsFunc(slices.Collect(t.Fields()), func(f reflect.StructField) bool {
			switch {
			case !f.IsExported() && !f.Anonymous && !marshaler.Omitted(f):
				return true
			case marshaler.Omitted(f) || jsonfields.TagOf(f).Excluded:
				return !accept(f)
			}
			return !l.all(f.Type, seen, accept)
		})
	}
	return !slices.ContainsFunc(elements(t), func(part reflect.Type) bool { return !l.all(part, seen, accept) })
}

// mayBeStored is false for a field that a form in place of JSON omits whatever its type is.
func mayBeStored(f reflect.StructField) bool {
	return jsonfields.Reachable(f) || f.IsExported() && !marshaler.Omitted(f)
}

// mayCycle reports whether a value of t can lead to a value that refers to itself, through the fields to follow.
func mayCycle(t reflect.Type, follow func(reflect.StructField) bool) bool {
	// active is true for the types on the current path, and false for those that lead to no cycle.
	active := map[reflect.Type]bool{}
	var visit func(t reflect.Type) bool
	visit = func(t reflect.Type) bool {
		if onPath, seen := active[t]; seen {
			return onPath
		}
		parts := elements(t)
		if t.Kind() == reflect.Struct {
			for f := range t.Fields() {
				if follow(f) {
					parts = append(parts, f.Type)
				}
			}
		}
		active[t] = true
		found := slices.ContainsFunc(parts, visit)
		active[t] = false
		return found
	}
	return visit(t)
}

// containsItself reports whether t is a type such as `type T map[int]T`, which Avro cannot describe.
func containsItself(t reflect.Type) bool {
	seen := map[reflect.Type]bool{}
	at := t
	for elements(at) != nil && !seen[at] {
		seen[at] = true
		at = at.Elem()
	}
	return at == t && seen[t] && t.Name() != ""
}

// elements returns the types of which a pointer, a list or a map consists, and nil for other kinds.
func elements(t reflect.Type) []reflect.Type {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return []reflect.Type{t.Elem()}
	case reflect.Map:
		return []reflect.Type{t.Key(), t.Elem()}
	}
	return nil
}

// target returns the type to which t points, or t if it is not a pointer.
func target(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

// isLock reports whether t only coordinates goroutines, so that a copy of a value needs none of it.
func isLock(t reflect.Type) bool { return t.PkgPath() == "sync" && t.Name() != "Map" }

// hasUnexported reports whether t is a struct with an unexported field that no tag omits.
func hasUnexported(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && slices.ContainsFunc(slices.Collect(t.Fields()), func(f reflect.StructField) bool {
		return !f.IsExported() && !marshaler.Omitted(f)
	})
}

package jsonplan

import (
	"encoding"
	stdjson "encoding/json"
	"reflect"

	"github.com/weirstream/weir/internal/gotype/jsonfields"
)

// NeedsStandard reports whether values of t must use encoding/json, because goccy/go-json behaves
// differently for them. A hook is a JSON or text marshaler or unmarshaler.
//
//   - For a pointer to a pointer to a type with hooks, it writes an address or crashes.
//   - With the tag option "string", it accepts "NaN" and "+1", and passes raw text to hooks.
//   - It calls hooks with pointer receivers on map keys and values, which are not addressable.
//
// The dynamic types of interfaces cannot be checked here; see [HasInterface].
func NeedsStandard(t reflect.Type) bool {
	return standardWalk{visited: map[standardVisit]bool{}, quoted: true}.needs(t, true)
}

// HasInterface reports whether JSON may reach an interface from a value of t.
func HasInterface(t reflect.Type) bool { return hasInterface(t, map[reflect.Type]bool{}) }

func hasInterface(t reflect.Type, visited map[reflect.Type]bool) bool {
	if visited[t] {
		return false
	}
	visited[t] = true
	switch t.Kind() {
	case reflect.Interface:
		return true
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return hasInterface(t.Elem(), visited)
	case reflect.Map:
		return hasInterface(t.Key(), visited) || hasInterface(t.Elem(), visited)
	case reflect.Struct:
		for f := range t.Fields() {
			if jsonfields.Reachable(f) && hasInterface(f.Type, visited) {
				return true
			}
		}
	}
	return false
}

// hasUnusualHooks is like NeedsStandard, but ignores the tag option "string".
func hasUnusualHooks(t reflect.Type) bool {
	return standardWalk{visited: map[standardVisit]bool{}}.needs(t, true)
}

type standardWalk struct {
	// visited ends the walk of recursive types.
	visited map[standardVisit]bool
	// quoted is true if the tag option "string" counts.
	quoted bool
}

type standardVisit struct {
	t           reflect.Type
	addressable bool
}

func (w standardWalk) needs(t reflect.Type, addressable bool) bool {
	visit := standardVisit{t, addressable}
	if w.visited[visit] {
		return false
	}
	w.visited[visit] = true
	if !addressable && hasPointerHook(t) {
		return true
	}
	switch t.Kind() {
	case reflect.Pointer:
		inner := t.Elem()
		return inner.Kind() == reflect.Pointer && hasHook(pointerTarget(inner)) || w.needs(inner, true)
	case reflect.Slice:
		return w.needs(t.Elem(), true)
	case reflect.Array:
		return w.needs(t.Elem(), addressable)
	case reflect.Map:
		return w.needs(t.Key(), false) || w.needs(t.Elem(), false)
	case reflect.Struct:
		for f := range t.Fields() {
			if jsonfields.Reachable(f) && (w.quoted && jsonfields.TagOf(f).Quoted() || w.needs(f.Type, addressable)) {
				return true
			}
		}
	}
	return false
}

// pointerTarget returns the type at the end of a chain of pointers.
func pointerTarget(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t
}

// hasPointerHook reports whether t has a marshaler with a pointer receiver.
func hasPointerHook(t reflect.Type) bool {
	for _, h := range []reflect.Type{reflect.TypeFor[stdjson.Marshaler](), reflect.TypeFor[encoding.TextMarshaler]()} {
		if reflect.PointerTo(t).Implements(h) && !t.Implements(h) {
			return true
		}
	}
	return false
}

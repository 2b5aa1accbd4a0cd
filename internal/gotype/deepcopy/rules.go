package deepcopy

import (
	"reflect"
	"slices"

	"github.com/weirstream/weir/internal/gotype/alias"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// Needed reports whether a value of the type t refers to memory that a Copier copies.
func Needed(t reflect.Type) bool {
	if alias.Immutable(t) || t.Implements(reflect.TypeFor[error]()) || slices.Contains(handlePackages, t.PkgPath()) {
		return false
	}
	switch t.Kind() {
	case reflect.Slice, reflect.Map, reflect.Interface:
		return true
	case reflect.Pointer:
		return isCopiedTarget(t.Elem())
	case reflect.Array, reflect.Struct:
		return slices.ContainsFunc(partsOf(t), Needed)
	}
	return false
}

// handlePackages declare values with pointers whose addresses have a meaning.
var handlePackages = []string{"log/slog", "reflect", "unique", "weak"}

// isCopiedTarget reports whether a pointer to t gets a target of its own.
func isCopiedTarget(t reflect.Type) bool {
	if typewalk.ClonesMessage(t) {
		return true
	}
	return t.Size() > 0 && !hasUnexportedField(t) && !holdsLock(t)
}

// hasUnexportedField counts the fields of an embedded struct as those of t, as the language does.
func hasUnexportedField(t reflect.Type) bool {
	if t.Kind() != reflect.Struct {
		return false
	}
	for f := range t.Fields() {
		if f.IsExported() || f.Name == "_" {
			continue
		}
		embedsStruct := f.Anonymous && f.Type.Kind() == reflect.Struct
		if !embedsStruct || hasUnexportedField(f.Type) {
			return true
		}
	}
	return false
}

// holdsLock reports whether the memory of t is meant for several goroutines, so that a copy would race with them.
func holdsLock(t reflect.Type) bool {
	if t.Kind() != reflect.Struct && t.Kind() != reflect.Array {
		return false
	}
	return t.PkgPath() == "sync" || t.PkgPath() == "sync/atomic" || slices.ContainsFunc(partsOf(t), holdsLock)
}

// partsOf returns the types of the elements, the target or the fields of t. It omits the runtime's fields of a message.
func partsOf(t reflect.Type) (parts []reflect.Type) {
	switch t.Kind() {
	case reflect.Array, reflect.Slice, reflect.Map, reflect.Pointer:
		return []reflect.Type{t.Elem()}
	case reflect.Struct:
		for f := range t.Fields() {
			if f.IsExported() || !typewalk.IsMessage(t) {
				parts = append(parts, f.Type)
			}
		}
	}
	return parts
}

// reaches reports whether match is true for a part of t at any depth, within the memory that is copied.
func reaches(t reflect.Type, match func(reflect.Type) bool) bool {
	found := []reflect.Type{t}
	for i := 0; i < len(found); i++ {
		for _, part := range partsOf(found[i]) {
			if match(part) {
				return true
			}
			if Needed(part) && !slices.Contains(found, part) {
				found = append(found, part)
			}
		}
	}
	return false
}

// isDynamic reports whether the type of what t holds is known only for each value.
func isDynamic(t reflect.Type) bool { return t.Kind() == reflect.Interface && Needed(t) }

// mayCycle reports whether a value of the type t can lead back to itself.
func mayCycle(t reflect.Type) bool {
	return reaches(t, func(part reflect.Type) bool { return part == t || isDynamic(part) })
}

// MayHoldBytes reports whether a []byte can refer to the memory of a value of the type t.
func MayHoldBytes(t reflect.Type) bool {
	holds := func(part reflect.Type) bool {
		isSequence := part.Kind() == reflect.Slice || part.Kind() == reflect.Array
		return isSequence && part.Elem().Kind() == reflect.Uint8 || isDynamic(part) || typewalk.IsOpaqueMessage(part)
	}
	return holds(t) || reaches(t, holds)
}

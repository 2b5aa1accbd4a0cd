// Package alias keeps the engine's memory out of values that user code returns.
//
// State memory is changed in place, freed and reused. A value that points into it
// would change later. The functions here decide once per type whether that can
// happen, so that other types pay nothing.
package alias

import (
	"bytes"
	"reflect"
	"slices"
	"time"
	"unsafe"
)

// HasPointers reports whether a value of type t can refer to other memory.
func HasPointers(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Array:
		return t.Len() > 0 && HasPointers(t.Elem())
	case reflect.Struct:
		for f := range t.Fields() {
			if HasPointers(f.Type) {
				return true
			}
		}
		return false
	}
	return t.Kind() > reflect.Complex128
}

// Immutable reports whether copies of a value of type t share no memory that can be changed.
func Immutable(t reflect.Type) bool {
	switch {
	case t.Kind() == reflect.String || t == reflect.TypeFor[time.Time]():
		return true
	case t.Kind() == reflect.Array:
		return Immutable(t.Elem())
	case t.Kind() == reflect.Struct:
		for f := range t.Fields() {
			if !Immutable(f.Type) {
				return false
			}
		}
		return true
	}
	return !HasPointers(t)
}

// Possible reports whether a value of type out can point into an accumulator of
// type acc, which is a []byte or has no pointers.
//
// The bytes of a []byte may be viewed as anything. A fixed-size accumulator can only
// be referred to through the types of its parts, so that results with a time or a
// slice of their own are usually not affected.
func Possible(acc, out reflect.Type) bool {
	if HasPointers(acc) {
		return HasPointers(out)
	}
	s := &search{seen: map[reflect.Type]bool{}}
	s.addParts(acc)
	return s.reaches(out)
}

// search looks for a reference to one of the parts of an accumulator.
type search struct {
	// parts are the types of the accumulator, its fields and its elements; elements
	// are those that can be sliced.
	parts, elements []reflect.Type
	seen            map[reflect.Type]bool
}

func (s *search) addParts(t reflect.Type) {
	s.parts = append(s.parts, t)
	switch t.Kind() {
	case reflect.Array:
		s.elements = append(s.elements, t.Elem())
		s.addParts(t.Elem())
	case reflect.Struct:
		for f := range t.Fields() {
			s.addParts(f.Type)
		}
	}
}

func (s *search) reaches(t reflect.Type) bool {
	if s.seen[t] {
		return false
	}
	s.seen[t] = true
	switch t.Kind() {
	case reflect.Interface, reflect.Func, reflect.UnsafePointer:
		return true
	case reflect.String:
		return slices.Contains(s.elements, reflect.TypeFor[byte]())
	case reflect.Slice:
		return slices.Contains(s.elements, t.Elem()) || s.reaches(t.Elem())
	case reflect.Pointer:
		return s.pointsAtPart(t.Elem()) || s.reaches(t.Elem())
	case reflect.Array, reflect.Chan:
		return s.reaches(t.Elem())
	case reflect.Map:
		return s.reaches(t.Key()) || s.reaches(t.Elem())
	case reflect.Struct:
		for f := range t.Fields() {
			if s.reaches(f.Type) {
				return true
			}
		}
	}
	return false
}

// pointsAtPart reports whether a pointer to a part, or a slice of one, converts to
// a pointer to target.
func (s *search) pointsAtPart(target reflect.Type) bool {
	if target.Kind() == reflect.Array && slices.Contains(s.elements, target.Elem()) {
		return true
	}
	return slices.ContainsFunc(s.parts, func(part reflect.Type) bool {
		return reflect.PointerTo(part).ConvertibleTo(reflect.PointerTo(target))
	})
}

// Copy returns a copy of an accumulator on the Go heap, including the bytes of a
// []byte.
func Copy[Acc any](acc *Acc) *Acc {
	own := new(Acc)
	*own = *acc
	if b, ok := any(own).(*[]byte); ok {
		*b = bytes.Clone(*b)
	}
	return own
}

// Within reports whether the memory of part starts inside the capacity of whole.
func Within(part, whole []byte) bool {
	offset := uintptr(unsafe.Pointer(unsafe.SliceData(part))) - uintptr(unsafe.Pointer(unsafe.SliceData(whole)))
	return cap(part) > 0 && offset < uintptr(cap(whole))
}

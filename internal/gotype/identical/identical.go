// Package identical reports whether two values of any type have the same contents. Tables use it to drop a
// change that repeats the stored row.
package identical

import (
	"reflect"
	"slices"
	"time"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// Func compares *a and *b. It is safe for concurrent use.
type Func func(a, b erased.Ref) bool

// comparison is a Func for a part of the values.
type comparison func(a, b unsafe.Pointer, seen visited) bool

// visited has the inner values of recursive types that a comparison has reached, so that a cycle ends. It is nil
// outside such values.
type visited map[visit]bool

type visit struct {
	a, b unsafe.Pointer
	t    reflect.Type
}

// Of returns the comparison of the values of t. It is reflect.DeepEqual, except that it compares the bits of
// floats: a NaN equals itself, and -0 differs from +0. That exception does not reach into interfaces and the
// inner values of a recursive type without messages. Protobuf messages are compared as by proto.Equal.
func Of(t reflect.Type) Func { return rules{}.of(t) }

// ButForZones is Of, except that times are identical if they have the same instant and the same offset.
func ButForZones(t reflect.Type) Func { return rules{ignoreZones: true}.of(t) }

type rules struct {
	ignoreZones bool
	// inner has the comparisons that sameInnerValues has compiled.
	inner map[reflect.Type]*comparison
}

func (r rules) of(t reflect.Type) Func {
	r.inner = map[reflect.Type]*comparison{}
	same := r.compile(t, nil)
	return func(a, b erased.Ref) bool { return same(a.Raw(t), b.Raw(t), nil) }
}

// compile returns the comparison of a type that is nested in the types of path.
func (r rules) compile(t reflect.Type, path []reflect.Type) comparison {
	kind, recursive := t.Kind(), slices.Contains(path, t)
	path = append(slices.Clip(path), t)
	switch message := typewalk.MessageOf(t); {
	case recursive && typewalk.HoldsMessage(t):
		return r.sameInnerValues(t)
	case recursive:
	case message != nil:
		return func(a, b unsafe.Pointer, _ visited) bool { return message.Equal(a, b) }
	case kind <= reflect.Complex128:
		return sameBytes(t.Size())
	case kind == reflect.String:
		return func(a, b unsafe.Pointer, _ visited) bool { return *(*string)(a) == *(*string)(b) }
	case r.ignoreZones && typewalk.IsTime(t):
		return sameInstantAndOffset
	case kind == reflect.Struct:
		return r.sameFields(t, path)
	case kind == reflect.Array:
		all, n := r.elements(t.Elem(), path), t.Len()
		return func(a, b unsafe.Pointer, seen visited) bool { return all(a, b, n, seen) }
	case kind == reflect.Slice:
		all := r.elements(t.Elem(), path)
		return func(a, b unsafe.Pointer, seen visited) bool {
			x, y := *(*[]byte)(a), *(*[]byte)(b) // All slices have the same header.
			return len(x) == len(y) && (x == nil) == (y == nil) && all(unsafe.Pointer(unsafe.SliceData(x)), unsafe.Pointer(unsafe.SliceData(y)), len(x), seen)
		}
	case kind == reflect.Map:
		return sameMaps(t, r.compile(t.Elem(), path))
	case kind == reflect.Pointer:
		target := r.compile(t.Elem(), path)
		return func(a, b unsafe.Pointer, seen visited) bool {
			x, y := *(*unsafe.Pointer)(a), *(*unsafe.Pointer)(b)
			return x == y || x != nil && y != nil && target(x, y, seen)
		}
	}
	return func(a, b unsafe.Pointer, _ visited) bool {
		return reflect.DeepEqual(reflect.NewAt(t, a).Interface(), reflect.NewAt(t, b).Interface())
	}
}

// sameInnerValues is for a recursive type, in which reflect.DeepEqual would compare the caches of messages.
func (r rules) sameInnerValues(t reflect.Type) comparison {
	inner := r.inner[t]
	if inner == nil {
		inner = new(comparison)
		r.inner[t] = inner
		*inner = r.compile(t, nil)
	}
	return func(a, b unsafe.Pointer, seen visited) bool {
		if seen[visit{a, b, t}] {
			return true
		}
		if seen == nil {
			seen = visited{}
		}
		seen[visit{a, b, t}] = true
		return (*inner)(a, b, seen)
	}
}

func sameInstantAndOffset(a, b unsafe.Pointer, _ visited) bool {
	x, y := *(*time.Time)(a), *(*time.Time)(b)
	_, first := x.Zone()
	_, second := y.Zone()
	return x.Equal(y) && first == second
}

func sameBytes(size uintptr) comparison {
	return func(a, b unsafe.Pointer, _ visited) bool {
		return unsafe.String((*byte)(a), size) == unsafe.String((*byte)(b), size)
	}
}

func sameMaps(t reflect.Type, sameValues comparison) comparison {
	return func(a, b unsafe.Pointer, seen visited) bool {
		x, y := reflect.NewAt(t, a).Elem(), reflect.NewAt(t, b).Elem()
		if x.Len() != y.Len() || x.IsNil() != y.IsNil() {
			return false
		}
		first, second := reflect.New(t.Elem()), reflect.New(t.Elem())
		for key, value := range x.Seq2() {
			other := y.MapIndex(key)
			if !other.IsValid() {
				return false
			}
			if seen != nil { // It identifies values by their addresses.
				first, second = reflect.New(t.Elem()), reflect.New(t.Elem())
			}
			first.Elem().Set(value)
			second.Elem().Set(other)
			if !sameValues(first.UnsafePointer(), second.UnsafePointer(), seen) {
				return false
			}
		}
		return true
	}
}

func (r rules) sameFields(t reflect.Type, path []reflect.Type) comparison {
	type field struct {
		offset uintptr
		same   comparison
	}
	var fields []field
	for f := range t.Fields() {
		if f.Name != "_" && f.Type.Size() > 0 {
			fields = append(fields, field{f.Offset, r.compile(f.Type, path)})
		}
	}
	return func(a, b unsafe.Pointer, seen visited) bool {
		for _, f := range fields {
			if !f.same(unsafe.Add(a, f.offset), unsafe.Add(b, f.offset), seen) {
				return false
			}
		}
		return true
	}
}

// elements returns the comparison of n adjacent values.
func (r rules) elements(t reflect.Type, path []reflect.Type) func(a, b unsafe.Pointer, n int, seen visited) bool {
	same, size := r.compile(t, path), t.Size()
	if t.Kind() <= reflect.Complex128 {
		return func(a, b unsafe.Pointer, n int, seen visited) bool { return sameBytes(size*uintptr(n))(a, b, seen) }
	}
	return func(a, b unsafe.Pointer, n int, seen visited) bool {
		for i := range uintptr(n) {
			if !same(unsafe.Add(a, i*size), unsafe.Add(b, i*size), seen) {
				return false
			}
		}
		return true
	}
}

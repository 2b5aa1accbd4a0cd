package erased

import (
	"fmt"
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/internal/base/invariants"
)

// Opaque is the type argument with which code that is compiled once uses a public generic type. A []Opaque has the
// address, the length and the capacity of the real slice. It may be shortened or swapped, but its values can only be
// reached through SliceOf and their Type.
type Opaque struct{}

// Convert converts between a pointer to a struct G[T] and one to G[Opaque], in either direction. With the tag invariants,
// it panics unless the two structs differ only in the elements of slices and in fields without a size.
//
// A G[Opaque] does not remember T. Where it could come back as another type, keep a Ref to the original instead.
func Convert[To, From any](p *From) *To {
	if invariants.Enabled {
		requireSameLayout(reflect.TypeFor[From](), reflect.TypeFor[To]())
	}
	return (*To)(unsafe.Pointer(p))
}

func requireSameLayout(from, to reflect.Type) {
	same := from.Size() == to.Size() && from.NumField() == to.NumField()
	for i := 0; same && i < from.NumField(); i++ {
		a, b := from.Field(i), to.Field(i)
		same = a.Name == b.Name && a.Offset == b.Offset && interchangeable(a.Type, b.Type)
	}
	if !same {
		panic(fmt.Sprintf("erased: a variable of the type %v is used as %v", from, to))
	}
}

func interchangeable(a, b reflect.Type) bool {
	if opaque := reflect.TypeFor[[]Opaque](); a == opaque || b == opaque {
		return a.Kind() == b.Kind()
	}
	return a == b || a.Size() == 0 && b.Size() == 0
}

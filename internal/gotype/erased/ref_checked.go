//go:build invariants

package erased

import (
	"reflect"
	"unsafe"
)

// Ref is the address of a variable, without its static type. Two Refs to one variable are equal.
type Ref struct {
	p unsafe.Pointer
	// typ is nil if p is nil.
	typ reflect.Type
}

// RefTo returns p without its type. p may be nil.
func RefTo[T any](p *T) Ref { return FromRaw(reflect.TypeFor[T](), unsafe.Pointer(p)) }

// As is the inverse of RefTo.
func As[T any](r Ref) *T { return (*T)(r.Raw(reflect.TypeFor[T]())) }

// FromRaw returns a Ref to the variable of the type t at p. p may be nil.
func FromRaw(t reflect.Type, p unsafe.Pointer) Ref {
	if p == nil {
		return Ref{}
	}
	return Ref{p, t}
}

// Raw is the inverse of FromRaw.
func (r Ref) Raw(t reflect.Type) unsafe.Pointer {
	r.require(t)
	return r.p
}

func (r Ref) require(t reflect.Type) {
	if r.p != nil {
		requireType(r.typ, t)
	}
}

//go:build !invariants

package erased

import (
	"reflect"
	"unsafe"
)

// Ref is the address of a variable, without its static type. Two Refs to one variable are equal.
type Ref struct{ p unsafe.Pointer }

// RefTo returns p without its type. p may be nil.
func RefTo[T any](p *T) Ref { return Ref{unsafe.Pointer(p)} }

// As is the inverse of RefTo.
func As[T any](r Ref) *T { return (*T)(r.p) }

// FromRaw returns a Ref to the variable of the type t at p. p may be nil.
func FromRaw(t reflect.Type, p unsafe.Pointer) Ref { return Ref{p} }

// Raw is the inverse of FromRaw.
func (r Ref) Raw(t reflect.Type) unsafe.Pointer { return r.p }

func (r Ref) require(reflect.Type) {}

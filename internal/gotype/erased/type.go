package erased

import (
	"fmt"
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/internal/base/invariants"
	"github.com/weirstream/weir/internal/gotype/alias"
)

// Type describes a type T. It is immutable. Two descriptions of one type have equal Reflect fields.
type Type struct {
	Reflect reflect.Type
	Size    uintptr
	// Pointers is true if a T holds a pointer.
	Pointers bool

	// These closures are compiled for every T, so they leave the checks to the methods that call them.
	pointer func(p unsafe.Pointer) any
	set     func(dst, src unsafe.Pointer)
	append  func(s *Slice, first unsafe.Pointer, n int)
	clear   func(first unsafe.Pointer, n int)

	// nilPointer is (*T)(nil).
	nilPointer any
}

// Of returns the description of T.
//
//go:noinline
func Of[T any]() *Type {
	return complete(&Type{
		nilPointer: (*T)(nil),
		pointer:    func(p unsafe.Pointer) any { return (*T)(p) },
		set:        func(dst, src unsafe.Pointer) { *(*T)(dst) = *(*T)(src) },
		clear:      func(first unsafe.Pointer, n int) { clear(unsafe.Slice((*T)(first), n)) },
		append: func(s *Slice, first unsafe.Pointer, n int) {
			values := (*[]T)(unsafe.Pointer(s))
			if n == 1 {
				*values = append(*values, *(*T)(first))
			} else {
				*values = append(*values, unsafe.Slice((*T)(first), n)...)
			}
		},
	})
}

func complete(t *Type) *Type {
	t.Reflect = reflect.TypeOf(t.nilPointer).Elem()
	t.Size, t.Pointers = t.Reflect.Size(), alias.HasPointers(t.Reflect)
	return t
}

func (t *Type) String() string { return t.Reflect.String() }

// Is reports whether nilPointer is a nil *T.
func (t *Type) Is(nilPointer any) bool { return t.nilPointer == nilPointer }

// Require panics unless nilPointer is a nil *T. Typed code calls it before it converts a Slice.
func (t *Type) Require(nilPointer any) {
	if !t.Is(nilPointer) {
		panic(fmt.Sprintf("values of the type %v are used as %v", t, reflect.TypeOf(nilPointer).Elem()))
	}
}

// New allocates a zero value.
func (t *Type) New() Ref { return New(t.Reflect) }

// NewPadded is New for a variable that one goroutine writes often. It shares no cache line with other objects.
func (t *Type) NewPadded() Ref {
	padding := reflect.TypeFor[[128]byte]()
	padded := reflect.StructOf([]reflect.StructField{{Name: "Before", Type: padding}, {Name: "Value", Type: t.Reflect}, {Name: "After", Type: padding}})
	return FieldNamed(padded, "Value").In(New(padded))
}

// Pointer returns r as a *T.
func (t *Type) Pointer(r Ref) any { return t.pointer(r.Raw(t.Reflect)) }

// Value returns a copy of *r.
func (t *Type) Value(r Ref) any { return reflect.ValueOf(t.Pointer(r)).Elem().Interface() }

// Set assigns *src to *dst. It keeps neither address.
func (t *Type) Set(dst, src Ref) {
	if invariants.Enabled {
		dst.require(t.Reflect)
		src.require(t.Reflect)
	}
	t.set(dst.p, src.p)
}

// Clear assigns the zero value to *r.
func (t *Type) Clear(r Ref) { t.clear(r.Raw(t.Reflect), 1) }

// SameMemory reports whether *a and *b consist of the same bytes, including padding and addresses.
func (t *Type) SameMemory(a, b Ref) bool {
	return unsafe.String((*byte)(a.Raw(t.Reflect)), t.Size) == unsafe.String((*byte)(b.Raw(t.Reflect)), t.Size)
}

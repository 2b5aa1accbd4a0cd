// Package erased lets code without type parameters handle the values of a user's type.
//
// Go compiles a generic function again for each type, in each package that uses it, so every job pays for
// the generic code of Weir at every build. The engine therefore passes a record as an unsafe.Pointer and a
// batch as a Slice, together with their Type. Only the loops that call a user's function convert them
// back. docs/internals/generic-code.md has the rules.
package erased

import (
	"fmt"
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/alias"
)

// Type describes a type T. It is immutable. Two descriptions of one type have equal Reflect fields.
type Type struct {
	Reflect reflect.Type
	Size    uintptr
	// Pointers is true if a T holds a pointer.
	Pointers bool

	// Pointer returns p as a *T.
	Pointer func(p unsafe.Pointer) any
	// Set assigns *src to *dst. It keeps neither address.
	Set func(dst, src unsafe.Pointer)
	// Append appends n values that begin at first.
	Append func(s *Slice, first unsafe.Pointer, n int)
	// Clear zeroes n values that begin at first.
	Clear func(first unsafe.Pointer, n int)

	// nilPointer is (*T)(nil).
	nilPointer any
}

// Of returns the description of T.
//
//go:noinline
func Of[T any]() *Type {
	return complete(&Type{
		nilPointer: (*T)(nil),
		Pointer:    func(p unsafe.Pointer) any { return (*T)(p) },
		Set:        func(dst, src unsafe.Pointer) { *(*T)(dst) = *(*T)(src) },
		Clear:      func(first unsafe.Pointer, n int) { clear(unsafe.Slice((*T)(first), n)) },
		Append: func(s *Slice, first unsafe.Pointer, n int) {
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
func (t *Type) New() unsafe.Pointer { return reflect.New(t.Reflect).UnsafePointer() }

// NewPadded is New for a variable that one goroutine writes often. It shares no cache line with other objects.
func (t *Type) NewPadded() unsafe.Pointer {
	padding := reflect.TypeFor[[128]byte]()
	fields := []reflect.StructField{{Name: "Before", Type: padding}, {Name: "Value", Type: t.Reflect}, {Name: "After", Type: padding}}
	return reflect.New(reflect.StructOf(fields)).Elem().Field(1).Addr().UnsafePointer()
}

// Value returns a copy of *p.
func (t *Type) Value(p unsafe.Pointer) any { return reflect.ValueOf(t.Pointer(p)).Elem().Interface() }

// Slice has the memory layout of a []T.
type Slice struct {
	First    unsafe.Pointer
	Len, Cap int
}

// Make allocates an empty slice with a capacity.
func (t *Type) Make(capacity int) Slice {
	return Slice{reflect.MakeSlice(reflect.SliceOf(t.Reflect), 0, capacity).UnsafePointer(), 0, capacity}
}

// At returns the address of s[i].
func (t *Type) At(s Slice, i int) unsafe.Pointer {
	if uint(i) >= uint(s.Len) {
		panic("erased: index out of range")
	}
	return unsafe.Add(s.First, uintptr(i)*t.Size)
}

// Sub returns s[from:to:to].
func (t *Type) Sub(s Slice, from, to int) Slice {
	if from == to {
		return Slice{} // A pointer must not point past its allocation.
	}
	t.At(s, to-1)
	return Slice{t.At(s, from), to - from, to - from}
}

// Empty sets the length of a slice to 0, and releases what its values point to.
func (t *Type) Empty(s *Slice) {
	if t.Pointers {
		t.Clear(s.First, s.Len)
	}
	s.Len = 0
}

// Borrow returns p, but hides from the compiler where it is passed, so that a variable can stay on the
// stack although a function value receives its address. The receiver must not keep the address.
//
// The receiver may keep a copy of the value, because what the value points to is allocated on the heap.
//
// The stack must not move while the address is a number, hence the directives. The number must become a pointer
// by a conversion, as in the runtime's noescape. If it were loaded as a pointer instead, the compiler could keep it as a
// number across calls, and a move of the stack would leave it behind.
//
//go:nosplit
//go:nocheckptr
func Borrow(p unsafe.Pointer) unsafe.Pointer {
	if p == nil {
		panic(*(*any)(p)) // This tells the compiler that the pointers inside *p escape.
	}
	address := uintptr(p)
	return unsafe.Pointer(address ^ 0) //nolint:govet,staticcheck // The operation hides the origin of the address.
}

// SliceOf returns s without its type.
func SliceOf[T any](s []T) Slice { return Slice{unsafe.Pointer(unsafe.SliceData(s)), len(s), cap(s)} }

// Values is the inverse of SliceOf.
func Values[T any](s Slice) []T { return *(*[]T)(unsafe.Pointer(&s)) }

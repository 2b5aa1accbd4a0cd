package erased

import (
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/internal/base/invariants"
)

// Slice is a []T without its type, and has the same layout in memory. The methods of Type reach its values.
type Slice struct {
	first    unsafe.Pointer
	Len, Cap int
}

// SliceOf returns s without its type.
func SliceOf[T any](s []T) Slice { return Slice{unsafe.Pointer(unsafe.SliceData(s)), len(s), cap(s)} }

// Values is the inverse of SliceOf.
func Values[T any](s Slice) []T { return *(*[]T)(unsafe.Pointer(&s)) }

// SliceVariable returns the variable that pointer points to, which is a []T or a []Opaque that stands for one.
func (t *Type) SliceVariable(pointer any) *Slice {
	p := reflect.ValueOf(pointer)
	if invariants.Enabled && p.Type() != reflect.TypeFor[*[]Opaque]() {
		requireType(p.Type().Elem(), reflect.SliceOf(t.Reflect))
	}
	return RawSlice(p.UnsafePointer())
}

// Make allocates an empty slice with a capacity.
func (t *Type) Make(capacity int) Slice {
	return Slice{reflect.MakeSlice(reflect.SliceOf(t.Reflect), 0, capacity).UnsafePointer(), 0, capacity}
}

// At returns the address of s[i].
func (t *Type) At(s Slice, i int) Ref {
	if uint(i) >= uint(s.Len) {
		panic("erased: index out of range")
	}
	if invariants.Enabled {
		return FromRaw(t.Reflect, unsafe.Add(s.first, uintptr(i)*t.Size))
	}
	return Ref{p: unsafe.Add(s.first, uintptr(i)*t.Size)}
}

// Sub returns s[from:to:to].
func (t *Type) Sub(s Slice, from, to int) Slice {
	if from == to {
		return Slice{} // A pointer must not point past its allocation.
	}
	t.At(s, to-1)
	return Slice{t.At(s, from).p, to - from, to - from}
}

// Append appends a copy of *v to s.
func (t *Type) Append(s *Slice, v Ref) { t.append(s, v.Raw(t.Reflect), 1) }

// AppendAll appends copies of the values to s.
func (t *Type) AppendAll(s *Slice, values Slice) { t.append(s, values.first, values.Len) }

// ClearRange assigns the zero value to s[from:to], which may reach up to the capacity.
func (t *Type) ClearRange(s Slice, from, to int) {
	s.Len = s.Cap
	t.clear(t.Sub(s, from, to).first, to-from)
}

// Empty sets the length of a slice to 0, and releases what its values point to.
func (t *Type) Empty(s *Slice) {
	if t.Pointers {
		t.clear(s.first, s.Len)
	}
	s.Len = 0
}

package erased

import (
	"fmt"
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/internal/base/invariants"
)

// Field locates a variable within the values of one type: a field of a struct at any depth, or the whole value.
// FieldAt can also locate an element of an array.
type Field struct {
	owner, typ invariants.Value[reflect.Type]
	offset     uintptr
}

// FieldOf returns the field with an index sequence, as in reflect.Type.FieldByIndex. The sequence must not lead
// through a pointer; see Path.
func FieldOf(owner reflect.Type, index ...int) Field {
	var f Field
	t := owner
	for _, i := range index {
		f.offset += t.Field(i).Offset
		t = t.Field(i).Type
	}
	f.owner.Set(owner)
	f.typ.Set(t)
	return f
}

// FieldNamed returns a field of a struct type. It panics if there is none with that name.
func FieldNamed(owner reflect.Type, name string) Field {
	f, ok := owner.FieldByName(name)
	if !ok {
		panic(fmt.Sprintf("erased: %v has no field %s", owner, name))
	}
	return FieldOf(owner, f.Index...)
}

// FieldAt returns the field of the type t that part refers to. It returns false unless part lies within whole, which has
// the type owner.
func FieldAt(owner reflect.Type, whole Ref, t reflect.Type, part Ref) (f Field, ok bool) {
	f.owner.Set(owner)
	f.typ.Set(t)
	f.offset = uintptr(part.Raw(t)) - uintptr(whole.Raw(owner))
	return f, f.offset <= owner.Size() && t.Size() <= owner.Size()-f.offset
}

// Offset returns the number of bytes before the field.
func (f Field) Offset() uintptr { return f.offset }

// In returns the field of the value that r refers to.
func (f Field) In(r Ref) Ref {
	if invariants.Enabled {
		return FromRaw(f.typ.Get(), unsafe.Add(r.Raw(f.owner.Get()), f.offset))
	}
	return Ref{p: unsafe.Add(r.p, f.offset)}
}

// Target returns what a pointer points to. r refers to the pointer, which has the type t and may be nil.
func (r Ref) Target(t reflect.Type) Ref {
	if invariants.Enabled {
		return FromRaw(t.Elem(), *(*unsafe.Pointer)(r.Raw(t)))
	}
	return Ref{p: *(*unsafe.Pointer)(r.p)}
}

// SetTarget is the inverse of Target. The target must be on the heap.
func (r Ref) SetTarget(t reflect.Type, target Ref) {
	if invariants.Enabled {
		*(*unsafe.Pointer)(r.Raw(t)) = target.Raw(t.Elem())
		return
	}
	*(*unsafe.Pointer)(r.p) = target.p
}

// Path is a Field that may lie behind pointers.
type Path struct {
	pointers []pointerField
	last     Field
}

type pointerField struct {
	Field
	pointer reflect.Type
}

// PathOf is FieldOf, but follows the pointers on the way to the field. owner may be a pointer too.
func PathOf(owner reflect.Type, index ...int) (p Path) {
	t, start := owner, 0
	for i, field := range index {
		for t.Kind() == reflect.Pointer {
			p.pointers = append(p.pointers, pointerField{FieldOf(owner, index[start:i]...), t})
			t = t.Elem()
			owner, start = t, i
		}
		t = t.Field(field).Type
	}
	p.last = FieldOf(owner, index[start:]...)
	return p
}

// Direct returns the path as a Field, or false if it leads through a pointer.
func (p *Path) Direct() (Field, bool) { return p.last, len(p.pointers) == 0 }

// In returns the field of the value that r refers to, or the zero Ref if a pointer on the way is nil.
func (p *Path) In(r Ref) Ref {
	for _, f := range p.pointers {
		r = f.In(r).Target(f.pointer)
		if r.IsNil() {
			return r
		}
	}
	return p.last.In(r)
}

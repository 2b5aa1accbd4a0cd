package jsonplan

import (
	"reflect"
	"time"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// zeroTest identifies how omitzero tests a field.
type zeroTest uint8

const (
	neverZero zeroTest = iota // The field lacks the option.
	zeroIfEmpty
	zeroIfNil
	zeroTime
	zeroByMethod
	zeroByReflection
)

type zeroer interface{ IsZero() bool }

// zeroTest refuses a type whose IsZero needs the address of the field, which may be on the stack.
func (c *compiler) zeroTest(t reflect.Type) zeroTest {
	switch method := reflect.TypeFor[zeroer](); {
	case t == timeType:
		return zeroTime
	case t.Implements(method):
		return zeroByMethod
	case reflect.PointerTo(t).Implements(method):
		c.refused = true
	case t.Kind() == reflect.Struct, t.Kind() == reflect.Array:
		return zeroByReflection
	case t.Kind() == reflect.Slice, t.Kind() == reflect.Map:
		return zeroIfNil
	}
	return zeroIfEmpty
}

// zero reports whether omitzero omits the field.
func (f *field) zero(at unsafe.Pointer) bool {
	switch f.omitZero {
	case zeroIfEmpty:
		return f.empty(at)
	case zeroIfNil:
		return *(*unsafe.Pointer)(at) == nil
	case zeroTime:
		return (*time.Time)(at).IsZero()
	case zeroByMethod:
		// The interface holds a copy, so the method sees no address on the stack.
		return f.kind == reflect.Pointer && f.empty(at) || typewalk.ValueAt(f.typ, at).Interface().(zeroer).IsZero()
	}
	return typewalk.ValueAt(f.typ, at).IsZero()
}

// empty reports whether omitempty omits the field. A struct is never empty.
func (f *field) empty(at unsafe.Pointer) bool {
	switch f.kind {
	case reflect.String:
		return *(*string)(at) == ""
	case reflect.Bool:
		return !*(*bool)(at)
	case reflect.Float32:
		return *(*float32)(at) == 0
	case reflect.Float64:
		return *(*float64)(at) == 0
	case reflect.Struct:
		return false
	case reflect.Pointer, reflect.Interface:
		return *(*unsafe.Pointer)(at) == nil
	case reflect.Slice:
		return erased.RawSlice(at).Len == 0
	case reflect.Array:
		return f.typ.Len() == 0
	case reflect.Map:
		return erased.RawMapLen(at) == 0
	}
	if f.kind >= reflect.Uint {
		return loadUint(f.kind, at) == 0
	}
	return loadInt(f.kind, at) == 0
}

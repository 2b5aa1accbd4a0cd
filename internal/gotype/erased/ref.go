package erased

import (
	"fmt"
	"reflect"
)

// IsNil reports whether r refers to no variable. That is true for the zero Ref.
func (r Ref) IsNil() bool { return r.p == nil }

// New allocates a zero variable of the type t.
func New(t reflect.Type) Ref { return FromRaw(t, reflect.New(t).UnsafePointer()) }

// RefOf is RefTo for a pointer in a reflect.Value.
func RefOf(pointer reflect.Value) Ref { return FromRaw(pointer.Type().Elem(), pointer.UnsafePointer()) }

// Reflect is the inverse of RefOf. t is the type of the variable.
func (r Ref) Reflect(t reflect.Type) reflect.Value { return reflect.NewAt(t, r.Raw(t)) }

// Integer returns the value of an integer variable of a kind, converted to a uint64.
func (r Ref) Integer(k reflect.Kind) uint64 {
	switch k {
	case reflect.Int:
		return uint64(*As[int](r))
	case reflect.Int8:
		return uint64(*As[int8](r))
	case reflect.Int16:
		return uint64(*As[int16](r))
	case reflect.Int32:
		return uint64(*As[int32](r))
	case reflect.Int64:
		return uint64(*As[int64](r))
	case reflect.Uint:
		return uint64(*As[uint](r))
	case reflect.Uint8:
		return uint64(*As[uint8](r))
	case reflect.Uint16:
		return uint64(*As[uint16](r))
	case reflect.Uint32:
		return uint64(*As[uint32](r))
	case reflect.Uintptr:
		return uint64(*As[uintptr](r))
	}
	return *As[uint64](r)
}

// requireType panics unless a variable of the type actual may be used as one of the type used.
func requireType(actual, used reflect.Type) {
	if actual == used {
		return
	}
	bothDefined := actual.PkgPath() != "" && used.PkgPath() != ""
	sameUnderlying := reflect.PointerTo(actual).ConvertibleTo(reflect.PointerTo(used))
	if bothDefined || !sameUnderlying {
		panic(fmt.Sprintf("erased: a variable of the type %v is used as %v", actual, used))
	}
}

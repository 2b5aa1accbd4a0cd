package typewalk

import "reflect"

// NativeMap identifies the value type of a common map with string keys, which plans access without reflection.
type NativeMap uint8

// ReflectedMap stands for all other maps.
const (
	ReflectedMap NativeMap = iota
	Int64Map
	IntMap
	Float64Map
	StringMap
	BoolMap
	AnyMap
)

// NativeMapOf classifies the map type t, which may have a name.
func NativeMapOf(t reflect.Type) NativeMap {
	if t.Key() != reflect.TypeFor[string]() {
		return ReflectedMap
	}
	switch t.Elem() {
	case reflect.TypeFor[int64]():
		return Int64Map
	case reflect.TypeFor[int]():
		return IntMap
	case reflect.TypeFor[float64]():
		return Float64Map
	case reflect.TypeFor[string]():
		return StringMap
	case reflect.TypeFor[bool]():
		return BoolMap
	case reflect.TypeFor[any]():
		return AnyMap
	}
	return ReflectedMap
}

package marshaler

import "reflect"

// IsEnum reports whether t is an integer type with text marshaling. Such values are stored by name,
// because their numbers change when a constant is inserted before others.
func IsEnum(t reflect.Type) bool {
	return t.Kind() >= reflect.Int && t.Kind() <= reflect.Uintptr && Text(t)
}

// ContainsEnum reports whether t, or an array element or struct field within it, satisfies IsEnum.
func ContainsEnum(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Array:
		return ContainsEnum(t.Elem())
	case reflect.Struct:
		for f := range t.Fields() {
			if ContainsEnum(f.Type) {
				return true
			}
		}
	}
	return IsEnum(t)
}

package typewalk

import (
	"reflect"
	"time"
)

// IsTime reports whether t is time.Time or a type that is defined as time.Time.
func IsTime(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && t.ConvertibleTo(reflect.TypeFor[time.Time]())
}

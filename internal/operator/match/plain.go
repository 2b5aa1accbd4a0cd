package match

import (
	"reflect"
	"strings"

	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// isPlain reports whether the values of a type are immutable, and come out of the default codec as they went in.
// A condition then gives the same result for an arriving record as for its stored copy.
func isPlain(t reflect.Type) bool {
	if marshaler.Text(t) || marshaler.Binary(t) {
		return false
	}
	switch t.Kind() {
	case reflect.Array:
		return isPlain(t.Elem())
	case reflect.Struct:
		for f := range t.Fields() {
			if !f.IsExported() || f.Anonymous || f.Tag.Get("avro") != "" || strings.HasPrefix(f.Tag.Get("json"), "-") || !isPlain(f.Type) {
				return false
			}
		}
		return true
	}
	return t.Kind() <= reflect.Float64 || t.Kind() == reflect.String
}

package patterns

import (
	"reflect"
	"strings"
	"time"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// isPlain reports whether the values of a type are immutable, and come out of the default codec as they went in if
// their times are in UTC. A condition then gives the same result for an arriving record as for its stored copy.
// isPlain appends the offset of each time, plus base, to *times.
func isPlain(t reflect.Type, base uintptr, times *[]uintptr) bool {
	switch {
	case t == reflect.TypeFor[time.Time]():
		*times = append(*times, base)
		return true
	case marshaler.Text(t) || marshaler.Binary(t):
		return false
	case t.Kind() == reflect.Array:
		var inner []uintptr
		return isPlain(t.Elem(), 0, &inner) && len(inner) == 0
	case t.Kind() == reflect.Struct:
		for f := range t.Fields() {
			if !f.IsExported() || f.Anonymous || f.Tag.Get("avro") != "" || strings.HasPrefix(f.Tag.Get("json"), "-") || !isPlain(f.Type, base+f.Offset, times) {
				return false
			}
		}
		return true
	}
	return t.Kind() <= reflect.Float64 || t.Kind() == reflect.String
}

// inUTC reports whether the times at some offsets of a value are in UTC. Such a time has no monotonic reading.
func inUTC(v unsafe.Pointer, times []uintptr) bool {
	for _, offset := range times {
		if (*time.Time)(unsafe.Add(v, offset)).Location() != time.UTC {
			return false
		}
	}
	return true
}

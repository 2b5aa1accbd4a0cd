package patterns

import (
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// isPlain reports whether the values of a type are immutable, and come out of the default codec as they went in if
// their times are in UTC. A condition then gives the same result for an arriving record as for its stored copy.
// isPlain examines the part of owner at an index sequence, and appends its times to *times.
func isPlain(owner reflect.Type, index []int, times *[]erased.Field) bool {
	t := owner
	if len(index) > 0 {
		t = owner.FieldByIndex(index).Type
	}
	switch {
	case t == reflect.TypeFor[time.Time]():
		*times = append(*times, erased.FieldOf(owner, index...))
		return true
	case marshaler.Text(t) || marshaler.Binary(t):
		return false
	case t.Kind() == reflect.Array:
		var inner []erased.Field
		return isPlain(t.Elem(), nil, &inner) && len(inner) == 0
	case t.Kind() == reflect.Struct:
		for f := range t.Fields() {
			tagged := f.Tag.Get("avro") != "" || strings.HasPrefix(f.Tag.Get("json"), "-")
			storedAsIs := f.IsExported() && !f.Anonymous && !tagged
			if !storedAsIs || !isPlain(owner, slices.Concat(index, f.Index), times) {
				return false
			}
		}
		return true
	}
	return t.Kind() <= reflect.Float64 || t.Kind() == reflect.String
}

// inUTC reports whether some times of a value are in UTC. Such a time has no monotonic reading.
func inUTC(v erased.Ref, times []erased.Field) bool {
	for _, f := range times {
		if erased.As[time.Time](f.In(v)).Location() != time.UTC {
			return false
		}
	}
	return true
}

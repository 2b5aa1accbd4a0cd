package memory

import (
	"reflect"
	"unsafe"
)

// maxStrings bounds the strings that are prefetched for one value.
const maxStrings = 8

// StringOffsets returns the offsets of the first strings and byte slices that are part of a value of
// type t, without those in arrays.
func StringOffsets(t reflect.Type) (offsets []uintptr) {
	switch {
	case t.Kind() == reflect.String, t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return []uintptr{0}
	case t.Kind() == reflect.Struct:
		for f := range t.Fields() {
			for _, offset := range StringOffsets(f.Type) {
				offsets = append(offsets, f.Offset+offset)
			}
		}
	}
	return offsets[:min(len(offsets), maxStrings)]
}

// Strings locates the strings of a slice of values. Their bytes are rarely in the cache of the core
// that receives the values. The zero value is empty.
type Strings struct {
	first   unsafe.Pointer
	size    uintptr
	values  int
	offsets []uintptr
}

// StringsOf returns the strings of n values of a size that begin at first. offsets is nil or the result of
// StringOffsets for their type.
func StringsOf(first unsafe.Pointer, size uintptr, n int, offsets []uintptr) Strings {
	return Strings{first, size, n, offsets}
}

// Empty reports whether Prefetch has no effect.
func (s *Strings) Empty() bool { return !CanPrefetch || len(s.offsets) == 0 }

// Prefetch starts to load the strings of n values, beginning at index from, or fewer at the end.
func (s *Strings) Prefetch(from, n int) {
	if n = min(n, s.values-from); n > 0 {
		for _, offset := range s.offsets {
			prefetchStrings(unsafe.Add(s.first, uintptr(from)*s.size+offset), s.size, n, maxTouched)
		}
	}
}

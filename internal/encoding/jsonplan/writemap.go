package jsonplan

import (
	"bytes"
	"slices"
	"strings"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// writeMap appends the entries of a map in the order of their keys.
func (f *field) writeMap(dst []byte, at unsafe.Pointer, depth int) ([]byte, bool) {
	if erased.RawMapLen(at) == 0 {
		return append(dst, "{}"...), true
	}
	switch f.native {
	case typewalk.StringMap:
		return writeNative(f, dst, *(*map[string]string)(at), depth)
	case typewalk.Int64Map:
		return writeNative(f, dst, *(*map[string]int64)(at), depth)
	case typewalk.IntMap:
		return writeNative(f, dst, *(*map[string]int)(at), depth)
	case typewalk.Float64Map:
		return writeNative(f, dst, *(*map[string]float64)(at), depth)
	case typewalk.BoolMap:
		return writeNative(f, dst, *(*map[string]bool)(at), depth)
	case typewalk.AnyMap:
		return writeNative(f, dst, *(*map[string]any)(at), depth)
	}
	return f.writeReflected(dst, at, depth)
}

// smallMap is the number of entries up to which a map is sorted without an allocation.
const smallMap = 16

type mapEntry[V any] struct {
	key   string
	value V
}

// writeNative hides the addresses of the values, as readNative does.
func writeNative[V any](f *field, dst []byte, m map[string]V, depth int) (_ []byte, ok bool) {
	var small [smallMap]mapEntry[V]
	entries := slices.Grow(small[:0], len(m))
	for key, value := range m {
		entries = append(entries, mapEntry[V]{key, value})
	}
	slices.SortFunc(entries, func(a, b mapEntry[V]) int { return strings.Compare(a.key, b.key) })
	dst = append(dst, '{')
	for i := range entries {
		dst = append(AppendString(dst, entries[i].key), ':')
		if dst, ok = f.elem.write(dst, erased.BorrowRaw(unsafe.Pointer(&entries[i].value)), depth); !ok {
			return dst, false
		}
		dst = append(dst, ',')
	}
	dst[len(dst)-1] = '}'
	return dst, true
}

// memberSpan locates an encoded map entry and its comma. The key, with its quotes, ends at colon.
type memberSpan struct{ start, colon, end int }

// writeReflected appends the entries in the order of iteration, and then sorts them by their keys.
func (f *field) writeReflected(dst []byte, at unsafe.Pointer, depth int) (_ []byte, ok bool) {
	n := erased.RawMapLen(at)
	dst = append(dst, '{')
	first := len(dst)
	spans := slices.Grow(make([]memberSpan, 0, smallMap), n)
	e := f.entries.Take()
	*(*unsafe.Pointer)(e.MapAt) = *(*unsafe.Pointer)(at)
	for it := e.Map.MapRange(); it.Next(); {
		e.Key.SetIterKey(it)
		e.Value.SetIterValue(it)
		start := len(dst)
		if dst, ok = f.key.writeKey(dst, e.KeyAt, n > 1); !ok {
			return dst, false
		}
		colon := len(dst)
		if dst, ok = f.elem.write(append(dst, ':'), e.ValueAt, depth); !ok {
			return dst, false
		}
		dst = append(dst, ',')
		spans = append(spans, memberSpan{start, colon, len(dst)})
	}
	f.entries.Release(e)
	if n > 1 {
		var ok bool
		if dst, ok = sortMembers(dst, first, spans); !ok {
			return dst, false
		}
	}
	dst[len(dst)-1] = '}'
	return dst, true
}

// writeKey appends a map key. If the key will be sorted, it declines escapes, which would change
// the order.
func (f *field) writeKey(dst []byte, at unsafe.Pointer, sorted bool) (_ []byte, ok bool) {
	if f.isIntegerKey() {
		dst, ok = f.write(append(dst, '"'), at, 0)
		return append(dst, '"'), ok
	}
	start := len(dst)
	dst, ok = f.write(dst, at, 0)
	return dst, ok && (!sorted || bytes.IndexByte(dst[start:], '\\') < 0)
}

// sortMembers sorts the members that fill dst from position first. It declines equal names, which
// the library orders by their Go keys.
func sortMembers(dst []byte, first int, spans []memberSpan) (_ []byte, ok bool) {
	unsorted := dst
	compare := func(a, b memberSpan) int {
		return bytes.Compare(unsorted[a.start:a.colon-1], unsorted[b.start:b.colon-1])
	}
	slices.SortFunc(spans, compare)
	for i, s := range spans {
		if i > 0 && compare(spans[i-1], s) == 0 {
			return dst, false
		}
		dst = append(dst, unsorted[s.start:s.end]...)
	}
	copy(dst[first:], dst[len(unsorted):])
	return dst[:len(unsorted)], true
}

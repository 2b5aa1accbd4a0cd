package jsonplan

import (
	"bytes"
	"encoding"
	"encoding/base64"
	stdjson "encoding/json"
	"reflect"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
)

// writeIndirect appends a pointer, a list, a map or a value with a hook.
func (f *field) writeIndirect(dst []byte, at unsafe.Pointer, depth int) ([]byte, bool) {
	switch {
	case f.hook != noHook:
		return f.writeHooked(dst, at)
	case depth > maxDepth:
		return dst, false
	case f.kind == reflect.Array:
		return f.elem.writeList(dst, at, f.typ.Len(), depth)
	case *(*unsafe.Pointer)(at) == nil: // The first word of a pointer, a slice or a map.
		return append(dst, "null"...), true
	case f.kind == reflect.Pointer:
		return f.elem.write(dst, *(*unsafe.Pointer)(at), depth)
	case f.kind == reflect.Map:
		return f.writeMap(dst, at, depth)
	case f.elem == nil:
		return append(base64.StdEncoding.AppendEncode(append(dst, '"'), *(*[]byte)(at)), '"'), true
	}
	list := erased.RawSlice(at)
	return f.elem.writeList(dst, list.RawFirst(), list.Len, depth)
}

func (f *field) writeList(dst []byte, first unsafe.Pointer, n, depth int) (_ []byte, ok bool) {
	dst = append(dst, '[')
	for i := range uintptr(n) {
		if i > 0 {
			dst = append(dst, ',')
		}
		if dst, ok = f.write(dst, unsafe.Add(first, i*f.size), depth); !ok {
			return dst, false
		}
	}
	return append(dst, ']'), true
}

// memberSpan locates an encoded map entry and its comma. The key, with its quotes, ends at colon.
type memberSpan struct{ start, colon, end int }

// writeMap appends the entries in the order of iteration, and then sorts them by their keys.
func (f *field) writeMap(dst []byte, at unsafe.Pointer, depth int) (_ []byte, ok bool) {
	n := erased.RawMapLen(at)
	if n == 0 {
		return append(dst, "{}"...), true
	}
	dst = append(dst, '{')
	first := len(dst)
	spans := slices.Grow(make([]memberSpan, 0, 16), n)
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

// writeHooked calls a marshaler. Plan.onHeap ensures that at points into the heap.
func (f *field) writeHooked(dst []byte, at unsafe.Pointer) ([]byte, bool) {
	v := reflect.NewAt(f.typ, erased.BorrowRaw(at)).Interface()
	if f.hook == jsonMethods {
		b, err := stdjson.Marshal(v) // It validates, compacts and escapes the result of the hook.
		return append(dst, b...), err == nil
	}
	b, err := v.(encoding.TextMarshaler).MarshalText()
	return AppendString(dst, unsafe.String(unsafe.SliceData(b), len(b))), err == nil
}

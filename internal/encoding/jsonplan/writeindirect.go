package jsonplan

import (
	"encoding"
	"encoding/base64"
	stdjson "encoding/json"
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
)

// writeIndirect appends a value for which field.indirect is true.
func (f *field) writeIndirect(dst []byte, at unsafe.Pointer, depth int) ([]byte, bool) {
	switch {
	case f.hook != noHook:
		return f.writeHooked(dst, at)
	case depth > maxDepth:
		return dst, false
	case f.quoted:
		return f.elem.writeQuoted(dst, at)
	case f.isNumber:
		return appendNumber(dst, *(*string)(at))
	case f.dynamic != nil:
		return f.dynamic.write(dst, *(*any)(at), depth)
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

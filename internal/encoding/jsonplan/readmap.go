package jsonplan

import (
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

func (f *field) readMap(r *reader, src []byte, i int, at unsafe.Pointer) int {
	switch f.native {
	case typewalk.StringMap:
		return readNative(f.elem, r, src, i, (*map[string]string)(at))
	case typewalk.Int64Map:
		return readNative(f.elem, r, src, i, (*map[string]int64)(at))
	case typewalk.IntMap:
		return readNative(f.elem, r, src, i, (*map[string]int)(at))
	case typewalk.Float64Map:
		return readNative(f.elem, r, src, i, (*map[string]float64)(at))
	case typewalk.BoolMap:
		return readNative(f.elem, r, src, i, (*map[string]bool)(at))
	case typewalk.AnyMap:
		return readNative(f.elem, r, src, i, (*map[string]any)(at))
	}
	return f.readReflected(r, src, i, at)
}

// readNative hides the address of its variable, which the recursion would move to the heap. The values of native maps
// have no hooks.
func readNative[V any](elem *field, r *reader, src []byte, i int, at *map[string]V) int {
	m := map[string]V{}
	*at = m
	i, more := firstElement(src, i, '{', '}')
	for more {
		if !has(src, i, '"') {
			return 0
		}
		var key string
		var value V
		if key, i = r.text(src, i+1); i == 0 {
			return 0
		}
		if i = after(src, skipSpace(src, i), ':'); i == 0 {
			return 0
		}
		if elem.shortcut == plainString && has(src, i, '"') {
			*(*string)(unsafe.Pointer(&value)), i = r.text(src, i+1)
		} else {
			i = elem.value(r, src, skipSpace(src, i), erased.BorrowRaw(unsafe.Pointer(&value)))
		}
		if i == 0 {
			return 0
		}
		m[key] = value
		i, more = nextElement(src, i, '}')
	}
	return i
}

func (f *field) readReflected(r *reader, src []byte, i int, at unsafe.Pointer) int {
	m := reflect.MakeMap(f.typ)
	*(*unsafe.Pointer)(at) = m.UnsafePointer()
	i, more := firstElement(src, i, '{', '}')
	if !more {
		return i
	}
	e := f.entries.Take()
	for ; more; i, more = nextElement(src, i, '}') {
		if i = f.key.readKey(r, src, i, e.KeyAt); i == 0 {
			return 0
		}
		if i = skipSpace(src, i); i >= len(src) || src[i] != ':' {
			return 0
		}
		if i = f.elem.value(r, src, skipSpace(src, i+1), e.ValueAt); i == 0 {
			return 0
		}
		m.SetMapIndex(e.Key, e.Value)
		e.Key.SetZero()
		e.Value.SetZero()
	}
	f.entries.Release(e)
	return i
}

// isIntegerKey reports whether the map key f is a number, which JSON puts in quotes.
func (f *field) isIntegerKey() bool { return f.kind <= reflect.Uint64 && f.hook == noHook }

func (f *field) readKey(r *reader, src []byte, i int, at unsafe.Pointer) int {
	switch {
	case i+1 >= len(src) || src[i] != '"':
		return 0
	case !f.isIntegerKey():
		return f.value(r, src, i, at)
	}
	return f.readQuoted(r, src, i, at)
}

package avroplan

import (
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// maxMapHint bounds the memory that a corrupt count allocates for a map.
const maxMapHint = 4096

// writeMap writes the entries in the order of iteration, as the references do.
func (s *step) writeMap(dst []byte, at unsafe.Pointer, depth int) (_ []byte, ok bool) {
	switch s.native {
	case typewalk.Int64Map:
		return writeNative[int64](s, dst, at, depth)
	case typewalk.IntMap:
		return writeNative[int](s, dst, at, depth)
	case typewalk.Float64Map:
		return writeNative[float64](s, dst, at, depth)
	case typewalk.StringMap:
		return writeNative[string](s, dst, at, depth)
	case typewalk.BoolMap:
		return writeNative[bool](s, dst, at, depth)
	}
	n := erased.RawMapLen(at)
	if n == 0 {
		return append(dst, 0), true
	}
	dst = appendLong(dst, int64(n))
	e := s.entries.Take()
	*(*unsafe.Pointer)(e.MapAt) = *(*unsafe.Pointer)(at) // A map is one pointer.
	for it := e.Map.MapRange(); it.Next(); {
		e.Key.SetIterKey(it)
		e.Value.SetIterValue(it)
		if dst, ok = s.key.write(dst, e.KeyAt, depth); !ok {
			return nil, false
		}
		if dst, ok = s.elem.write(dst, e.ValueAt, depth); !ok {
			return nil, false
		}
	}
	s.entries.Release(e)
	return append(dst, 0), true
}

// writeNative and readNative hide the addresses of their variables, which the recursion
// would move to the heap. The programs of native maps call no marshaler.
func writeNative[V any](s *step, dst []byte, at unsafe.Pointer, depth int) (_ []byte, ok bool) {
	m := *(*map[string]V)(at)
	if len(m) > 0 {
		dst = appendLong(dst, int64(len(m)))
	}
	for key, value := range m {
		dst = append(appendLong(dst, int64(len(key))), key...)
		if dst, ok = s.elem.write(dst, erased.BorrowRaw(unsafe.Pointer(&value)), depth); !ok {
			return nil, false
		}
	}
	return append(dst, 0), true
}

func (r *reader) readMap(s *step, i int, at unsafe.Pointer, depth int) int {
	n, i := count(r.src, i, s.key.minBytes+s.elem.minBytes)
	switch s.native {
	case typewalk.Int64Map:
		return readNative[int64](r, s, i, n, at, depth)
	case typewalk.IntMap:
		return readNative[int](r, s, i, n, at, depth)
	case typewalk.Float64Map:
		return readNative[float64](r, s, i, n, at, depth)
	case typewalk.StringMap:
		return readNative[string](r, s, i, n, at, depth)
	case typewalk.BoolMap:
		return readNative[bool](r, s, i, n, at, depth)
	}
	m := reflect.MakeMapWithSize(s.typ, min(n, maxMapHint))
	*(*unsafe.Pointer)(at) = m.UnsafePointer()
	if n == 0 {
		return i
	}
	e := s.entries.Take()
	for range n {
		e.Key.SetZero()
		e.Value.SetZero()
		if i = r.read(s.elem, r.read(s.key, i, e.KeyAt, depth), e.ValueAt, depth); i < 0 {
			return declined
		}
		m.SetMapIndex(e.Key, e.Value)
	}
	s.entries.Release(e)
	return endOfList(r.src, i, n)
}

func readNative[V any](r *reader, s *step, i, n int, at unsafe.Pointer, depth int) int {
	m := make(map[string]V, min(n, maxMapHint))
	*(*map[string]V)(at) = m
	for k := 0; k < n && i >= 0; k++ {
		var key string
		var value V
		i = r.read(s.key, i, erased.BorrowRaw(unsafe.Pointer(&key)), depth)
		i = r.read(s.elem, i, erased.BorrowRaw(unsafe.Pointer(&value)), depth)
		m[key] = value
	}
	return endOfList(r.src, i, n)
}

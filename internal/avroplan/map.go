package avroplan

import (
	"reflect"
	"unsafe"
)

// maxMapHint bounds the memory that a corrupt count allocates for a map.
const maxMapHint = 4096

// nativeMap identifies the value type of a map with string keys that is accessed
// without reflection.
type nativeMap uint8

const (
	reflectedMap nativeMap = iota
	int64Map
	intMap
	float64Map
	stringMap
	boolMap
)

func nativeMapOf(t reflect.Type) nativeMap {
	if t.Key() != reflect.TypeFor[string]() {
		return reflectedMap
	}
	switch t.Elem() {
	case reflect.TypeFor[int64]():
		return int64Map
	case reflect.TypeFor[int]():
		return intMap
	case reflect.TypeFor[float64]():
		return float64Map
	case reflect.TypeFor[string]():
		return stringMap
	case reflect.TypeFor[bool]():
		return boolMap
	}
	return reflectedMap
}

// mapEntry holds variables on the heap for a map, one key and one value. They are zero
// while the entry is in the pool.
type mapEntry struct {
	whole, key, value       reflect.Value
	wholeAt, keyAt, valueAt unsafe.Pointer
}

func (s *step) takeEntry() *mapEntry {
	if s.entries != nil {
		if e, ok := s.entries.Get().(*mapEntry); ok {
			return e
		}
	}
	whole, key, value := reflect.New(s.typ), reflect.New(s.key.typ), reflect.New(s.elem.typ)
	return &mapEntry{whole.Elem(), key.Elem(), value.Elem(), whole.UnsafePointer(), key.UnsafePointer(), value.UnsafePointer()}
}

func (s *step) releaseEntry(e *mapEntry) {
	if s.entries != nil {
		e.whole.SetZero()
		e.key.SetZero()
		e.value.SetZero()
		s.entries.Put(e)
	}
}

// writeMap writes the entries in the order of iteration, as the references do.
func (s *step) writeMap(dst []byte, at unsafe.Pointer, depth int) (_ []byte, ok bool) {
	switch s.native {
	case int64Map:
		return writeNative[int64](s, dst, at, depth)
	case intMap:
		return writeNative[int](s, dst, at, depth)
	case float64Map:
		return writeNative[float64](s, dst, at, depth)
	case stringMap:
		return writeNative[string](s, dst, at, depth)
	case boolMap:
		return writeNative[bool](s, dst, at, depth)
	}
	n := valueAt(s.typ, at).Len()
	if n == 0 {
		return append(dst, 0), true
	}
	dst = appendLong(dst, int64(n))
	e := s.takeEntry()
	*(*unsafe.Pointer)(e.wholeAt) = *(*unsafe.Pointer)(at) // A map is one pointer.
	for it := e.whole.MapRange(); it.Next(); {
		e.key.SetIterKey(it)
		e.value.SetIterValue(it)
		if dst, ok = s.key.write(dst, e.keyAt, depth); !ok {
			return nil, false
		}
		if dst, ok = s.elem.write(dst, e.valueAt, depth); !ok {
			return nil, false
		}
	}
	s.releaseEntry(e)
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
		if dst, ok = s.elem.write(dst, hide(unsafe.Pointer(&value)), depth); !ok {
			return nil, false
		}
	}
	return append(dst, 0), true
}

func (r *reader) readMap(s *step, i int, at unsafe.Pointer, depth int) int {
	n, i := count(r.src, i, s.key.minBytes+s.elem.minBytes)
	switch s.native {
	case int64Map:
		return readNative[int64](r, s, i, n, at, depth)
	case intMap:
		return readNative[int](r, s, i, n, at, depth)
	case float64Map:
		return readNative[float64](r, s, i, n, at, depth)
	case stringMap:
		return readNative[string](r, s, i, n, at, depth)
	case boolMap:
		return readNative[bool](r, s, i, n, at, depth)
	}
	m := reflect.MakeMapWithSize(s.typ, min(n, maxMapHint))
	*(*unsafe.Pointer)(at) = m.UnsafePointer()
	if n == 0 {
		return i
	}
	e := s.takeEntry()
	for range n {
		e.key.SetZero()
		e.value.SetZero()
		if i = r.read(s.elem, r.read(s.key, i, e.keyAt, depth), e.valueAt, depth); i < 0 {
			return declined
		}
		m.SetMapIndex(e.key, e.value)
	}
	s.releaseEntry(e)
	return endOfList(r.src, i, n)
}

func readNative[V any](r *reader, s *step, i, n int, at unsafe.Pointer, depth int) int {
	m := make(map[string]V, min(n, maxMapHint))
	*(*map[string]V)(at) = m
	for k := 0; k < n && i >= 0; k++ {
		var key string
		var value V
		i = r.read(s.key, i, hide(unsafe.Pointer(&key)), depth)
		i = r.read(s.elem, i, hide(unsafe.Pointer(&value)), depth)
		m[key] = value
	}
	return endOfList(r.src, i, n)
}

package typewalk

import (
	"reflect"
	"sync"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
)

// ValueAt returns the value at p and hides p from escape analysis. Unless p is known to
// point into the heap, the result may only be passed to code that does not retain it.
func ValueAt(t reflect.Type, p unsafe.Pointer) reflect.Value {
	return reflect.NewAt(t, erased.BorrowRaw(p)).Elem()
}

// MapEntry holds variables on the heap for a map, one key and one value.
type MapEntry struct {
	Map, Key, Value       reflect.Value
	MapAt, KeyAt, ValueAt unsafe.Pointer
}

// MapEntries provides the MapEntry values of one map type. It is safe for concurrent use.
type MapEntries struct {
	typ reflect.Type
	// pool is nil if entries are not reused.
	pool *sync.Pool
}

// NewMapEntries returns the entries of the map type t. reuse must be false if a marshaler
// could retain an address within an entry.
func NewMapEntries(t reflect.Type, reuse bool) MapEntries {
	if reuse {
		return MapEntries{t, new(sync.Pool)}
	}
	return MapEntries{typ: t}
}

// Take returns an entry whose variables are zero.
func (m MapEntries) Take() *MapEntry {
	if m.pool != nil {
		if e, ok := m.pool.Get().(*MapEntry); ok {
			return e
		}
	}
	whole := reflect.New(m.typ)
	key := reflect.New(m.typ.Key())
	value := reflect.New(m.typ.Elem())
	return &MapEntry{whole.Elem(), key.Elem(), value.Elem(), whole.UnsafePointer(), key.UnsafePointer(), value.UnsafePointer()}
}

// Release ends the use of an entry. Calling it is optional.
func (m MapEntries) Release(e *MapEntry) {
	if m.pool != nil {
		*(*unsafe.Pointer)(e.MapAt) = nil
		e.Key.SetZero()
		e.Value.SetZero()
		m.pool.Put(e)
	}
}

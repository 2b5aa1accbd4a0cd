// Package tiebreak orders the values of any type by their contents. A ranking uses this order for
// records of equal rank, so that its result does not depend on the order in which they arrive.
package tiebreak

import (
	"cmp"
	"reflect"
	"time"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// Order compares *a and *b, and returns a result as cmp.Compare does. It is safe for
// concurrent use.
type Order func(a, b erased.Ref) int

// partOrder is an Order for a part of the values.
type partOrder func(a, b unsafe.Pointer) int

// Of returns the ascending order of the values of t. Structs are compared field by field, arrays and
// slices element by element, and pointers by their targets. false and nil come first. Maps,
// fields with the tag avro:"-", the caches of Protobuf messages, and interfaces other than
// the oneof of a message are ignored.
func Of(t reflect.Type) Order {
	order := compiler{}.order(t)
	return func(a, b erased.Ref) int { return order(a.Raw(t), b.Raw(t)) }
}

// compiler holds the orders of the types seen so far, which ends the recursion of a recursive type.
type compiler map[reflect.Type]*partOrder

func (c compiler) order(t reflect.Type) partOrder {
	if o, ok := c[t]; ok {
		return func(a, b unsafe.Pointer) int { return (*o)(a, b) }
	}
	o := new(partOrder)
	c[t] = o
	*o = c.compile(t)
	return *o
}

func (c compiler) compile(t reflect.Type) partOrder {
	if t.Kind() == reflect.Struct && t.ConvertibleTo(reflect.TypeFor[time.Time]()) {
		return func(a, b unsafe.Pointer) int { return (*time.Time)(a).Compare(*(*time.Time)(b)) }
	}
	switch t.Kind() {
	case reflect.Struct:
		return c.fields(t)
	case reflect.Array:
		element := c.order(t.Elem())
		size := t.Elem().Size()
		n := t.Len()
		return func(a, b unsafe.Pointer) int { return elements(element, a, b, size, n) }
	case reflect.Slice:
		element, size := c.order(t.Elem()), t.Elem().Size()
		return func(a, b unsafe.Pointer) int {
			x, y := *(*[]byte)(a), *(*[]byte)(b) // All slices have the same header.
			first, second := unsafe.Pointer(unsafe.SliceData(x)), unsafe.Pointer(unsafe.SliceData(y))
			return cmp.Or(elements(element, first, second, size, min(len(x), len(y))), cmp.Compare(len(x), len(y)))
		}
	case reflect.Pointer:
		target := c.order(t.Elem())
		return func(a, b unsafe.Pointer) int {
			x, y := *(*unsafe.Pointer)(a), *(*unsafe.Pointer)(b)
			switch {
			case x == y:
				return 0
			case x == nil:
				return -1
			case y == nil:
				return 1
			}
			return target(x, y)
		}
	}
	return scalarOrder(t.Kind())
}

func (c compiler) fields(t reflect.Type) partOrder {
	type field struct {
		offset uintptr
		order  partOrder
	}
	var fields []field
	for f := range t.Fields() {
		switch {
		case isIgnored(t, f):
		case typewalk.IsOneof(f):
			fields = append(fields, field{f.Offset, oneofOrder(f.Type)})
		default:
			fields = append(fields, field{f.Offset, c.order(f.Type)})
		}
	}
	return func(a, b unsafe.Pointer) int {
		for _, f := range fields {
			if r := f.order(unsafe.Add(a, f.offset), unsafe.Add(b, f.offset)); r != 0 {
				return r
			}
		}
		return 0
	}
}

func isIgnored(parent reflect.Type, f reflect.StructField) bool {
	isCache := typewalk.IsMessageCache(parent, f) || typewalk.IsLazyBuffer(f)
	return f.Name == "_" || f.Tag.Get("avro") == "-" || f.Type.Size() == 0 || isCache
}

// ReadsHidden reports whether the order of t depends on a field that a codec may omit or normalize, because it is
// unexported or has the tag json:"-". A ranking must then compare a new record as the codec returns it.
func ReadsHidden(t reflect.Type) bool { return readsHidden(t, map[reflect.Type]bool{}) }

func readsHidden(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] || t == reflect.TypeFor[time.Time]() {
		return false
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return readsHidden(t.Elem(), seen)
	case reflect.Struct:
		for f := range t.Fields() {
			if !isIgnored(t, f) && (!f.IsExported() || f.Tag.Get("json") == "-" || readsHidden(f.Type, seen)) {
				return true
			}
		}
	}
	return false
}

func elements(o partOrder, a, b unsafe.Pointer, size uintptr, n int) int {
	for i := range uintptr(n) {
		if r := o(unsafe.Add(a, i*size), unsafe.Add(b, i*size)); r != 0 {
			return r
		}
	}
	return 0
}

func scalarOrder(k reflect.Kind) partOrder {
	switch k {
	case reflect.Int:
		return scalar[int]
	case reflect.Int8:
		return scalar[int8]
	case reflect.Int16:
		return scalar[int16]
	case reflect.Int32:
		return scalar[int32]
	case reflect.Int64:
		return scalar[int64]
	case reflect.Uint, reflect.Uintptr:
		return scalar[uint]
	case reflect.Uint8, reflect.Bool:
		return scalar[uint8]
	case reflect.Uint16:
		return scalar[uint16]
	case reflect.Uint32:
		return scalar[uint32]
	case reflect.Uint64:
		return scalar[uint64]
	case reflect.Float32:
		return scalar[float32]
	case reflect.Float64:
		return scalar[float64]
	case reflect.String:
		return scalar[string]
	}
	return func(_, _ unsafe.Pointer) int { return 0 }
}

func scalar[T cmp.Ordered](a, b unsafe.Pointer) int { return cmp.Compare(*(*T)(a), *(*T)(b)) }

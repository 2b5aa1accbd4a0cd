package tiebreak

import (
	"cmp"
	"reflect"
	"sync"
	"unsafe"
)

// oneofOrder orders the cases of a oneof by the names of their types, and then by their values. Each case is a
// pointer to a struct.
func oneofOrder(t reflect.Type) partOrder {
	var orders sync.Map // It holds the partOrder of each case that has occurred.
	return func(a, b unsafe.Pointer) int {
		x := reflect.Indirect(reflect.NewAt(t, a).Elem().Elem())
		y := reflect.Indirect(reflect.NewAt(t, b).Elem().Elem())
		if !x.CanAddr() || !y.CanAddr() || x.Type() != y.Type() {
			return cmp.Compare(caseName(x), caseName(y))
		}
		order, known := orders.Load(x.Type())
		if !known {
			order, _ = orders.LoadOrStore(x.Type(), compiler{}.order(x.Type()))
		}
		return order.(partOrder)(x.Addr().UnsafePointer(), y.Addr().UnsafePointer())
	}
}

func caseName(v reflect.Value) string {
	if !v.IsValid() {
		return ""
	}
	return v.Type().Name()
}

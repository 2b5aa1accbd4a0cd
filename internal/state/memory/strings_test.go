package memory

import (
	"reflect"
	"slices"
	"testing"
	"unsafe"
)

func TestStringsOfNestedStructs(t *testing.T) {
	var v struct {
		Numbers []int64
		Text    string
		Inner   struct {
			Pointer *string
			Data    []byte
		}
	}
	offsets := StringOffsets(reflect.TypeOf(v))
	if want := []uintptr{unsafe.Offsetof(v.Text), unsafe.Offsetof(v.Inner) + unsafe.Offsetof(v.Inner.Data)}; !slices.Equal(offsets, want) {
		t.Errorf("got the offsets %v, want %v", offsets, want)
	}
	values := [][]byte{nil, {1}, make([]byte, 4096)}
	s := StringsOf(unsafe.Pointer(&values[0]), unsafe.Sizeof(values[0]), len(values), []uintptr{0})
	for from := range 5 {
		s.Prefetch(from, 1<<30) // A read beyond the values would crash.
	}
}

package erased

import (
	"slices"
	"testing"
	"unsafe"
)

func TestSliceHasTheLayoutOfASlice(t *testing.T) {
	values := append(make([]string, 0, 5), "a", "b")
	s := RawSlice(unsafe.Pointer(&values))
	if unsafe.Sizeof(*s) != unsafe.Sizeof(values) || *s != SliceOf(values) {
		t.Fatalf("got %+v, want %+v", *s, SliceOf(values))
	}
	Of[string]().Append(s, RefTo(new("c")))
	if got := Values[string](*s); !slices.Equal(got, []string{"a", "b", "c"}) || cap(got) != 5 {
		t.Errorf("got %q with the capacity %d", got, cap(got))
	}
}

func TestRawMapLenFitsEveryMapType(t *testing.T) {
	var none map[string]string
	if n := RawMapLen(unsafe.Pointer(&none)); n != 0 {
		t.Errorf("a nil map has %d entries", n)
	}
	narrow, wide := map[int16]bool{}, map[[40]int]order{}
	for i := range 2000 {
		if a, b := RawMapLen(unsafe.Pointer(&narrow)), RawMapLen(unsafe.Pointer(&wide)); a != i || b != i {
			t.Fatalf("got %d and %d entries, want %d", a, b, i)
		}
		narrow[int16(i)] = true
		wide[[40]int{i}] = order{}
	}
}

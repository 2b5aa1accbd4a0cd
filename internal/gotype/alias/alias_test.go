package alias

import (
	"reflect"
	"testing"
	"time"
)

func TestPossible(t *testing.T) {
	t.Parallel()
	type (
		mean struct {
			Sum float64
			N   int64
		}
		histogram struct{ Bins [4]int64 }
		counter   int64
		list      struct{ Next *list }
	)
	for _, c := range []struct {
		acc, out any
		want     bool
	}{
		{[]byte{}, 0.5, false},
		{[]byte{}, mean{}, false},
		{[]byte{}, []byte{}, true},
		{[]byte{}, struct{ Name string }{}, true},
		{mean{}, mean{}, false},
		{mean{}, "", false},
		{mean{}, time.Time{}, false},
		{mean{}, []float64{}, false},
		{mean{}, list{}, false},
		{mean{}, &mean{}, true},
		{mean{}, map[string]*counter{}, true},
		{mean{}, []any{}, true},
		{mean{}, func() {}, true},
		{histogram{}, [4]int64{}, false},
		{histogram{}, []int32{}, false},
		{histogram{}, struct{ Top []int64 }{}, true},
		{histogram{}, &[2]int64{}, true},
		{[8]byte{}, "", true},
	} {
		if got := Possible(reflect.TypeOf(c.acc), reflect.TypeOf(c.out)); got != c.want {
			t.Errorf("result %T of accumulator %T: %t, want %t", c.out, c.acc, got, c.want)
		}
	}
}

func TestWithin(t *testing.T) {
	t.Parallel()
	b := make([]byte, 12)
	whole := b[4:8:8]
	for i, want := range []bool{3: false, 4: true, 5: true, 6: true, 7: true, 8: false} {
		if got := Within(b[i:i], whole); got != want {
			t.Errorf("offset %d: %t, want %t", i, got, want)
		}
	}
}

func TestImmutable(t *testing.T) {
	t.Parallel()
	type record struct {
		N int64
		S string
	}
	for _, c := range []struct {
		v    any
		want bool
	}{
		{int64(0), true}, {[2]string{}, true}, {record{}, true}, {struct{ At time.Time }{}, true},
		{[]byte{}, false}, {&record{}, false}, {struct{ M map[int]int }{}, false}, {[1]struct{ V any }{}, false},
	} {
		if got := Immutable(reflect.TypeOf(c.v)); got != c.want {
			t.Errorf("%T: got %v, want %v", c.v, got, c.want)
		}
	}
}

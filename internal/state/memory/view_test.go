package memory

import "testing"

// Every byte is 1, so the sum counts the loads.
func TestTouchSpans(t *testing.T) {
	pool := NewPool(0)
	t.Cleanup(func() { _ = pool.Close() })
	a := NewArena(pool)
	h := a.Alloc(2000)
	b := a.Bytes(h, 2000)
	for i := range b {
		b[i] = 1
	}
	for span, loads := range map[Span]int{
		{}:                             0,
		{Block: h, Len: 1}:             2,
		{Block: h, Len: 65}:            3,
		{Block: h, Len: 2000}:          9,
		{Block: h, Len: 2000, Room: 1}: 2,
	} {
		var spans []Span
		for n := 1; n < 200; n++ {
			spans = append(spans, span)
			if got, want := a.View().TouchSpans(spans), byte(n*loads); got != want {
				t.Fatalf("%d times %+v: the sum is %d, want %d", n, span, got, want)
			}
		}
	}
}

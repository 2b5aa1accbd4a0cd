package memory

import "testing"

func TestByteStringMovesBetweenInlineAndArena(t *testing.T) {
	p := NewPool(0)
	defer p.Close()
	a := NewArena(p)
	defer a.Close()
	s := (*ByteString)(make([]byte, ByteStringSize))
	check := func(step, want string) {
		t.Helper()
		if got := string(s.Bytes(a)); got != want {
			t.Fatalf("after %s: got %q, want %q", step, got, want)
		}
	}
	long := make([]byte, 1000)
	for i := range long {
		long[i] = byte(i)
	}
	for _, n := range []int{0, 1, maxShort, maxShort + 1, 1000, 24, 23, 500, 3, 0, 100} {
		s.Set(a, long[:n], ByteStringSize)
		check("Set", string(long[:n]))
		s.Close(a, append(s.Open(a), 'x'))
		check("appending", string(long[:n])+"x")
		s.Close(a, s.Open(a)[1:]) // a part of itself
		check("cutting", (string(long[:n]) + "x")[1:])
	}
	s.Drop(a)
	if a.Live() != 0 {
		t.Errorf("%d bytes remain allocated", a.Live())
	}
}

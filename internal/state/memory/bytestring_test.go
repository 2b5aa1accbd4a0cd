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

// A job without checkpoints can store a value of any size that a block can have.
func TestByteStringKeepsTheLengthOfAHugeBlock(t *testing.T) {
	const first = Handle((maxChunks - 1) << chunkShift)
	for _, n := range []int{1<<30 - 1, 1 << 30, 1<<31 - 1, 1 << 31, 5<<30 + 7, 32 << 30} {
		var s ByteString
		s.setLong(first, n)
		if got, want := s.Span(), (Span{Block: first, Len: n}); got != want || s.Len() != n {
			t.Errorf("got %+v and the length %d, want %+v", got, s.Len(), want)
		}
	}
}

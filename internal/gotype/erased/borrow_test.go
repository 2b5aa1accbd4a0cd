package erased

import "testing"

// moveStack uses about n kilobytes of stack.
//
//go:noinline
func moveStack(n int) byte {
	var frame [1 << 10]byte
	if n > 0 {
		frame[n%len(frame)] = moveStack(n - 1)
	}
	return frame[n/2%len(frame)]
}

var load = func(p Ref) int64 { return *As[int64](p) }

//go:noinline
func incrementAfterAMove(v int64) int64 {
	borrowed := Borrow(RefTo(&v))
	v += 1 + int64(moveStack(1<<10))
	return load(borrowed)
}

func TestBorrowedAddressFollowsTheStack(t *testing.T) {
	result := make(chan int64)
	go func() { result <- incrementAfterAMove(41) }() // A new goroutine has a small stack.
	if got := <-result; got != 42 {
		t.Errorf("the borrowed address holds %d, want 42", got)
	}
}

func TestBorrowedVariableStaysOnTheStack(t *testing.T) {
	if !Borrows {
		t.Skip("Borrow has no effect in this build")
	}
	if n := testing.AllocsPerRun(10, func() { v := int64(1); load(Borrow(RefTo(&v))) }); n != 0 {
		t.Errorf("%v allocations, want 0", n)
	}
}

//go:build gc && !go1.29 && !invariants

// The constraint above admits the Go versions with which CI has run the tests. To admit another one, change it here and in
// borrow_untested.go, and run the step newest-go.

package erased

import "unsafe"

// Borrows is true if Borrow keeps variables on the stack. Tests that count allocations need that.
const Borrows = true

// Borrow returns r, but hides from the compiler where it is passed, so that a variable can stay on the
// stack although a function value receives its address. The receiver must not keep the address, and no check
// detects it if it does. Where an operator can own the variable, prefer that.
//
// The receiver may keep a copy of the value, because what the value points to is allocated on the heap.
func Borrow(r Ref) Ref { return Ref{BorrowRaw(r.p)} }

// BorrowRaw is Borrow for a raw pointer.
//
// The stack must not move while the address is a number, hence the directives. The number must become a pointer
// by a conversion, as in the runtime's noescape. If it were loaded as a pointer instead, the compiler could keep it as a
// number across calls, and a move of the stack would leave it behind.
//
//go:nosplit
//go:nocheckptr
func BorrowRaw(p unsafe.Pointer) unsafe.Pointer {
	if p == nil {
		panic(*(*any)(p)) // This tells the compiler that the pointers inside *p escape.
	}
	address := uintptr(p)
	return unsafe.Pointer(address ^ 0) //nolint:govet,staticcheck // The operation hides the origin of the address.
}

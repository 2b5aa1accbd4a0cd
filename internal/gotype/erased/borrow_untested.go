//go:build !gc || go1.29 || invariants

package erased

import "unsafe"

// Borrows is true if Borrow keeps variables on the stack. Tests that count allocations need that.
const Borrows = false

// Borrow returns r. The function in borrow.go relies on details of the compiler. This one costs an allocation for
// each borrowed variable, and is correct with every compiler.
func Borrow(r Ref) Ref { return r }

// BorrowRaw is Borrow for a raw pointer.
func BorrowRaw(p unsafe.Pointer) unsafe.Pointer { return p }

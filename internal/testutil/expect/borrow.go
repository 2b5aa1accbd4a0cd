package expect

import (
	"testing"

	"github.com/weirstream/weir/internal/gotype/erased"
)

// SkipUnlessBorrowing skips a test that counts allocations, if this build moves borrowed variables to the heap.
func SkipUnlessBorrowing(t testing.TB) {
	t.Helper()
	if !erased.Borrows {
		t.Skip("erased.Borrow has no effect with the tag invariants or with this version of Go")
	}
}

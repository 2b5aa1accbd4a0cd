package untouched

import (
	"math"
	"syscall"
	"testing"
)

// Bytes returns n zero bytes that are valid until the test ends. It skips the test if the system cannot map them.
func Bytes(t *testing.T, n int64) []byte {
	t.Helper()
	if n > math.MaxInt {
		t.Skip("the address space is too small")
	}
	const flags = syscall.MAP_PRIVATE | syscall.MAP_ANON | syscall.MAP_NORESERVE
	b, err := syscall.Mmap(-1, 0, int(n), syscall.PROT_READ|syscall.PROT_WRITE, flags)
	if err != nil {
		t.Skipf("cannot map %d bytes: %v", n, err)
	}
	t.Cleanup(func() {
		if err := syscall.Munmap(b); err != nil {
			t.Error(err)
		}
	})
	return b
}

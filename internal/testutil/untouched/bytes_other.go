//go:build !linux

package untouched

import "testing"

// Bytes skips the test, because only Linux maps memory without reserving it.
func Bytes(t *testing.T, _ int64) []byte {
	t.Helper()
	t.Skip("the test needs Linux")
	return nil
}

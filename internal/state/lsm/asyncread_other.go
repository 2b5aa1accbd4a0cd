//go:build !linux

package lsm

// readOrRequest always returns false here, so the caller does an ordinary read.
func readOrRequest(uintptr, []byte, int64) bool { return false }

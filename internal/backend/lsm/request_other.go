//go:build !linux

package lsm

// readOrRequest leaves all to an ordinary read.
func readOrRequest(uintptr, []byte, int64) bool { return false }

//go:build !cgo || !linux

package lsm

// trimUntil does nothing, because only the allocator of glibc needs trimming.
func trimUntil(<-chan struct{}, int64) {}

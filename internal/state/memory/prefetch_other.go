//go:build !amd64 || purego

package memory

import "unsafe"

// CanPrefetch is true if Prefetch has an effect on this platform.
const CanPrefetch = false

// Prefetch does nothing on this platform.
func Prefetch([]uintptr, uintptr) {}

func prefetchStrings(unsafe.Pointer, uintptr, int, int) {}

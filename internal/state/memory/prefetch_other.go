//go:build !amd64 || purego

package memory

// CanPrefetch is true if Prefetch has an effect on this platform.
const CanPrefetch = false

// Prefetch does nothing on this platform.
func Prefetch([]uintptr, uintptr) {}

//go:build !purego

package memory

// CanPrefetch is true if Prefetch has an effect on this platform.
const CanPrefetch = true

// Prefetch starts to load size bytes at each address into the CPU cache, and does not wait for them.
// size must be positive. The addresses need not be valid.
//
//go:noescape
func Prefetch(addresses []uintptr, size uintptr)

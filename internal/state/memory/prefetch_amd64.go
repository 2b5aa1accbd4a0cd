//go:build !purego

package memory

import "unsafe"

// CanPrefetch is true if Prefetch has an effect on this platform.
const CanPrefetch = true

// Prefetch starts to load size bytes at each address into the CPU cache, and does not wait for them.
// size must be positive. The addresses need not be valid.
//
//go:noescape
func Prefetch(addresses []uintptr, size uintptr)

// prefetchStrings starts to load up to most bytes of each of n > 0 strings, whose headers are stride
// bytes apart.
//
//go:noescape
func prefetchStrings(header unsafe.Pointer, stride uintptr, n, most int)

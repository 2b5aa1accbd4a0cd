package accformat

import (
	"math"

	"github.com/weirstream/weir/internal/state/memory"
)

// Length returns the length of a part of an accumulator as a header stores it. It panics with an error that wraps
// memory.ErrTooLarge if the length does not fit, because the accumulator would be corrupt.
func Length(n int) uint32 { return LengthUpTo(n, math.MaxUint32) }

// LengthUpTo is Length for a header that has room for less.
func LengthUpTo(n int, limit uint32) uint32 {
	if int64(n) > int64(limit) {
		panicTooLarge(n, limit)
	}
	return uint32(n)
}

// panicTooLarge is separate, so that its callers can be inlined.
//
//go:noinline
func panicTooLarge(n int, limit uint32) {
	panic(memory.TooLarge("a part of an accumulator", int64(n), int64(limit), memory.SplitByKey))
}

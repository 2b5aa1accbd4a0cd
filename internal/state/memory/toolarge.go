package memory

import (
	"errors"
	"fmt"
	"math"
)

// ErrTooLarge is wrapped by the error about a part of state that exceeds a limit which no option raises.
// docs/reference/limits.md lists these limits.
var ErrTooLarge = errors.New("state is too large")

// MaxBlockBytes is the largest size that Arena.Alloc accepts.
const MaxBlockBytes int64 = maxBlockUnits*unit - headerBytes

// SplitByKey is the remedy for most state that is too large.
const SplitByKey = "split the state by making another field part of the key"

// TooLarge returns an error that wraps ErrTooLarge. part names what is too large. The size and the limit are in bytes.
func TooLarge(part string, size, limit int64, remedy string) error {
	return fmt.Errorf("%w: %s takes %d bytes, and the limit is %d; %s", ErrTooLarge, part, size, limit, remedy)
}

// Length32 returns the length of a part of state for a field of 32 bits. It calls Fail if the length does not fit,
// because the part would be truncated.
func (a *Arena) Length32(part string, length int) uint32 {
	if int64(length) > math.MaxUint32 {
		a.failLength32(part, length)
	}
	return uint32(length)
}

// failLength32 is separate, so that Length32 can be inlined.
//
//go:noinline
func (a *Arena) failLength32(part string, length int) {
	a.Fail(TooLarge(part, int64(length), math.MaxUint32, "store less in it, or spread the records over more keys"))
}

package codec

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/base/printable"
)

// DecodeError reports that bytes are not a valid value of a format.
type DecodeError struct {
	// Format is the id of the format.
	Format string
	// Offset is the byte position at which decoding failed. If the codec cannot determine it,
	// Offset is the length of the input.
	Offset int
	// Err is the cause.
	Err error
}

// Error returns the format, the offset and the cause.
func (e *DecodeError) Error() string {
	return fmt.Sprintf("decode %s: at byte %d: %v", e.Format, e.Offset, printable.Cause(e.Err))
}

// Unwrap returns Err.
func (e *DecodeError) Unwrap() error { return e.Err }

// ErrIncompatible is wrapped by the error of Resolve if the codec cannot read the stored format.
var ErrIncompatible = errors.New("incompatible formats")

// ErrUnavailable is wrapped by a codec's error if the cause is external to the bytes or the value,
// such as a schema registry that does not respond. A source must not treat the record as
// undecodable.
var ErrUnavailable = errors.New("a service that the codec needs is unavailable")

func wrongSize(format string, got, want int) error {
	return &DecodeError{Format: format, Offset: min(got, want), Err: fmt.Errorf("%d bytes instead of %d", got, want)}
}

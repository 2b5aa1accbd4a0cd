package storage

import (
	"errors"
	"fmt"
	"io"
)

// ErrPastEnd is the error for a read past the end of a blob. It wraps io.ErrUnexpectedEOF, from
// which readers conclude that the blob is truncated.
var ErrPastEnd = fmt.Errorf("past the end: %w", io.ErrUnexpectedEOF)

// HideEOF hides io.EOF and io.ErrUnexpectedEOF in a client's error from errors.Is.
// Clients return them when a connection ends early, and a caller would mistake them for the normal
// end of a listing or file, or for a truncated blob. ErrPastEnd and all other errors are returned
// unchanged.
func HideEOF(err error) error {
	if errors.Is(err, ErrPastEnd) || !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return err
	}
	return interruptedError{err}
}

// interruptedError matches everything that err matches, except io.EOF and io.ErrUnexpectedEOF.
type interruptedError struct{ err error }

func (b interruptedError) Error() string { return "the connection was interrupted: " + b.err.Error() }

func (b interruptedError) Is(target error) bool {
	return target != io.EOF && target != io.ErrUnexpectedEOF && errors.Is(b.err, target)
}

func (b interruptedError) As(target any) bool { return errors.As(b.err, target) }

package recovery

import (
	"errors"
)

// advisedError keeps a failure apart from the advice about it, so that a caller
// who learns the real cause later can leave the advice out.
type advisedError struct {
	err error
	// advice starts with the punctuation that joins it to the failure.
	advice string
}

func (e *advisedError) Error() string { return e.err.Error() + e.advice }
func (e *advisedError) Unwrap() error { return e.err }

// WithAdvice returns err followed by advice for the operator. Attempt.WrapIfFenced removes the
// advice if the attempt turns out to be fenced.
func WithAdvice(err error, advice string) error { return WithSuffix(err, "; "+advice) }

// WithSuffix is WithAdvice for advice that starts with the punctuation that joins it to the failure.
func WithSuffix(err error, advice string) error { return &advisedError{err, advice} }

// WithoutAdvice returns the failure of an advisedError, and any other error as it is.
func WithoutAdvice(err error) error {
	var advised *advisedError
	if errors.As(err, &advised) {
		return advised.err
	}
	return err
}

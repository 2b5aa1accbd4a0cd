package checkpoint

import (
	"errors"
	"fmt"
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
func WithAdvice(err error, advice string) error { return &advisedError{err, "; " + advice} }

// withoutAdvice returns the failure of an advisedError, and any other error as it is.
func withoutAdvice(err error) error {
	var advised *advisedError
	if errors.As(err, &advised) {
		return advised.err
	}
	return err
}

// tooManyFailures is the error of an attempt whose checkpoints have failed more often
// than it tolerates. It recommends tolerating more only where that can help.
func (c *Core) tooManyFailures(p *pending, reason error) error {
	err := fmt.Errorf("%s %d failed: %w", p.kind, p.id, reason)
	counts := fmt.Sprintf(" (failures in a row: %d, tolerated: %d", c.failures, c.opt.TolerableFailures)
	switch {
	case Fatal(reason) || errors.Is(reason, errLedgerGone):
		return err
	case errors.Is(reason, ErrTimeout):
		return &advisedError{err, counts + "). A barrier waits behind the records before it, so look for back-pressure first: " +
			"speed up the busiest operator or raise its parallelism. If writing the state takes this long, raise execution.checkpointing.timeout"}
	}
	return &advisedError{err, counts + "; execution.checkpointing.tolerable-failed-checkpoints raises the limit)"}
}

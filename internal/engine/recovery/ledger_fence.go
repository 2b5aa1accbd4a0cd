package recovery

import (
	"context"
	"errors"
	"fmt"
)

// WrapIfFenced returns an error that wraps ErrFenced if a newer attempt has claimed the job, and
// err otherwise. The failures of a fenced attempt, such as a snapshot that the newer attempt
// deleted, say nothing about the job, and following their advice would do harm, so the advice is
// removed.
func (a *Attempt) WrapIfFenced(ctx context.Context, err error) error {
	return a.ledger.wrapIfFenced(ctx, a.Number, err)
}

func (l *ledger) wrapIfFenced(ctx context.Context, attempt int64, err error) error {
	if err == nil || attempt == 0 || fenced(err) {
		return err
	}
	if newer := l.stillNewest(ctx, attempt); fenced(newer) {
		if errors.Is(err, ErrRefused) {
			return newer // a refusal consists of choices, and the newer attempt makes them
		}
		return fmt.Errorf("%w; before that: %w", newer, WithoutAdvice(err))
	}
	return err
}

// fenceError is ErrFenced together with the Process of the newer claim.
type fenceError struct {
	error
	process string
}

func (e fenceError) Unwrap() error { return e.error }

// FencedBy reports whether err is ErrFenced, caused by a claim with this StartOptions.Process.
func FencedBy(err error, process string) bool {
	var f fenceError
	return errors.As(err, &f) && f.process == process
}

// NewestRecord returns the name, in the checkpoint storage, of the newest ledger record that the
// attempt knows. Another process can read it to confirm that it uses the same storage.
func (a *Attempt) NewestRecord() string {
	a.ledger.mu.Lock()
	defer a.ledger.mu.Unlock()
	return a.ledger.name(a.ledger.countLocked())
}

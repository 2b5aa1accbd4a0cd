package checkpoint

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
		return fmt.Errorf("%w; before that: %w", newer, withoutAdvice(err))
	}
	return err
}

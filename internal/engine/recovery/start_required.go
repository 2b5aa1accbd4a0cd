package recovery

import (
	"context"
	"errors"
	"fmt"
)

// StateRequiredKey is the configuration key of StartOptions.StateRequired.
const StateRequiredKey = "execution.state-recovery.required"

var errNoState = errors.New("there is no snapshot to resume from")

// refusesEmptyState reports whether the attempt must restore a snapshot. A later attempt of a process need not, because
// the first attempt has passed this check, and may have failed before its first checkpoint.
func (o *StartOptions) refusesEmptyState() bool { return o.StateRequired && !o.Fresh && o.After == 0 }

// emptyOrigin returns the origin of an attempt that has found no snapshot.
func (s *starter) emptyOrigin() (origin, error) {
	if !s.refusesEmptyState() {
		return origin{}, nil
	}
	return origin{}, refuseNoState()
}

func refuseNoState() error {
	return fmt.Errorf("%w: %w, and %s is true. Check that the volume is mounted, and that the checkpoint "+
		"directory and the job's name are those of the last run, or restore a snapshot with -s PATH. "+
		"If the job is new, start it once with --fresh, and then remove --fresh",
		ErrRefused, errNoState, StateRequiredKey)
}

// CheckRequiredState returns the refusal of Start for a missing snapshot that StartOptions.StateRequired demands. It
// writes nothing, and leaves all other errors to Start.
func CheckRequiredState(ctx context.Context, o StartOptions) error {
	// A running job may replace its only checkpoint during a scan, so a second scan must confirm the result.
	for range 2 {
		if !o.refusesEmptyState() || o.RestorePath != "" || !lacksState(ctx, o) {
			return nil
		}
	}
	return fmt.Errorf("job %s in %s: %w", o.Job, o.Blobs, refuseNoState())
}

// lacksState reports whether a start would find no snapshot. It is false if the ledger is lost or belongs to another
// directory, because Start names a remedy for that which keeps the state.
func lacksState(ctx context.Context, o StartOptions) bool {
	s, err := scanWithoutClaim(ctx, o)
	if err != nil {
		return false
	}
	_, err = s.choose(ctx)
	return errors.Is(err, errNoState) && s.checkLedger(ctx) == nil && s.checkCopy(ctx) == nil
}

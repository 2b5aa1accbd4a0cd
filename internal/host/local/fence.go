package local

import (
	"context"
	"errors"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/engine/recovery"
)

// slowSnapshot is the time between two looks at the oldest snapshot in progress. A snapshot of a minute costs at most
// five more reads of the ledger, and one of a few seconds costs none.
const slowSnapshot = 10 * time.Second

// watchFence fails if a newer attempt has claimed the job while a snapshot does not end.
//
// Without a lease, an attempt learns of a newer claim when it publishes a snapshot. But the newer attempt can prevent
// that: for example, it deletes the file for which a blocked write-ahead writer waits. The process would then stay
// until the checkpoint timeout.
func (a *attempt) watchFence(ctx context.Context) error {
	var oldest int64
	for backoff.Sleep(ctx, slowSnapshot) {
		pending := a.coordinator.Status().Pending
		if len(pending) == 0 {
			continue
		}
		if pending[0].ID != oldest {
			oldest = pending[0].ID
			continue
		}
		// The snapshot reads the ledger too, and reports any other error.
		err := a.stillNewest(ctx)
		if errors.Is(err, recovery.ErrFenced) {
			return err
		}
	}
	return nil
}

// stillNewest is recovery.Attempt.StillNewest with the deadline fenceCheckLimit.
func (a *attempt) stillNewest(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, fenceCheckLimit)
	defer cancel()
	return a.master.Attempt().StillNewest(ctx)
}

package lsm

import (
	"context"
	"time"

	progress "github.com/weirstream/weir/internal/health"
)

// Each run of a job adds a file or two to level 0. If the runs are shorter than a compaction, no checkpoint ever has
// the result of one, so the checkpoints would grow and the reads slow down without bound. A restore therefore waits for
// the compactions if more than maxRestoredSublevels files overlap. That is twice the number at which they begin,
// so that the restart of a job whose compactions are merely in progress does not wait.
const maxRestoredSublevels = 24

// compactBacklog waits for the compactions of a restored database, if they are far behind.
func (t *Tier) compactBacklog(ctx context.Context) error {
	m := t.db.Metrics()
	if t.role != forStore || m.Levels[0].Sublevels <= maxRestoredSublevels {
		return nil
	}
	t.disk.o.Logger.Info("the restore waits for compactions that earlier runs have not finished",
		"state", t.name, "overlapping_files", m.Levels[0].Sublevels)
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	// Below half of the threshold, Pebble no longer compacts level 0.
	for int(m.Levels[0].Sublevels) >= t.disk.l0Threshold()/2 {
		waited := false
		select {
		case <-t.health.compactions:
		case <-tick.C:
			waited = true
		case <-t.health.ended:
			return t.health.err()
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		before := m.Compact
		m = t.db.Metrics()
		hasAdvanced := m.Compact.Count != before.Count || m.Compact.InProgressBytes != before.InProgressBytes
		if hasAdvanced {
			progress.Progress(ctx)
		} else if waited && m.Compact.NumInProgress == 0 { // Pebble finds nothing more to do.
			break
		}
	}
	return nil
}

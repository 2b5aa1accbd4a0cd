package local

import (
	"context"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/location"
)

// cleanupWait is how long the job waits for the removal of stale files.
const cleanupWait = time.Second

// normalizeLocations applies location.ForJob to the options.
func normalizeLocations(o *Options) (*location.Opener, error) {
	return location.ForJob(o.Schemes, &o.Checkpoint, &o.RestorePath)
}

// probe checks once that the storage at a URL supports the operations that the ledger needs, and
// takes the lease. It then starts to remove the unfinished files of processes that were killed long ago.
func (j *Job) probe(ctx context.Context, blobs storage.Blobs) error {
	if j.probed || j.opts.Storage != nil || !location.IsURL(j.opts.Checkpoint.Dir) {
		return nil
	}
	if err := storage.Probe(ctx, blobs, j.graph.Job); err != nil {
		return fmt.Errorf("checkpoint directory %s, job %q: %w", j.opts.Checkpoint.Dir, j.graph.Job, err)
	}
	if err := j.lease.seize(ctx); err != nil {
		return err
	}
	j.probed = true
	// The search may visit every record of the ledger, so the start waits for it only briefly.
	cleaning, cancel := context.WithCancel(context.WithoutCancel(ctx))
	done := make(chan struct{})
	j.endCleanup = func() {
		cancel()
		<-done
	}
	go func() {
		defer close(done)
		defer cancel()
		storage.RemoveStale(cleaning, blobs, j.graph.Job, j.log)
	}()
	backoff.Sleep(cleaning, cleanupWait)
	return nil
}

// stopCleanup ends the removal of stale files and waits for it.
func (j *Job) stopCleanup() {
	if j.endCleanup != nil {
		j.endCleanup()
	}
}

func (j *Job) closeStorages() {
	if err := j.opener.Close(); err != nil {
		j.log.Warn("could not close the storages", "error", err)
	}
}

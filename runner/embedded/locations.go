package embedded

import (
	"context"
	"fmt"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/location"
)

// staleAge is the age at which unfinished files on a storage without locks are removed. Younger
// files may belong to another process that is still writing them.
const staleAge = 24 * time.Hour

// cleanupWait is how long the job waits for the removal of stale files.
const cleanupWait = time.Second

// normalizeLocations validates the directories and URLs in the options, and converts them to the
// form in which the ledger records them. It opens nothing.
func normalizeLocations(o *Options) (*location.Opener, error) {
	opener := location.NewOpener(o.Schemes...)
	opener.WorldReadable = o.Checkpoint.WorldReadable
	for _, option := range []struct {
		name  string
		value *string
	}{
		{"checkpoint directory", &o.Checkpoint.Dir},
		{"savepoint directory", &o.Checkpoint.SavepointDir},
		{"restore path", &o.RestorePath},
	} {
		if *option.value == "" || *option.value == checkpoint.Memory {
			continue
		}
		normalized, err := opener.Check(*option.value)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", option.name, err)
		}
		*option.value = normalized
	}
	return opener, nil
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
	stale, ok := blobs.(interface {
		RemoveStale(ctx context.Context, prefix string, before time.Time) (int, error)
	})
	if !ok {
		return nil
	}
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
		if n, err := stale.RemoveStale(cleaning, j.graph.Job, time.Now().Add(-staleAge)); err != nil && cleaning.Err() == nil {
			j.log.Warn("could not remove the unfinished files of killed processes", "storage", blobs, "error", err)
		} else if n > 0 {
			j.log.Info("removed the unfinished files of killed processes", "storage", blobs, "count", n)
		}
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

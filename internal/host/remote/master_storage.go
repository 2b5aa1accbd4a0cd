package remote

import (
	"context"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/location"
)

// staleAge is the age at which unfinished files are removed. Younger files may belong to a process of
// an earlier attempt that is still writing them.
const staleAge = 24 * time.Hour

// openCheckpoints opens the checkpoint storage. It takes no lock, because a master that is paused
// would keep that lock from its successor.
func (m *masterAttempt) openCheckpoints() (storage.Blobs, error) {
	dir := m.job.Checkpoint.Dir
	blobs, err := m.opener.Open(m.ctx, dir)
	if err == nil && m.begin.recorded == 0 && location.IsURL(dir) {
		err = storage.Probe(m.ctx, blobs, m.job.Graph.Job)
	}
	if err != nil {
		return nil, fmt.Errorf("checkpoint directory %s: %w", dir, err)
	}
	return blobs, nil
}

// removeStale removes the unfinished files of processes that were killed long ago.
func (m *masterAttempt) removeStale(blobs storage.Blobs) {
	stale, ok := blobs.(interface {
		RemoveStale(ctx context.Context, prefix string, before time.Time) (int, error)
	})
	if !ok {
		return
	}
	if n, err := stale.RemoveStale(m.ctx, m.job.Graph.Job, time.Now().Add(-staleAge)); err != nil && m.ctx.Err() == nil {
		m.log.Warn("could not remove the unfinished files of killed processes", "storage", blobs, "error", err)
	} else if n > 0 {
		m.log.Info("removed the unfinished files of killed processes", "storage", blobs, "count", n)
	}
}

// storedAt is the key of masterAttempt.paths.
type storedAt struct{ storage, dir string }

func (m *masterAttempt) openPath(path string) (storage.Blobs, string, error) {
	blobs, dir, err := recovery.OpenPath(m.ctx, m.opener)(path)
	if err == nil {
		m.paths.Store(storedAt{blobs.String(), dir}, path)
	}
	return blobs, dir, err
}

func (m *masterAttempt) closeStorages() {
	if err := m.opener.Close(); err != nil {
		m.log.Warn("could not close the storages", "error", err)
	}
}

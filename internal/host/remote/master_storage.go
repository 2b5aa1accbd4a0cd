package remote

import (
	"fmt"

	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/location"
)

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

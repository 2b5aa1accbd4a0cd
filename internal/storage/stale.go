package storage

import (
	"context"
	"log/slog"
	"time"
)

// staleAge is the age at which unfinished files are removed. Without a lock, a younger file may belong to a process of
// an earlier attempt that is still writing it.
const staleAge = 24 * time.Hour

// staleRemover is a storage in which a killed process can leave unfinished files.
type staleRemover interface {
	RemoveStale(ctx context.Context, prefix string, before time.Time) (int, error)
}

// RemoveStale removes the unfinished files of a job's processes that were killed long ago. It only logs a failure,
// because such files merely take up space.
func RemoveStale(ctx context.Context, blobs Blobs, job string, log *slog.Logger) {
	remover, ok := blobs.(staleRemover)
	if !ok {
		return
	}
	n, err := remover.RemoveStale(ctx, job, time.Now().Add(-staleAge))
	if err != nil && ctx.Err() == nil {
		log.Warn("could not remove the unfinished files of killed processes", "storage", blobs, "error", err)
	} else if n > 0 {
		log.Info("removed the unfinished files of killed processes", "storage", blobs, "count", n)
	}
}

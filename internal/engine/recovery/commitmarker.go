package recovery

import (
	"context"
	"errors"
	"fmt"
	"path"
	"time"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// isMarkerOf reports whether data is the commit marker of the snapshot s.
func isMarkerOf(data []byte, s Ref) bool {
	return snapshot.IsMarkerOf(data, s.Lineage, s.Attempt, s.ID)
}

// PutMarker writes the commit marker of s into dir. It succeeds if that marker already exists.
func PutMarker(ctx context.Context, blobs storage.Blobs, dir string, s Ref, now int64) error {
	m := snapshot.Marker{Lineage: s.Lineage, Attempt: s.Attempt, ID: s.ID, Time: now}
	err := blobs.PutIfAbsent(ctx, path.Join(dir, snapshot.MarkerName), m.Encode())
	if !errors.Is(err, storage.ErrExists) {
		return err
	}
	ours, err := hasMarker(ctx, blobs, dir, s)
	if err == nil && !ours {
		err = fmt.Errorf("commit marker %s in %s belongs to another snapshot", path.Join(dir, snapshot.MarkerName), blobs)
	}
	return err
}

// markRestored writes the commit marker of the restored snapshot once all its committables are
// committed. Without the marker, an attempt that gets no further, for example because its source is
// gone, would make --fresh refuse to discard the snapshot. Correctness does not depend on the
// marker, so a failure is only logged.
func (a *Attempt) markRestored(ctx context.Context) {
	v := a.view()
	// The marker would state that the abandoned output is committed too.
	if len(a.open) == 0 || v.hasAcceptedLoss(a.from.found) {
		return
	}
	if !v.wrote(a.from.ref) && !v.isOfLostLedger(a.from.found) {
		return
	}
	if err := PutMarker(ctx, a.RestoredBlobs, a.RestoredDir, a.from.ref, a.now()); err != nil {
		a.log.Warn("cannot write the commit marker of the restored snapshot", "snapshot", a.from.ref.String(), "error", err)
	}
}

// MarkCommitted writes the commit marker of s, a snapshot in the job's storage blobs. The caller
// must have verified that all its committables are committed.
func MarkCommitted(ctx context.Context, blobs storage.Blobs, s Ref, now time.Time) error {
	return PutMarker(ctx, blobs, s.Path, s, now.UnixMilli())
}

// hasMarker reports whether dir contains the commit marker of s.
func hasMarker(ctx context.Context, blobs storage.Blobs, dir string, s Ref) (bool, error) {
	data, err := blobs.Get(ctx, path.Join(dir, snapshot.MarkerName))
	if errors.Is(err, storage.ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return isMarkerOf(data, s), nil
}

// IsCommitted reports whether the snapshot m in dir has its commit marker, which means that all its
// committables are committed.
func IsCommitted(ctx context.Context, blobs storage.Blobs, dir string, m *snapshot.Metadata) (bool, error) {
	return hasMarker(ctx, blobs, dir, RefOf(m, dir))
}

package recovery

import (
	"context"
	"path"
	"slices"

	"github.com/weirstream/weir/internal/state/snapshot"
)

// A checkpoint is late if its attempt wrote _metadata after the next attempt had listed the job's directory, as a
// paused leader does. The next attempt took the files for abandoned, and may have deleted them. Such a checkpoint
// was never completed, and no start without -s restores it.
//
// A checkpoint that a start has skipped for a missing file looks the same, but was completed, and the user may
// repair it. Only Record.FirstUnlisted distinguishes the two.

// firstUnlisted returns the Record.FirstUnlisted of the attempt that has made the view.
func (v *view) firstUnlisted() int64 {
	if len(v.found) == 0 {
		return 1
	}
	return v.found[len(v.found)-1].ref.ID + 1
}

// isLate reports whether s is a late checkpoint that no attempt has restored. h must omit no attempt.
func (h *history) isLate(s Ref) bool {
	var next Record
	for _, r := range h.restored {
		if r.Snapshot != nil && r.Snapshot.Same(s) {
			return false
		}
		if r.Attempt > s.Attempt && (next.Attempt == 0 || r.Attempt < next.Attempt) {
			next = r
		}
	}
	return h.wrote(s) && next.FirstUnlisted > 0 && s.ID >= next.FirstUnlisted
}

// lacksFile reports whether a data file of f is absent from the listing.
func (l Listing) lacksFile(f *found) bool {
	return slices.ContainsFunc(f.meta.Files, func(file snapshot.File) bool {
		if snapshot.IsShared(file.Name) {
			return !slices.Contains(l.shared, path.Join(f.ref.Path, file.Stored()))
		}
		return !has(l.Checkpoints[f.ref.ID], file.Stored())
	})
}

// BrokenLateCheckpoints returns the late checkpoints that recovery has found, and that lack a data file in l, a
// later listing of the job's directory.
func (a *Attempt) BrokenLateCheckpoints(ctx context.Context, l Listing) ([]Ref, error) {
	v := a.starter.view // Attempt.view would wait for the lock of the ledger, which a slow checkpoint holds.
	var broken []Ref
	for i := range v.found {
		f := &v.found[i]
		isCheckpoint := f.meta != nil && f.meta.Kind != snapshot.Savepoint
		if !isCheckpoint || !v.wrote(f.ref) || v.isLive(f.ref) {
			continue
		}
		if has(l.Checkpoints[f.ref.ID], snapshot.MetadataName) && l.lacksFile(f) {
			broken = append(broken, f.ref)
		}
	}
	if len(broken) == 0 {
		return nil, nil
	}
	// The summary may omit the attempt that took over. A separate reader delays no checkpoint.
	whole := newLedger(a.starter.Blobs, a.starter.Job)
	if err := whole.loadAll(ctx); err != nil {
		return nil, err
	}
	h := whole.history()
	return slices.DeleteFunc(broken, func(r Ref) bool { return !h.isLate(r) }), nil
}

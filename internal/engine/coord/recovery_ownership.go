package coord

import (
	"context"
	"slices"

	"github.com/weirstream/weir/internal/state/snapshot"
)

// ownedCheckpoints returns the ids of the checkpoints that the engine may delete, and the locations
// of the external snapshots among them, which a user handed over with --claim-mode claim. Call it
// after appending the restored record.
func (s *recovery) ownedCheckpoints(ctx context.Context) (ids []int64, elsewhere map[int64]target) {
	h := s.ledger.history()
	here := func(ref Ref) bool {
		return slices.ContainsFunc(s.view.found, func(f found) bool { return f.meta != nil && f.ref.same(ref) })
	}
	for _, f := range s.view.found {
		if f.meta != nil && f.meta.Kind != snapshot.Savepoint && h.engineOwns(f.ref) {
			ids = append(ids, f.ref.ID)
		}
	}
	elsewhere = map[int64]target{}
	for _, r := range h.restored {
		ref := r.Snapshot
		if !r.Claim || ref == nil || !ref.External || here(*ref) || !h.engineOwns(*ref) || slices.Contains(ids, ref.ID) {
			continue
		}
		if t, ok := s.claimedAt(ctx, *ref); ok {
			ids, elsewhere[ref.ID] = append(ids, ref.ID), t
		}
	}
	slices.Sort(ids)
	return ids, elsewhere
}

// claimedAt locates a claimed external snapshot. It returns false if the snapshot was already
// deleted or cannot be read.
func (s *recovery) claimedAt(ctx context.Context, ref Ref) (target, bool) {
	if s.OpenPath == nil {
		return target{}, false
	}
	blobs, dir, err := s.OpenPath(ref.Path)
	if err != nil {
		return target{}, false
	}
	dir = snapshot.Dir(dir)
	m, err := snapshot.Load(ctx, blobs, dir)
	if err != nil || !refOf(m, "").same(ref) {
		if err != nil && !missing(err) {
			s.Logger.Warn("cannot read a snapshot that this job owns through --claim-mode claim; it will not be deleted", "snapshot", ref.String(), "error", err)
		}
		return target{}, false
	}
	return target{blobs: blobs, dir: dir, path: ref.Path, external: true}, true
}

// countSharedRefs counts the references to shared files from all snapshots in the job's directory.
// That includes snapshots that the job cannot resume from, such as superseded snapshots and manual
// copies.
func (s *recovery) countSharedRefs(ctx context.Context) *sharedRefs {
	all := newSharedRefs(s.claim.Attempt, s.without)
	if len(s.listed.shared) == 0 {
		return all
	}
	for _, f := range s.view.found {
		if f.meta == nil {
			all.keepEarlier = true
			continue
		}
		all.hold(f.ref.Path, f.meta.SharedFiles(f.ref.Path))
	}
	_ = loadEach(ctx, s.Blobs, s.listed.others, func(dir string, m *snapshot.Metadata, err error) error {
		switch {
		case err == nil:
			all.hold(dir, m.SharedFiles(dir))
		case !missing(err):
			all.keepEarlier = true
		}
		return nil
	})
	if all.keepEarlier {
		s.Logger.Warn("not all snapshots in the job's directory can be read: shared files of earlier attempts are kept", "job", s.Job)
	}
	return all
}

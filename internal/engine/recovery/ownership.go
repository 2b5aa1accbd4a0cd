package recovery

import (
	"context"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/base/killpoint"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// Location is the place of a snapshot outside the job's storage.
type Location struct {
	Blobs storage.Blobs
	// Dir is the snapshot's directory in Blobs, and Path is the path that the user gave.
	Dir, Path string
}

// ownedCheckpoints returns the ids of the checkpoints that the engine may delete, and the locations
// of the external snapshots among them, which a user handed over with --claim-mode claim. Call it
// after appending the restored record.
func (s *starter) ownedCheckpoints(ctx context.Context) (ids []int64, elsewhere map[int64]Location) {
	h := s.ledger.history()
	here := func(ref Ref) bool {
		return slices.ContainsFunc(s.view.found, func(f found) bool { return f.meta != nil && f.ref.Same(ref) })
	}
	for _, f := range s.view.found {
		if f.meta != nil && f.meta.Kind != snapshot.Savepoint && h.engineOwns(f.ref) {
			ids = append(ids, f.ref.ID)
		}
	}
	elsewhere = map[int64]Location{}
	for _, r := range h.restored {
		ref := r.Snapshot
		isClaimedExternal := r.Claim && ref != nil && ref.External
		if !isClaimedExternal || here(*ref) {
			continue
		}
		if !h.engineOwns(*ref) || slices.Contains(ids, ref.ID) {
			continue
		}
		if t, ok := s.claimedAt(ctx, *ref); ok {
			ids = append(ids, ref.ID)
			elsewhere[ref.ID] = t
		}
	}
	slices.Sort(ids)
	return ids, elsewhere
}

// triggerTimes returns the times of the snapshots in the job's directory that have one of the ids.
func (s *starter) triggerTimes(ids []int64) map[int64]int64 {
	times := map[int64]int64{}
	for _, f := range s.view.found {
		if f.meta != nil && slices.Contains(ids, f.ref.ID) {
			times[f.ref.ID] = f.meta.Triggered
		}
	}
	return times
}

// claimedAt locates a claimed external snapshot. It returns false if the snapshot was already
// deleted or cannot be read.
func (s *starter) claimedAt(ctx context.Context, ref Ref) (Location, bool) {
	if s.OpenPath == nil {
		return Location{}, false
	}
	blobs, dir, err := s.OpenPath(ref.Path)
	if err != nil {
		return Location{}, false
	}
	dir = snapshot.Dir(dir)
	m, err := snapshot.Load(ctx, blobs, dir)
	if err != nil || !RefOf(m, "").Same(ref) {
		if err != nil && !missing(err) {
			s.Logger.Warn("cannot read a snapshot that this job owns through --claim-mode claim; it will not be deleted", "snapshot", ref.String(), "error", err)
		}
		return Location{}, false
	}
	return Location{Blobs: blobs, Dir: dir, Path: ref.Path}, true
}

// countSharedRefs counts the references to shared files from all snapshots in the job's directory.
// That includes snapshots that the job cannot resume from, such as superseded snapshots and manual
// copies.
func (s *starter) countSharedRefs(ctx context.Context) *SharedRefs {
	all := NewSharedRefs(s.claim.Attempt, s.Without)
	if len(s.listed.shared) == 0 {
		return all
	}
	for _, f := range s.view.found {
		if f.meta == nil {
			all.keepEarlier = true
			continue
		}
		all.Hold(f.ref.Path, f.meta.SharedFiles(f.ref.Path))
	}
	_ = loadEach(ctx, s.Blobs, s.listed.others, func(dir string, m *snapshot.Metadata, err error) error {
		switch {
		case err == nil:
			all.Hold(dir, m.SharedFiles(dir))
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

// AbandonedFiles returns the shared files in l, a listing of the job's directory, that an attempt below
// before wrote and that no snapshot refers to. The error wraps ErrFenced if a newer attempt may need them.
func (a *Attempt) AbandonedFiles(ctx context.Context, blobs storage.Blobs, job string, l Listing, before int64) ([]string, error) {
	if len(l.shared) == 0 || a.SharedRefs.keepEarlier {
		return nil, nil
	}
	// Use a separate ledger reader, because a slow checkpoint may hold the lock of the attempt's
	// reader.
	ledger := newLedger(blobs, job)
	ledger.tuning = a.ledger.tuning
	if err := ledger.load(ctx); err != nil {
		return nil, err
	}
	h, left := ledger.history(), map[string]bool{}
	if h.id() != a.LedgerID {
		return nil, ErrLedgerGone // The attempt numbers of another ledger say nothing about which files are in use.
	}
	for _, name := range l.shared {
		lineage, attempt, ok := snapshot.SharedWriter(name)
		// Files written by the attempts of another ledger may still be in use.
		isOfEarlierAttempt := ok && attempt < before && h.lineageOf(attempt) == lineage
		if isOfEarlierAttempt && !a.SharedRefs.knows(name) {
			left[name] = true
		}
	}
	if len(left) == 0 {
		return nil, nil
	}
	dirs := l.others
	for id, files := range l.Checkpoints {
		if has(files, snapshot.MetadataName) {
			dirs = append(dirs, snapshot.CheckpointDir(job, id))
		}
	}
	err := loadEach(ctx, blobs, dirs, func(dir string, m *snapshot.Metadata, err error) error {
		if missing(err) {
			return nil // deleted after the listing
		}
		if err != nil {
			return fmt.Errorf("cannot determine which shared files a snapshot refers to: %w", err)
		}
		for _, name := range m.SharedFiles(dir) {
			delete(left, name)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	killpoint.Reach("shared.sweep")
	if err := ledger.stillNewest(ctx, a.Number); err != nil {
		return nil, err
	}
	return sortedKeys(left), nil
}

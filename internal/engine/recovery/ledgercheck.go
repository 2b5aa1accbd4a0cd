package recovery

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/state/snapshot"
)

// checkLedger refuses to start if the snapshots show that the ledger is lost or out of date:
// snapshots exist but no attempt has a restored record, or the ledger does not know a snapshot's
// attempt because an older copy was put back. The restore point is lost with the records, and
// attempt numbers would be used twice. It runs before the claim, which would begin a new ledger.
func (s *starter) checkLedger(ctx context.Context) error {
	h := s.ledger.history()
	lost := len(h.restored) == 0
	switch {
	case h.claimed < s.After: // newClaim refuses
		return nil
	case lost && s.req != (RestoreRequest{}):
		return nil
	case s.appliesFresh(h):
		return nil // --fresh starts a new lineage
	}
	listed, err := ListJob(ctx, s.Blobs, s.Job)
	if err != nil {
		return err
	}
	unknown, err := s.unknownTo(ctx, h, listed)
	if err != nil || len(unknown) == 0 {
		return err
	}
	// The summary may omit the attempts that wrote them.
	if err := s.ledger.expand(ctx); err != nil {
		return s.refuseLedger(err)
	}
	// Those attempts may also have begun after the ledger was read.
	if err := s.ledger.load(ctx); err != nil {
		return err
	}
	h = s.ledger.history()
	if lost {
		if len(h.restored) > 0 {
			return nil
		}
		return withScratchLoss(refuseOfferingScratch(
			"the ledger %s in %s is missing or records no attempt, but snapshots exist: %s. %s. "+
				"Restore the ledger (no loss, no duplicates); or %s; %s",
			s.ledger.dir, s.Blobs, joinRefs(refsOf(unknown)), expiryHint, restoreWithoutLedger, freshWithoutLedger),
			len(listed.receipts) > 0)
	}
	for _, u := range unknown {
		r := u.ref
		if h.lacksAttemptOf(u.meta) {
			return refuseOfferingScratch("the ledger %s in %s has no record of attempt %d, which wrote %s: its last records are missing, for example because an older copy replaced it. "+
				"Restore the current ledger (no loss, no duplicates); or %s; %s",
				s.ledger.dir, s.Blobs, r.Attempt, r, s.ledger.replaceChoice(), freshWithoutLedger)
		}
	}
	return nil
}

func refsOf(fs []found) (refs []Ref) {
	for _, f := range fs {
		refs = append(refs, f.ref)
	}
	return refs
}

// unknownTo lists the snapshots in the job's directory whose attempts h should know but does not.
// If h has no restored record, it lists all snapshots without reading them.
func (s *starter) unknownTo(ctx context.Context, h *history, listed Listing) ([]found, error) {
	dirs := listed.Checkpoints
	var unknown []found
	var toLoad []string
	for _, id := range sortedKeys(dirs) {
		if !has(dirs[id], snapshot.MetadataName) {
			continue
		}
		dir := snapshot.CheckpointDir(s.Job, id)
		if len(h.restored) == 0 {
			unknown = append(unknown, found{ref: Ref{ID: id, Path: dir}})
			continue
		}
		toLoad = append(toLoad, dir)
	}
	if n := len(listed.receipts); n > 0 && len(h.restored) == 0 && len(unknown) == 0 {
		unknown = append(unknown, found{ref: listed.receipts[n-1]})
	}
	err := loadEach(ctx, s.Blobs, toLoad, func(dir string, m *snapshot.Metadata, err error) error {
		switch {
		case err == nil && h.lacksAttemptOf(m):
			unknown = append(unknown, found{ref: RefOf(m, dir), meta: m})
		case err != nil && !unreadable(err):
			return err
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return unknown, nil
}

// lacksAttemptOf reports whether the snapshot belongs to this ledger or to its newest lineage,
// although the ledger lacks the restored record that the snapshot's attempt wrote before any
// snapshot. Snapshots from before a --fresh do not count, because the user chose to start from
// scratch despite them.
func (h *history) lacksAttemptOf(m *snapshot.Metadata) bool {
	_, hasRestored := h.restored[m.Attempt]
	isRecorded := hasRestored && h.wrote(RefOf(m, ""))
	if m.Lineage == "" || isRecorded {
		return false
	}
	isOfLedgerSinceFresh := m.Ledger == h.id() && m.ID >= h.freshID
	return m.Lineage == h.lineage() || isOfLedgerSinceFresh
}

// refuseLedger turns the error of a corrupt or newer ledger into a refusal. It returns other errors, which
// may be transient, unchanged.
func (s *starter) refuseLedger(err error) error {
	if !Fatal(err) {
		return err
	}
	if errors.Is(err, snapshot.ErrNewer) {
		return fmt.Errorf("%w: %w", ErrRefused, err)
	}
	return scratchRefusal{fmt.Errorf("%w: %w. Restore the ledger from a backup (no loss, no duplicates); or %s; "+
		"or use a new checkpoint directory, which starts from scratch: all input is read again, all output is published "+
		"again, and the uncommitted output in this directory's snapshots is never published",
		ErrRefused, err, s.ledger.replaceChoice())}
}

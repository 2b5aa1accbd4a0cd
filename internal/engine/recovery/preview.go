package recovery

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/weirstream/weir/internal/state/snapshot"
)

// Outlook is what a start would find, as seen without a claim.
type Outlook struct {
	// Snapshot is the metadata of the snapshot that Start would choose, or nil.
	Snapshot *snapshot.Metadata
	// Fresh is true if Start would apply --fresh.
	Fresh bool
	// Refusal is why Start would fail even after a running attempt has stopped cleanly, or nil.
	Refusal error
	// Provisional is true if a later checkpoint of the same attempt can cause or end a refusal.
	Provisional bool
	// Attempt is the newest attempt in the ledger, or 0. Checkpointed is true if a checkpoint of it was read.
	Attempt      int64
	Checkpointed bool
	// NewestID is the highest id of the checkpoints that were found, or 0.
	NewestID int64

	ledger *ledger
}

// Preview predicts the choice of Start. It writes nothing and reads no keyed state. It returns an error if the
// options are invalid, the storage fails or the ledger cannot be read.
//
// A missing or corrupt checkpoint is no refusal. An attempt that still runs deletes checkpoints meanwhile, and its
// stop writes a new one, so only the choice after the claim can report that. The same holds for uncommitted output.
func Preview(ctx context.Context, o StartOptions) (*Outlook, error) {
	s, err := scanWithoutClaim(ctx, o)
	if err != nil {
		return nil, err
	}
	outlook := &Outlook{Attempt: s.view.claimed, Fresh: s.appliesFresh(s.view.history), ledger: s.ledger}
	for _, f := range s.view.found {
		outlook.NewestID = max(outlook.NewestID, f.ref.ID)
	}
	outlook.Checkpointed = slices.ContainsFunc(s.view.found, func(f found) bool {
		return f.meta != nil && f.ref.Attempt == outlook.Attempt && s.view.wrote(f.ref)
	})
	return outlook, s.predict(ctx, outlook)
}

// scanWithoutClaim returns a starter that is ready to choose, and that verifies no data files.
func scanWithoutClaim(ctx context.Context, o StartOptions) (*starter, error) {
	o.Logger = slog.New(slog.DiscardHandler)
	o.ReadThrough = nil
	s, err := newStarter(o)
	if err != nil {
		return nil, err
	}
	s.verify = unverified
	if err := s.ledger.load(ctx); err != nil {
		return nil, err
	}
	if err := s.scan(ctx); err != nil {
		return nil, err
	}
	return s, nil
}

// predict sets Snapshot, Refusal and Provisional.
func (s *starter) predict(ctx context.Context, o *Outlook) error {
	from, err := s.choose(ctx)
	switch {
	case err == nil && from.found != nil:
		o.Snapshot = from.meta
		o.Provisional = from.explicit // A later checkpoint can delete that snapshot, or make its restore a rollback.
		return nil
	case errors.Is(err, errRepeated):
		o.Refusal = err
		return nil
	case err == nil, errors.Is(err, ErrFinished), o.Fresh:
		return nil
	case !errors.Is(err, ErrRefused):
		return err
	}
	if s.req.Path != "" && s.canResume(ctx) { // The refusal then concerns -s.
		o.Refusal = err
		o.Provisional = true // The snapshot may yet be written, or a later checkpoint may prove its commits.
		return nil
	}
	// The metadata shows what the job stores, even if the checkpoint's files are gone.
	for _, c := range s.view.candidates() {
		switch {
		case c.found == nil:
		case c.found.meta != nil:
			o.Snapshot = c.found.meta
			return nil
		case errors.Is(c.found.err, snapshot.ErrNewer):
			o.Refusal = s.refuseNewer(c.ref, c.found.err)
			return nil
		}
	}
	return nil
}

func (s *starter) canResume(ctx context.Context) bool {
	_, err := s.resume(ctx)
	return err == nil
}

// Outdated reports whether the ledger has a record that Preview has not read, such as the claim of another attempt.
// It takes one read.
func (o *Outlook) Outdated(ctx context.Context) (bool, error) {
	o.ledger.mu.Lock()
	defer o.ledger.mu.Unlock()
	_, found, err := o.ledger.get(ctx, o.ledger.countLocked()+1)
	return found, err
}

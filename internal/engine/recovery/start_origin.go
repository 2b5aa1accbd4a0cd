package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/state/download"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// origin is the snapshot that an attempt restores, with its location.
type origin struct {
	*found // nil for empty state
	blobs  storage.Blobs
	dir    string
	// copy describes the local copy through which blobs reads.
	copy download.Copy
	// explicit is true if -s or --fresh made the choice.
	explicit bool
}

func describeOrigin(from origin) string {
	if from.found == nil {
		return "nothing"
	}
	return from.ref.String()
}

// choose selects the snapshot to restore and loads it. A request applies only once. For example, a supervisor repeats
// "run --fresh" after a crash, and the job must then resume instead of publishing all its output again.
func (s *starter) choose(ctx context.Context) (origin, error) {
	if err := s.checkOverridden(ctx); err != nil {
		return origin{}, err
	}
	switch {
	case s.req.Path != "":
		return s.chooseRequested(ctx)
	case !s.req.Fresh:
		return s.resume(ctx)
	case s.appliesFresh(s.view.history):
		return s.startFresh(ctx)
	}
	return s.repeat(ctx, s.view.appliedBy(s.req, nil), nil)
}

// resume loads the newest of view.candidates. It falls back to an older candidate only if the job has
// no exactly-once sinks, and loses no acknowledged records. Such sinks may have committed the output of the newer
// candidate, which the older one would produce again.
func (s *starter) resume(ctx context.Context) (origin, error) {
	if err := s.view.ended(); err != nil {
		return origin{}, err
	}
	var tried []unusable
	for _, c := range s.view.candidates() {
		from, err := s.loadVerified(ctx, c)
		isGone := missing(err) || errors.Is(err, errReplaced)
		switch {
		case err == nil && len(tried) > 0 && s.view.acknowledgedLoss(from.found) != "":
			return origin{}, s.refuseUnusable(ctx, tried[0].ref, tried[0].err)
		case err == nil && from.ref.ID < s.view.receipt().ID:
			// A newer snapshot has existed, and the source cannot read its records again.
			return origin{}, s.refuseReceipt(ctx, s.view.receipt())
		case err == nil:
			for _, skipped := range tried {
				s.Logger.Warn("the newest snapshot cannot be used; falling back to the previous one", "snapshot", skipped.ref.String(), "error", skipped.err)
			}
			return from, nil
		case c.named && len(tried) == 0 && isGone:
			// The ledger proves that the job has got this far, so an older snapshot or empty state would be a silent
			// rollback.
			return origin{}, s.refuseGone(c.ref, err)
		case errors.Is(err, snapshot.ErrNewer):
			// The snapshot is not corrupt. A fallback would supersede it, although a newer Weir can restore it.
			return origin{}, s.refuseNewer(c.ref, err)
		case !corrupt(err) && !errors.Is(err, errReplaced):
			// A failure of the storage says nothing about the snapshot, and the next attempt may be able to read it.
			return origin{}, err
		case s.ExactlyOnceSinks:
			return origin{}, s.refuseUnusable(ctx, c.ref, err)
		}
		tried = append(tried, unusable{c.ref, err})
	}
	if len(tried) > 0 {
		return origin{}, s.refuseAll(ctx, tried)
	}
	if r := s.view.receipt(); r.ID > 0 {
		return origin{}, s.refuseReceipt(ctx, r)
	}
	return s.emptyOrigin()
}

// startFresh applies --fresh, unless that could discard uncommitted output.
func (s *starter) startFresh(ctx context.Context) (origin, error) {
	if all := s.view.candidates(); len(all) > 0 {
		c := all[0]
		newest, err := s.load(ctx, c)
		switch {
		case missing(err), errors.Is(err, errReplaced):
			s.Logger.Warn("the snapshot that the job would resume from is missing", "snapshot", c.ref.String(), "error", err)
		case unreadable(err) && s.ExactlyOnceSinks:
			return origin{}, refuseOfferingScratch("--fresh would drop %s, which cannot be read (%v): "+
				"it may hold uncommitted output, which would never be published. "+
				"Choices: repair it, restore its files from a backup, or run the version of Weir that wrote it, and then start once without --fresh; %s", c.ref, err, s.deleteDirChoice())
		case unreadable(err):
		case err != nil:
			return origin{}, err
		default:
			if open := s.view.unproven(newest.found); len(open) > 0 {
				return origin{}, refuse("--fresh would drop %s, which holds %s not known to be committed: their output would never be published. "+
					"Start the job once without --fresh and suspend it, which commits them (no loss, no duplicates; if that run finds them lost, it needs --accept-loss %d). If the job cannot be started, %s",
					newest.ref, s.describe(open), newest.ref.ID, s.manualCommitHint())
			}
		}
	}
	if s.view.acknowledges() {
		s.Logger.Warn("--fresh discards the effect of all records that a source has acknowledged, and it cannot read them again")
	}
	return origin{explicit: true}, nil
}

// chooseRequested handles -s.
func (s *starter) chooseRequested(ctx context.Context) (origin, error) {
	// A snapshot that the job has restored may be deleted, so an error matters only for a new request.
	digest, unread := s.digestOf(ctx, s.req.Path)
	s.req.Digest = digest
	applied := s.view.appliedBy(s.req, nil)
	if applied == 0 || s.view.restored[applied].Request.otherContent(s.req) {
		return s.restoreRequested(ctx)
	}
	if unread != nil && !errors.Is(unread, storage.ErrNotFound) {
		s.Logger.Warn("the path of -s cannot be read, so it is assumed to hold the snapshot that the job has already restored", "error", unread)
	}
	return s.repeat(ctx, applied, nil)
}

// restoreRequested loads the snapshot that -s names.
func (s *starter) restoreRequested(ctx context.Context) (origin, error) {
	from, err := s.loadExternal(ctx, s.req.Path, nil)
	if err == nil {
		applied := s.view.appliedBy(s.req, &from.ref)
		replaced := applied != 0 && s.view.restored[applied].Request.otherContent(s.req)
		if applied != 0 && !replaced {
			return s.repeat(ctx, applied, &from.ref)
		}
		// Judging an old snapshot, or explaining a superseded one, takes the whole ledger.
		isSuperseded := s.view.wrote(from.ref) && !s.view.isLive(from.ref)
		if s.view.omits(from.ref) || isSuperseded {
			if err := s.expandLedger(ctx); err != nil {
				return origin{}, err
			}
		}
		if replaced && len(s.view.rolledBackBy(from.found)) > 0 {
			return origin{}, s.refuseRepeat(applied, &from.ref, "the path now holds another snapshot")
		}
		from, err = s.preferLocalCopy(ctx, from)
	}
	switch {
	case errors.Is(err, snapshot.ErrNewer):
		return origin{}, refuse("-s %s: %v", s.req.Path, err)
	case unreadable(err):
		return origin{}, s.withAlternatives(ctx, refuse("-s %s: %v", s.req.Path, err), from.found, err)
	case err != nil:
		return origin{}, fmt.Errorf("-s %s: %w", s.req.Path, err)
	}
	warning, err := s.view.checkExplicit(from.found, s.req.Rewind)
	if !jobcontext.From(ctx).DryRun {
		err = cmp.Or(s.checkAcknowledged(from.found), err) // The former names all flags that the restore needs.
	}
	if err != nil {
		return origin{}, s.withAlternatives(ctx, err, from.found, nil)
	}
	if warning != "" {
		s.Logger.Warn("rewinding: " + warning)
	}
	from.explicit = true
	return from, nil
}

// preferLocalCopy verifies the snapshot that -s names. If the job's directory holds an intact copy
// of the same snapshot, it returns that copy instead. A savepoint that was made from a checkpoint has
// that checkpoint's identity, but may be edited, so it is no copy.
func (s *starter) preferLocalCopy(ctx context.Context, from origin) (origin, error) {
	for i := range s.view.found {
		f := &s.view.found[i]
		if f.meta == nil || !f.ref.Same(from.ref) || f.meta.Kind != from.meta.Kind {
			continue
		}
		own, err := s.loadVerified(ctx, candidate{ref: f.ref, found: f})
		if !corrupt(err) {
			return own, err
		}
		s.Logger.Warn("the job's directory holds a corrupt copy of the snapshot that -s names; using the path given to -s", "directory", f.ref.Path, "error", err)
	}
	return from, s.verify(ctx, from)
}

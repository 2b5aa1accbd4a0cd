package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/base/killpoint"
)

// Start runs recovery for a new attempt: it claims the job in the ledger, chooses and loads the
// snapshot to restore, and records the choice.
//
// The error wraps ErrFinished if the job has nothing left to do, ErrRefused if the user must make a
// decision, and ErrFenced if a newer attempt has claimed the job. For any error, Fatal reports
// whether a retry is pointless.
//
// The caller must call Attempt.ResolveSinks before any task starts.
func Start(ctx context.Context, o StartOptions) (*Attempt, error) {
	s, err := newStarter(o)
	if err != nil {
		return nil, err
	}
	return s.run(ctx)
}

func newStarter(o StartOptions) (*starter, error) {
	req := NewRequest(o.RestorePath, o.Rewind, o.Fresh, o.Nth)
	switch {
	case req.Rewind && req.Path == "":
		return nil, refuse("--rewind needs a snapshot to roll back to: add -s PATH")
	case req.Fresh && req.Path != "":
		return nil, refuse("--fresh starts from scratch and -s restores a snapshot: use only one of them")
	}
	o.ensureDefaults()
	s := &starter{StartOptions: o, req: req, ledger: newLedger(o.Blobs, o.Job)}
	s.verify = s.verifyForRestore
	s.ledger.without = o.Without
	s.ledger.now = o.Now
	if o.SummaryEvery > 0 {
		s.ledger.tuning.summaryEvery = o.SummaryEvery
	}
	return s, nil
}

// starter is the state of one call of Start. Inspect uses it too, without writing.
type starter struct {
	StartOptions
	req    RestoreRequest
	ledger *ledger
	claim  Record
	view   *view
	// repeats is the attempt that has applied req, if this attempt resumes instead of applying it. Otherwise it is 0.
	repeats int64
	// ledgerRefused is set by Inspect if the ledger causes a refusal that -s cannot override.
	ledgerRefused bool
	// formerNames are the other job names under which the directory was written.
	formerNames []string
	// verify compares the checksums of data files.
	verify func(context.Context, origin) error
	// listed is the result of scan, and dirs is listed.Checkpoints.
	listed Listing
	dirs   map[int64]map[string]int64
}

func (s *starter) run(ctx context.Context) (a *Attempt, err error) {
	if err = s.begin(ctx); err == nil {
		a, err = s.end(ctx)
	}
	err = s.withRepeatHint(s.ledger.wrapIfFenced(ctx, s.claim.Attempt, err))
	s.recordRefusal(ctx, err)
	return a, err
}

// begin checks the ledger, claims the job and scans its directory.
//
// The claim must precede the scan. An earlier attempt may still be running, and it reads the ledger after it has stored
// a checkpoint and before it commits. Either it sees the claim and commits nothing, or the scan sees its checkpoint.
func (s *starter) begin(ctx context.Context) (err error) {
	killpoint.Reach("start.begin")
	if err := s.ledger.load(ctx); err != nil {
		return s.refuseLedger(err)
	}
	if why := s.ledger.ignoredSummary; why != nil {
		s.Logger.Warn("the ledger's summary cannot be used, so this start reads all records; a new summary replaces it", "job", s.Job, "cause", why)
	}
	if err := s.checkLedger(ctx); err != nil {
		return err
	}
	if err := s.checkCopy(ctx); err != nil {
		return err
	}
	if _, listed := s.ledger.history().claims[s.Expected.Attempt]; s.Expected.Attempt > 0 && !listed {
		// The summary may omit the claim, whose process newClaim must compare.
		if err := s.ledger.expand(ctx); err != nil {
			return s.refuseLedger(err)
		}
	}
	if s.claim, err = s.ledger.claim(ctx, s.newClaim); err != nil {
		return err
	}
	killpoint.Reach("start.claimed")
	s.warnIfMoved()
	if err := s.scan(ctx); err != nil {
		return err
	}
	if err := s.ledger.writeSummary(ctx, s.view.readable()); err != nil && ctx.Err() == nil {
		s.Logger.Warn("the ledger's summary was not updated; the next start reads more records and tries again", "job", s.Job, "error", err)
	}
	return nil
}

// end chooses and loads the snapshot to restore, and appends the restored record.
//
// That record consumes the user's request and supersedes all other snapshots, so each check that may refuse the snapshot
// comes first. A refused start then leaves the job where it was.
func (s *starter) end(ctx context.Context) (*Attempt, error) {
	from, err := s.choose(ctx)
	if errors.Is(err, ErrFinished) {
		err = cmp.Or(s.checkFinishedInput(ctx), err)
	}
	if err != nil {
		return nil, fmt.Errorf("job %s in %s: %w", s.Job, s.Blobs, withScratchLoss(err, s.view.acknowledges()))
	}
	killpoint.Reach("start.chosen")
	a := s.attempt(from)
	if err := s.prepare(ctx, a); err != nil {
		return nil, err
	}
	restored := Record{
		Version: RecordVersion, Kind: RestoredRecord, Attempt: a.Number, Time: s.Now(), Explicit: from.explicit, Reprocess: a.Reprocess,
		FirstUnlisted: s.view.firstUnlisted(), LastPublished: a.lastPublished, Request: s.carriedRequest(from),
	}
	if s.Overridden != nil {
		restored.Overridden = s.Overridden.stored()
	}
	if from.found != nil {
		restored.Snapshot = &from.ref
		restored.Claim = from.explicit && s.Claim
	} else if from.explicit {
		restored.NextID = a.NextID
	}
	if err := s.ledger.append(ctx, restored); err != nil {
		return nil, err
	}
	killpoint.Reach("start.recorded")
	a.Owned, a.Claimed = s.ownedCheckpoints(ctx)
	a.OwnedTimes = s.triggerTimes(a.Owned)
	a.SharedRefs = s.countSharedRefs(ctx)
	a.Share = from.found != nil && !from.ref.External && s.ledger.history().engineOwns(from.ref)
	s.Logger.Info("job started", "job", s.Job, "lineage", a.Lineage, "attempt", a.Number, "from", describeOrigin(from))
	s.warnOfLostLedger(from)
	s.reportLeftovers(from)
	return a, nil
}

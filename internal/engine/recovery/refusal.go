package recovery

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/location"
)

// This file builds the messages of refused starts. Each names the obstacle, the user's choices, and
// the consequence of each choice.

// scratchRefusal is a refusal whose choices include a start from scratch; see withScratchLoss.
type scratchRefusal struct{ error }

func (r scratchRefusal) Unwrap() error { return r.error }

// refuseOfferingScratch is refuse for a message that offers a start from scratch.
func refuseOfferingScratch(format string, args ...any) error {
	return scratchRefusal{refuse(format, args...)}
}

func offersScratch(err error) bool { return errors.As(err, new(scratchRefusal)) }

// freshCost describes the consequences of --fresh when it may lose output.
const freshCost = "--fresh starts from scratch: all input is read again, all output is published again, and the uncommitted output in that snapshot is never published"

// freshChoice describes how to start from scratch when the newest snapshot exists but is unusable.
// It offers --fresh unless that would be refused too.
func (s *starter) freshChoice(ctx context.Context) string {
	look := *s
	look.Logger = slog.New(slog.DiscardHandler)
	if _, err := look.startFresh(ctx); err != nil {
		return s.deleteDirChoice()
	}
	return "or use --fresh, which starts from scratch: all input is read again and all output is published again"
}

// deleteDirChoice describes the choice that always works: deleting the job's directory.
func (s *starter) deleteDirChoice() string {
	return fmt.Sprintf("or delete the job's directory %s, which starts from scratch: all input is read again, all output is published again, "+
		"and the uncommitted output in that snapshot is never published", s.userPath(Ref{Path: s.Job}))
}

// refuseGone returns the refusal for a missing snapshot that the ledger names.
func (s *starter) refuseGone(r Ref, err error) error {
	return refuseOfferingScratch("the ledger names %s as the restore point, but it is missing: %v. "+
		"Choices: put it back (no loss, no duplicates); %s. %s", r, err, s.rollbackChoice(r), freshCost)
}

// refuseReceipt returns the refusal for a missing snapshot that a receipt names.
func (s *starter) refuseReceipt(ctx context.Context, r Ref) error {
	return refuseOfferingScratch("a source has acknowledged the records in %s, but that snapshot is missing. "+
		"Choices: put it back (no loss, no duplicates); %s; %s", r, s.rollbackChoice(r), s.freshChoice(ctx))
}

// refuseUnusable returns the refusal for a corrupt newest snapshot.
func (s *starter) refuseUnusable(ctx context.Context, r Ref, err error) error {
	return refuseOfferingScratch("the newest snapshot %s cannot be used: %v. "+
		"Choices: repair it or restore its files from a backup (no loss, no duplicates); %s; %s", r, err, s.rollbackChoice(r), s.freshChoice(ctx))
}

// refuseNewer returns the refusal for a snapshot that a newer version of Weir wrote. The snapshot is intact,
// so the refusal does not offer a start from scratch.
func (s *starter) refuseNewer(r Ref, err error) error {
	return refuse("the newest snapshot %s: %v. Choices: run that version of Weir or a later one (no loss, no duplicates); %s", r, err, s.rollbackChoice(r))
}

// unusable is a snapshot that could not be loaded.
type unusable struct {
	ref Ref
	err error
}

// refuseAll returns the refusal for a job that has no usable snapshot.
func (s *starter) refuseAll(ctx context.Context, tried []unusable) error {
	var causes []string
	for _, u := range tried {
		causes = append(causes, fmt.Sprintf("%s: %v", u.ref, u.err))
	}
	return refuseOfferingScratch("none of the job's snapshots can be used: %s. "+
		"Choices: repair one or restore its files from a backup (no loss, no duplicates); "+
		"%s", strings.Join(causes, "; "), s.freshChoice(ctx))
}

// refuseUnmarked returns the refusal for a snapshot that this ledger did not write and that has no
// commit marker. Nothing shows whether its committables are, or ever will be, committed.
func (v *view) refuseUnmarked(s *found, open map[string][]snapshot.Committable) error {
	const byHand = "commit them manually: for Kafka sinks, weir kafka-transactions commit does that and writes the commit marker"
	if !s.ref.External {
		home := ""
		if s.meta.Home != "" {
			home = fmt.Sprintf("or, if this is no copy, move the job's directory back to %s and use -s there; ",
				location.Join(s.meta.Home, s.meta.Job))
		}
		return refuse("%s was written by an attempt that is not in this ledger, because the ledger was lost or replaced. It holds %s and has no %s marker: "+
			"their output may be unpublished. Restore the ledger (no loss, no duplicates); %sor %s",
			s.ref, v.opts.describe(open), snapshot.MarkerName, home, byHand)
	}
	return refuse("%s was written by another job or into another directory, holds %s and has no %s marker: "+
		"their output may be unpublished, and the job that wrote the snapshot may still commit or abort them. "+
		"Use a savepoint that was reported as completed, or the final snapshot of a stop (no loss, no duplicates); "+
		"or, if that job will never run again, %s", s.ref, v.opts.describe(open), snapshot.MarkerName, byHand)
}

// withAlternatives adds to a refusal what a start without -s would do, and which other snapshots -s accepts.
// refused is the refused snapshot, or nil if its _metadata is unreadable. corruption is its error,
// or nil if it is intact.
func (s *starter) withAlternatives(ctx context.Context, refusal error, refused *found, corruption error) error {
	var choices []string
	scratch := false
	look := *s
	look.req, look.Logger = RestoreRequest{}, slog.New(slog.DiscardHandler)
	look.verify = func(_ context.Context, o origin) error { // data files were not read
		if refused != nil && o.ref.Same(refused.ref) {
			return corruption
		}
		return nil
	}
	switch from, err := look.chooseWithoutFlags(ctx); {
	case err == nil && from.found == nil:
		choices = append(choices, "Omit -s to start from scratch, which reads all input and publishes all output again")
		scratch = true
	case err == nil:
		choices = append(choices, "Omit -s to resume from "+s.userPath(from.ref))
	case errors.Is(err, ErrFinished):
		choices = append(choices, "Without -s nothing is left to do: "+err.Error())
		scratch = true // That error offers --fresh.
	case errors.Is(err, ErrRefused):
		choices = append(choices, "Without -s the start is also refused: "+whyRefused(err))
		scratch = offersScratch(err)
	}
	var takes []string
	for i := range s.view.found {
		f := &s.view.found[i]
		isRefused := refused != nil && f.ref.Same(refused.ref)
		if f.meta == nil || isRefused || checkFiles(ctx, s.Blobs, f.ref.Path, f.meta) != nil {
			continue
		}
		if flags, _, err := s.view.flagsFor(f); err == nil {
			takes = append(takes, flags)
		}
	}
	if len(takes) > 0 {
		choices = append(choices, "These snapshots can be restored: "+strings.Join(takes, "; "))
	}
	refusal = fmt.Errorf("%w. %s", refusal, strings.Join(choices, ". "))
	if scratch {
		return scratchRefusal{refusal}
	}
	return refusal
}

// chooseWithoutFlags returns the snapshot that a start without flags would restore.
func (s *starter) chooseWithoutFlags(ctx context.Context) (origin, error) {
	if err := s.checkLedger(ctx); err != nil {
		return origin{}, err
	}
	return s.resume(ctx)
}

// rollbackChoice offers a rollback to the newest readable live snapshot before r.
func (s *starter) rollbackChoice(r Ref) string {
	for _, f := range slices.Backward(s.view.found) {
		isOlder := !f.ref.Same(r) && f.ref.Path != r.Path && f.ref.ID <= r.ID
		if f.meta == nil || !isOlder || !s.view.isLive(f.ref) {
			continue
		}
		if _, err := s.view.checkExplicit(&f, true); err != nil {
			continue
		}
		if loss := s.view.acknowledgedLoss(&f); loss != "" && !s.ExactlyOnceSinks {
			return fmt.Sprintf("or roll back to %s with %s, after which %s", f.ref, s.view.restoreFlags(&f, false), loss)
		}
		return joinClauses(fmt.Sprintf("or roll back to %s with %s, after which exactly-once sinks publish the output committed since then again",
			f.ref, s.view.restoreFlags(&f, true)), s.view.acknowledgedLoss(&f))
	}
	return "no older snapshot remains to roll back to"
}

// manualCommitHint describes how to commit the newest snapshot's committables without starting the
// job.
func (o *StartOptions) manualCommitHint() string {
	return fmt.Sprintf("weir kafka-transactions commit --checkpoint-dir %s --job %s commits the transactions of Kafka sinks and writes the snapshot's commit marker", o.Blobs, o.Job)
}

// committablesShown is how many committables of a sink a message names.
const committablesShown = 5

// describe returns a text like "3 committables of sink rows (name, name, name)".
func (o *StartOptions) describe(open map[string][]snapshot.Committable) string {
	var parts []string
	for _, op := range sortedKeys(open) {
		part := humanize.Count(len(open[op]), "committable") + " of sink " + op
		var names []string
		for _, c := range open[op] {
			if name := o.committableName(op, c); name != "" {
				names = append(names, name)
			}
		}
		if more := len(names) - committablesShown; more > 0 {
			names = append(names[:committablesShown], fmt.Sprintf("and %d more", more))
		}
		if len(names) > 0 {
			part += " (" + strings.Join(names, ", ") + ")"
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, " and ")
}

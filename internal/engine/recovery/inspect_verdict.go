package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// end describes how attempt n ended, and returns the time if the ledger has it. The texts are
// the values of `weir checkpoints --output json`, which programs compare, so they must not
// change. The command rewords them for its text output.
func (h *history) end(n int64) (text string, at *time.Time) {
	if r, ok := h.final[n]; ok {
		t := timeOf(r.Time)
		switch {
		case r.Kind == StoppingRecord:
			return fmt.Sprintf("was ending: its final snapshot %s stands, not all of its commits are known to have returned", r.Snapshot), &t
		case r.Outcome == Canceled:
			return "canceled, its checkpoints were deleted", &t
		}
		return string(r.Outcome), &t
	}
	_, chose := h.restored[n]
	next := h.after(n)
	switch {
	case next == 0 && !chose:
		return "has chosen nothing yet, was refused, or died before", nil
	case next == 0:
		return "runs, or ended without a word", nil
	case !chose:
		return fmt.Sprintf("chose nothing, was refused, or died before attempt %d came", next), nil
	}
	a, b := h.claims[n], h.claims[next]
	if a.Host == b.Host && a.PID == b.PID && a.Process == b.Process {
		return fmt.Sprintf("failed, and was restarted in the process as attempt %d", next), nil
	}
	return fmt.Sprintf("ended without a word before attempt %d", next), nil
}

// after returns the first attempt after n that has a claim, or 0.
func (h *history) after(n int64) (next int64) {
	for m := range h.claims {
		if m > n && (next == 0 || m < next) {
			next = m
		}
	}
	return next
}

// whySuperseded explains why a snapshot is not live.
func (h *history) whySuperseded(f *found) string {
	s := f.ref
	if h.running == 0 {
		return "the ledger records no attempt that could have written it"
	}
	if h.lacksAttemptOf(f.meta) {
		return fmt.Sprintf("the ledger has no record of attempt %d, which wrote it: its last records are missing", s.Attempt)
	}
	if !h.wrote(s) {
		return fmt.Sprintf("it was written by another job or into another directory (lineage %s)", s.Lineage)
	}
	if attempt := h.freshAfter(s.Attempt); attempt != 0 {
		return fmt.Sprintf("--fresh has since started another lineage (%s)", h.claims[attempt].Lineage)
	}
	for attempt := h.running; attempt != 0; {
		r := h.restoredOf(attempt)
		from := r.Snapshot
		switch {
		case from == nil:
			return fmt.Sprintf("attempt %d started from scratch", cmp.Or(r.Attempt, attempt))
		case from.precedes(s):
			return fmt.Sprintf("attempt %d restored the older snapshot %s", r.Attempt, from)
		case !h.continuesChain(r):
			return fmt.Sprintf("attempt %d restored %s, which does not descend from it", r.Attempt, from)
		}
		attempt = from.Attempt
	}
	return "the newest attempt does not descend from it"
}

// freshAfter returns the newest attempt after the given attempt that applied --fresh and is on the
// newest attempt's chain of restores, or 0.
func (h *history) freshAfter(after int64) int64 {
	for attempt := h.running; attempt > after; {
		r := h.restoredOf(attempt)
		appliedFresh := r.Explicit && r.Request != nil && r.Request.Fresh
		switch {
		case r.Snapshot != nil && r.Snapshot.Attempt < attempt:
			attempt = r.Snapshot.Attempt
		case r.Snapshot == nil && appliedFresh:
			return attempt
		default: // started from scratch without flags, perhaps after a --fresh that completed no snapshot
			attempt--
		}
	}
	return 0
}

// next predicts what a start without flags would do. broken is the error of a corrupt ledger, or
// nil.
func (s *starter) next(ctx context.Context, broken error) (NextStart, error) {
	if broken != nil { // a corrupt ledger is a result of the inspection, not a failure
		s.ledgerRefused = true
		next, err := refusal(s.refuseLedger(broken))
		next.Ledger = true
		return next, err
	}
	if err := s.checkLedger(ctx); err != nil {
		s.ledgerRefused = s.view.running != 0 // if the ledger records no attempt, -s still works
		next, err := refusal(err)
		next.Ledger = true
		return next, err
	}
	if err := s.checkCopy(ctx); err != nil {
		s.ledgerRefused = true
		next, err := refusal(err)
		next.Ledger = true
		return next, err
	}
	if err := s.view.ended(); err != nil && s.view.final[s.view.running].Outcome == Canceled {
		return NextStart{Step: WasCanceled, Reason: withScratchLoss(err, s.view.acknowledges()).Error()}, nil
	}
	from, err := s.resume(ctx)
	all := s.view.candidates()
	failedToRead := err != nil && !errors.Is(err, ErrFinished) && !errors.Is(err, ErrRefused)
	switch {
	case failedToRead && len(all) > 0 && all[0].ref.External:
		return NextStart{Step: Undetermined, From: &all[0].ref, Reason: err.Error()}, nil
	case err != nil:
		return refusal(withScratchLoss(err, s.view.acknowledges()))
	case from.found == nil:
		return NextStart{Step: StartsEmpty}, nil
	}
	return NextStart{Step: Resumes, From: &from.ref}, nil
}

func refusal(err error) (NextStart, error) {
	switch {
	case errors.Is(err, ErrFinished):
		return NextStart{Step: HasFinished, Reason: err.Error()}, nil
	case errors.Is(err, ErrRefused):
		return NextStart{Step: IsRefused, Reason: whyRefused(err)}, nil
	}
	return NextStart{}, err
}

// whyRefused returns the text of a refusal without the job's name and the "start refused" prefix,
// which a listing already shows.
func whyRefused(err error) string {
	if _, why, ok := strings.Cut(err.Error(), ErrRefused.Error()+": "); ok {
		return why
	}
	return err.Error()
}

// snapshots lists the snapshots in the job's directory and the external snapshots that the ledger
// names, ordered by id.
func (s *starter) snapshots(ctx context.Context, next *Ref) ([]TimelineSnapshot, error) {
	var out []TimelineSnapshot
	for i := range s.view.found {
		f := &s.view.found[i]
		t := s.verdict(f, next)
		t.Bytes = sum(s.dirs[f.ref.ID])
		if f.meta != nil {
			t.Bytes += f.meta.SharedBytes()
			if err := s.inspect(ctx, origin{found: f, blobs: s.Blobs, dir: f.ref.Path}, &t); err != nil {
				return nil, err
			}
		}
		out = append(out, t)
	}
	for _, ref := range s.view.external(out) {
		from, err := s.loadExternal(ctx, ref.Path, &ref)
		if err != nil {
			out = append(out, TimelineSnapshot{Ref: ref, Restorable: s.view.isLive(ref), Corruption: err.Error(), Refused: err.Error()})
			continue
		}
		t := s.verdict(from.found, next)
		for _, f := range from.meta.Files {
			t.Bytes += f.Size
		}
		if err := s.inspect(ctx, from, &t); err != nil {
			return nil, err
		}
		out = append(out, t)
	}
	slices.SortStableFunc(out, func(a, b TimelineSnapshot) int { return cmp.Compare(a.ID, b.ID) })
	return out, nil
}

// external returns the external snapshots that ledger records name, except for those with an intact
// copy in here.
func (v *view) external(here []TimelineSnapshot) []Ref {
	var out []Ref
	add := func(r *Ref) {
		whole := func(s TimelineSnapshot) bool { return s.Corruption == "" && s.Same(*r) }
		if r != nil && r.External && !slices.ContainsFunc(out, r.Same) && !slices.ContainsFunc(here, whole) {
			out = append(out, *r)
		}
	}
	for _, n := range sortedKeys(v.claims) {
		add(v.restored[n].Snapshot)
		add(v.final[n].Snapshot)
	}
	return out
}

// inspect checks the data files of a snapshot and reports corruption in t.
func (s *starter) inspect(ctx context.Context, from origin, t *TimelineSnapshot) error {
	err := checkFiles(ctx, from.blobs, from.dir, from.meta)
	if err == nil {
		err = s.verify(ctx, from)
	}
	if err == nil {
		return nil
	}
	if !corrupt(err) {
		return err
	}
	t.Corruption, t.Refused = err.Error(), "it is corrupt"
	t.Restore, t.Cost, t.Next = "", "", false
	return nil
}

// verdict determines from a snapshot's _metadata whether and how it can be restored.
func (s *starter) verdict(f *found, next *Ref) TimelineSnapshot {
	t := TimelineSnapshot{Ref: f.ref, Committed: f.committed}
	if f.meta == nil {
		t.Corruption, t.Refused = f.err.Error(), "it cannot be read"
		return t
	}
	m := f.meta
	t.Kind = m.Kind
	t.Completed = timeOf(m.Completed)
	t.Deletes = m.Deletes
	open := s.view.unproven(f)
	for _, op := range m.Operators {
		t.Committables += len(op.Committables)
		for _, c := range open[op.ID] {
			t.Open = append(t.Open, OpenCommittable{op.ID, op.CommittableFormat, c.Checkpoint, c.Subtask, c.Data})
		}
	}
	t.Restorable = s.view.isLive(f.ref)
	if !t.Restorable {
		t.WhyNotRestorable = s.view.whySuperseded(f)
	}
	t.Next = next != nil && next.Same(f.ref)
	if t.Next {
		return t
	}
	if s.ledgerRefused {
		t.Refused = "the ledger cannot be used"
		return t
	}
	var err error
	if t.Restore, t.Cost, err = s.view.flagsFor(f); err != nil {
		t.Refused = whyRefused(err)
	}
	return t
}

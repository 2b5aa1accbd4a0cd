package recovery

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/newer"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// Once the restored record of -s or --fresh is in the ledger, the job's restore point has changed,
// even if the attempt then fails. Recovery therefore runs all possible checks before it writes that
// record, and later errors name the new restore point.

// prepare lets the host validate the chosen snapshot. If -s chose it, prepare also asks the sinks
// whether its committables are lost.
func (s *starter) prepare(ctx context.Context, a *Attempt) error {
	if s.Prepare == nil {
		return nil
	}
	committers, err := s.Prepare(ctx, a)
	if err != nil {
		return err
	}
	if err := a.checkSinksPresent(committers); err != nil || !a.from.explicit {
		return err
	}
	// The commits would find a loss too, but only after the restored record has moved the restore point. An attempt
	// that resumes does not move it.
	return a.inspect(ctx, committers)
}

// checkSinksPresent refuses to start if the snapshot holds uncommitted committables of a sink for
// which the job has no committer.
func (a *Attempt) checkSinksPresent(committers map[string]stage.Committer) error {
	for _, op := range sortedKeys(a.open) {
		if committers[op] == nil {
			return refuse("job %s in %s: snapshot %s holds %s, not known to be committed, and the job no longer has a committing sink with that id: their output would never be published. "+
				"Start the job once with the sink and suspend it (no loss, no duplicates; if that run finds them lost, it needs --accept-loss %d); then remove the sink. If the job cannot be started, %s", a.starter.Job, a.starter.Blobs, a.from.ref,
				a.starter.describe(map[string][]snapshot.Committable{op: a.open[op]}), a.from.ref.ID, a.starter.manualCommitHint())
		}
		if err := a.checkSinkFormat(op, committers[op]); err != nil {
			return err
		}
	}
	return nil
}

// checkSinkFormat refuses to start if another kind of sink has written the uncommitted committables
// of an operator, because the committer would misread them. It compares the formats only if one of
// them belongs to a connector of Weir: other sinks may rename their format and still read it.
func (a *Attempt) checkSinkFormat(op string, committer stage.Committer) error {
	reporter, ok := committer.(stage.FormatReporter)
	i := slices.IndexFunc(a.Restored.Operators, func(o snapshot.Operator) bool { return o.ID == op })
	if !ok || i < 0 || a.Restored.Operators[i].CommittableFormat == nil {
		return nil
	}
	stored, own := *a.Restored.Operators[i].CommittableFormat, reporter.CommittableFormat()
	if avroFieldsDiffer(stored, own) {
		return refuse("job %s in %s: snapshot %s holds output of sink %s that is not known to be committed, and the type of its committables has changed. "+
			"Start the job once with the previous type, and suspend it (no loss, no duplicates); then change the type",
			a.starter.Job, a.starter.Blobs, a.from.ref, op)
	}
	bothCustom := !snapshot.IsBuiltIn(stored) && !snapshot.IsBuiltIn(own)
	readsStored := stored.ID == own.ID && stored.Version <= own.Version
	if bothCustom || readsStored {
		return nil
	}
	if stored.ID == own.ID {
		return refuse("job %s in %s: snapshot %s holds output of sink %s that is not known to be committed, and was %v", a.starter.Job, a.starter.Blobs, a.from.ref, op,
			newer.Errorf("it has the format %s version %d, and the sink commits the format %s version %d", stored.ID, stored.Version, own.ID, own.Version))
	}
	return refuse("job %s in %s: snapshot %s holds output of sink %s that is not known to be committed, in the format %s version %d, and the sink now commits the format %s version %d. "+
		"Start the job once with the previous sink, delivery and version of Weir, and suspend it (no loss, no duplicates); then change the sink",
		a.starter.Job, a.starter.Blobs, a.from.ref, op, stored.ID, stored.Version, own.ID, own.Version)
}

// avroFieldsDiffer reports whether two formats are Avro, alone or as the handle of a two-phase
// sink, and have different fields. The bytes of Avro have no field names.
func avroFieldsDiffer(stored, own codec.Format) bool {
	if stored.ID != own.ID || !strings.HasSuffix("+"+own.ID, "+avro") || stored.Schema == own.Schema {
		return false
	}
	from, errFrom := schema.Parse("avro", 1, stored.Schema, 0)
	to, errTo := schema.Parse("avro", 1, own.Schema, 0)
	if errFrom != nil || errTo != nil {
		return true
	}
	conv, err := schema.Convert(from, to, nil)
	return err != nil || !conv.Same
}

// inspect returns a *LossError if sinks report lost committables and the user has not accepted the
// loss. It commits nothing.
func (a *Attempt) inspect(ctx context.Context, committers map[string]stage.Committer) error {
	var losses []Loss
	var causes []error
	for _, op := range sortedKeys(a.open) {
		inspector, ok := committers[op].(stage.Inspector)
		if !ok {
			continue
		}
		err := inspector.Inspect(ctx, payloads(a.open[op]))
		lost, definite := lossesOf(op, a.open[op], err)
		if !definite {
			return fmt.Errorf("ask sink %s about the transactions in snapshot %s: %w", op, a.RestoredDir, err)
		}
		losses = append(losses, lost...)
		causes = append(causes, err)
	}
	return a.checkLossesAccepted(ctx, losses, causes)
}

// previousRestorePoint returns the snapshot that the job would have resumed from if -s or --fresh
// had not changed its restore point, and the attempt that made the change. That is this attempt, or
// an earlier attempt if the job has made no progress since. It returns nil if the restore point did
// not change.
func (s *starter) previousRestorePoint(from origin) (left *candidate, moved int64) {
	v := *s.view
	moved = s.claim.Attempt
	if !from.explicit {
		if moved = v.requestedBy(from.found); moved == 0 {
			return nil, 0
		}
		v.history = s.ledger.before(moved)
	}
	all := v.candidates()
	if len(all) == 0 {
		return nil, 0
	}
	if from.found != nil && all[0].ref.Same(from.ref) {
		return nil, 0
	}
	return &all[0], moved
}

// requestedBy returns the attempt that restored at (nil for empty state) because of -s or --fresh,
// provided that all later attempts restored the same snapshot. Otherwise it returns 0.
func (h *history) requestedBy(at *found) int64 {
	for _, n := range slices.Backward(sortedKeys(h.restored)) {
		r := h.restored[n]
		switch {
		case (r.Snapshot == nil) != (at == nil), at != nil && !r.Snapshot.Same(at.ref):
			return 0
		case r.Explicit:
			return n
		}
	}
	return 0
}

// WithRestorePoint appends the job's new restore point to err, with the way to return to the
// previous one, if -s or --fresh changed it in this or an earlier attempt and no earlier attempt
// has completed a snapshot since. The caller must not use it once this attempt has completed a
// snapshot. A nil or fenced err is returned unchanged.
func (a *Attempt) WithRestorePoint(err error) error {
	err = a.starter.withRepeatHint(err)
	if err == nil || a.previous == nil || fenced(err) {
		return err
	}
	at := "empty state"
	if a.from.found != nil {
		at = a.from.ref.String()
	}
	since := "this attempt"
	if a.changedBy != a.Number {
		since = fmt.Sprintf("attempt %d", a.changedBy)
	}
	return fmt.Errorf("%w\nthe restore point changed to %s in %s; a restart resumes from it, not from %s. %s", err, at, since, a.previous.ref, a.returnHint())
}

// view returns the snapshots that recovery found, with the ledger's current history.
func (a *Attempt) view() *view {
	v := *a.starter.view
	v.history = a.ledger.history()
	return &v
}

// returnHint tells the user how to return to the previous restore point.
func (a *Attempt) returnHint() string {
	if a.previous.found == nil || a.previous.found.meta == nil {
		return "weir checkpoints lists the snapshots that can be restored"
	}
	flags, _, err := a.view().flagsFor(a.previous.found)
	if err != nil {
		return "The previous restore point cannot be restored: " + whyRefused(err)
	}
	return "To return: " + flags
}

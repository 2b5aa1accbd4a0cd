package recovery

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// LossOutcome is the outcome of a committable that can no longer be committed.
type LossOutcome string

const (
	// Lost means that the external system has aborted the transaction.
	Lost LossOutcome = "lost"
	// Unknown means that the sink cannot determine whether the transaction was committed.
	Unknown LossOutcome = "unknown"
)

// Loss is a committable of a snapshot that cannot be committed any more.
type Loss struct {
	Operator string `json:"operator"`
	// Checkpoint is the first checkpoint that lists the committable, and Subtask is the index of
	// the subtask that wrote it.
	Checkpoint int64       `json:"checkpoint"`
	Subtask    int         `json:"subtask"`
	Outcome    LossOutcome `json:"outcome"`
	// Digest identifies the committable: the first 16 hex digits of the SHA-256 of its bytes.
	Digest string `json:"digest"`
	// Reason is the sink's error message.
	Reason string `json:"reason,omitempty"`
}

// lossKey identifies a committable.
type lossKey struct {
	operator   string
	checkpoint int64
	subtask    int
	digest     string
}

func (l Loss) key() lossKey { return lossKey{l.Operator, l.Checkpoint, l.Subtask, l.Digest} }

func keyOf(op string, c snapshot.Committable) lossKey {
	sum := sha256.Sum256(c.Data)
	return lossKey{op, c.Checkpoint, c.Subtask, hex.EncodeToString(sum[:8])}
}

// LossError reports that the snapshot chosen by recovery holds committables that can no longer be
// committed. The user must roll back or accept the loss.
type LossError struct {
	// Snapshot is the snapshot that holds the Losses.
	Snapshot Ref
	Losses   []Loss

	text  string
	cause error
}

// Error names the snapshot, each transaction, the affected input, and the user's choices with their
// consequences.
func (e *LossError) Error() string { return ErrRefused.Error() + ": " + e.text }

// Unwrap returns ErrRefused and the errors of the sinks.
func (e *LossError) Unwrap() []error { return []error{ErrRefused, e.cause} }

// commitRestored commits the restored committables of all sinks. Permanently lost committables are
// recorded in the ledger if --accept-loss names the snapshot, and cause a *LossError otherwise.
func (a *Attempt) commitRestored(ctx context.Context, committers map[string]stage.Committer) error {
	// A loss in one sink does not stop the commits of the others. Their transactions could expire while the user
	// decides, and an accepted-loss record counts as the proof that all other committables are committed.
	var losses []Loss
	var causes []error
	for _, op := range sortedKeys(a.open) {
		err := committers[op].Commit(ctx, payloads(a.open[op]))
		lost, definite := lossesOf(op, a.open[op], err)
		if !definite {
			return fmt.Errorf("commit the transactions in snapshot %s for sink %s: %w", a.RestoredDir, op, err)
		}
		losses = append(losses, lost...)
		causes = append(causes, err)
		a.log.Info("restored committables committed", "sink", op, "count", len(a.open[op])-len(lost))
	}
	if err := a.checkLossesAccepted(ctx, losses, causes); err != nil || len(losses) == 0 {
		return err
	}
	return a.recordLosses(ctx, losses)
}

// checkLossesAccepted returns a *LossError unless there are no losses or --accept-loss names the
// restored snapshot.
func (a *Attempt) checkLossesAccepted(ctx context.Context, losses []Loss, causes []error) error {
	if len(losses) == 0 || a.starter.AcceptLoss == a.Restored.ID {
		return nil
	}
	return &LossError{Snapshot: a.from.ref, Losses: losses, text: a.report(ctx, losses).text(), cause: errors.Join(causes...)}
}

// recordLosses appends an accepted-loss record to the ledger and logs each loss.
func (a *Attempt) recordLosses(ctx context.Context, losses []Loss) error {
	report := a.report(ctx, losses)
	err := a.ledger.append(ctx, Record{
		Version: RecordVersion, Kind: AcceptedLossRecord, Attempt: a.Number, Time: a.now(),
		Host: a.starter.Host, PID: a.starter.PID, Snapshot: &a.from.ref, Losses: losses, Note: report.note(),
	})
	if err != nil {
		return err
	}
	a.log.Warn("continuing without the lost output, as requested by --accept-loss; the loss is recorded in the ledger",
		"snapshot", a.from.ref.String(), "committables", len(losses), "cost", report.note())
	for _, l := range losses {
		a.log.Warn("transaction abandoned", "sink", l.Operator, "subtask", l.Subtask, "checkpoint", l.Checkpoint, "outcome", l.Outcome, "reason", l.Reason)
	}
	return nil
}

// lossesOf extracts the lost committables from a committer's error. definite is false if the error
// also reports another failure, which may be transient.
func lossesOf(op string, cs []snapshot.Committable, err error) (losses []Loss, definite bool) {
	if err == nil {
		return nil, true
	}
	failed, all := commitErrors(err)
	switch {
	case all:
	case len(failed) > 0 || !onlyLosses(err):
		return nil, false
	default: // the error names no committable, so any of them may be affected
		for _, c := range cs {
			losses = append(losses, newLoss(op, c, Unknown, err))
		}
		return losses, true
	}
	for _, f := range failed {
		o := outcomeOf(f)
		if o == "" || f.Index < 0 || f.Index >= len(cs) {
			return nil, false
		}
		losses = append(losses, newLoss(op, cs[f.Index], o, f))
	}
	return losses, true
}

func newLoss(op string, c snapshot.Committable, o LossOutcome, reason error) Loss {
	return Loss{
		Operator: op, Checkpoint: c.Checkpoint, Subtask: c.Subtask, Outcome: o,
		Digest: keyOf(op, c).digest, Reason: reason.Error(),
	}
}

func outcomeOf(err error) LossOutcome {
	switch {
	case errors.Is(err, connector.ErrTransactionUnknown):
		return Unknown
	case errors.Is(err, connector.ErrTransactionLost):
		return Lost
	}
	return ""
}

// onlyLosses reports whether err, and every error that it joins, reports a lost or unknown
// transaction. A loss can be joined with another failure, which may be transient. An error that
// directly wraps the outcome may also wrap its cause.
func onlyLosses(err error) bool {
	if one, ok := err.(*connector.CommitError); ok { //nolint:errorlint // the tree is walked by hand
		return outcomeOf(one) != ""
	}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		parts := joined.Unwrap()
		return slices.Contains(parts, connector.ErrTransactionLost) || slices.Contains(parts, connector.ErrTransactionUnknown) ||
			!slices.ContainsFunc(parts, func(part error) bool { return !onlyLosses(part) })
	}
	if inner := errors.Unwrap(err); inner != nil {
		return onlyLosses(inner)
	}
	return outcomeOf(err) != ""
}

// commitErrors returns the CommitErrors in the tree of err. all is false if the tree also contains
// other errors.
func commitErrors(err error) (found []*connector.CommitError, all bool) {
	switch e := err.(type) { //nolint:errorlint // the tree is walked by hand
	case *connector.CommitError:
		return []*connector.CommitError{e}, true
	case interface{ Unwrap() []error }:
		all = true
		for _, inner := range e.Unwrap() {
			f, ok := commitErrors(inner)
			found = append(found, f...)
			all = all && ok
		}
		return found, all && len(found) > 0
	}
	if inner := errors.Unwrap(err); inner != nil {
		return commitErrors(inner)
	}
	return nil, false
}

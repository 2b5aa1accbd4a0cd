package recovery

import (
	"context"
	"fmt"
	"io"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/weirstream/weir/internal/state/snapshot"
)

// Some sources acknowledge their input after each checkpoint and cannot read it again. The effect of such
// records exists only in the job's newest snapshot, so a restore of any other snapshot is a loss.
//
// Each snapshot names those sources. An empty file beside the checkpoints, the receipt, also names the newest
// such snapshot, so that recovery notices when that snapshot is deleted or unreadable. The receipt is written
// before the checkpoint counts as complete. A savepoint has none, because a job resumes only from one that the
// ledger names.

const receiptDir = "acknowledged"

func receiptName(job string, r Ref) string {
	return path.Join(job, receiptDir, fmt.Sprintf("%s-%d-%d", r.Lineage, r.Attempt, r.ID))
}

// parseReceipt returns the snapshot that a file in receiptDir names.
func parseReceipt(job, file string) (r Ref, ok bool) {
	parts := strings.Split(file, "-")
	if len(parts) != 3 {
		return r, false
	}
	r.Lineage = parts[0]
	r.Attempt, _ = strconv.ParseInt(parts[1], 10, 64) // The comparison of the names rejects a bad number.
	r.ID, _ = strconv.ParseInt(parts[2], 10, 64)
	r.Path = snapshot.CheckpointDir(job, r.ID)
	return r, r.Attempt > 0 && r.ID > 0 && path.Base(receiptName(job, r)) == file
}

// WriteReceipt writes the receipt of a stored snapshot, if it needs one. Meanwhile it deletes the earlier receipts
// except for the last. Calls must not overlap, and their ids must ascend.
func (a *Attempt) WriteReceipt(ctx context.Context, m *snapshot.Metadata) error {
	if m.Kind == snapshot.Savepoint || !acknowledges(&found{meta: m}) {
		return nil
	}
	s, own := a.starter, RefOf(m, "")
	var deleting sync.WaitGroup
	if n := len(a.receipts); n > 1 {
		// The last receipt stays, or a crash before the new receipt is durable would leave none.
		last := a.receipts[n-1]
		deleting.Go(func() { // What remains is tried again.
			a.receipts = slices.DeleteFunc(a.receipts, func(r Ref) bool { return r != last && s.Blobs.Delete(ctx, receiptName(s.Job, r)) == nil })
		})
	}
	err := s.Blobs.Put(ctx, receiptName(s.Job, own), func(io.Writer) error { return nil })
	deleting.Wait()
	if err != nil {
		return fmt.Errorf("write %s in %s: %w", receiptName(s.Job, own), s.Blobs, err)
	}
	a.receipts = append(a.receipts, own)
	return nil
}

// receipt returns the newest live snapshot that has a receipt. Its ID is 0 if there is none.
func (v *view) receipt() (newest Ref) {
	for _, r := range v.receipts {
		if r.ID > newest.ID && v.isLive(r) {
			newest = r
		}
	}
	return newest
}

// acknowledges reports whether f is readable and has a source that acknowledges its input.
func acknowledges(f *found) bool {
	return f.meta != nil && slices.ContainsFunc(f.meta.Operators, func(op snapshot.Operator) bool { return op.Acknowledgments != "" })
}

// acknowledges reports whether the job's current state holds acknowledged records.
func (v *view) acknowledges() bool {
	// Without a restored record, as after the loss of the ledger, no snapshot is live, so any receipt counts.
	hasReceiptWithoutLedger := v.running == 0 && len(v.receipts) > 0
	if v.receipt().ID > 0 || hasReceiptWithoutLedger {
		return true
	}
	return slices.ContainsFunc(v.found, func(f found) bool { return acknowledges(&f) && v.isLive(f.ref) })
}

// acknowledgedLoss describes the acknowledged records that a restore of s may lose, or returns "".
func (v *view) acknowledgedLoss(s *found) string {
	behind := v.rolledBackBy(s)
	follows := func(r Ref) bool { return v.wrote(r) && v.descends(r.Attempt, r.ID, s.ref) }
	dropsSource := func(f found) bool { return acknowledges(&f) && slices.ContainsFunc(behind, f.ref.Same) }
	continues := func(op snapshot.Operator) bool { return op.Acknowledgments == snapshot.AcknowledgmentsContinue }
	switch {
	case acknowledges(s) && len(behind) > 0, slices.ContainsFunc(v.found, dropsSource), slices.ContainsFunc(v.receipts, follows):
		return fmt.Sprintf("the records that a source has acknowledged after %s are permanently lost, because it cannot read them again", s.ref)
	case !v.wrote(s.ref) && slices.ContainsFunc(s.meta.Operators, continues):
		return fmt.Sprintf("%s is not the snapshot of a stop, so its job may have acknowledged later records, which would be permanently lost", s.ref)
	}
	return ""
}

// checkAcknowledged refuses the snapshot of -s if it lacks acknowledged records, unless the user accepts that.
func (s *starter) checkAcknowledged(f *found) error {
	loss := s.view.acknowledgedLoss(f)
	switch {
	case loss == "" && acknowledges(f) && !s.view.wrote(f.ref):
		s.Logger.Warn("restoring the snapshot of another job's stop: if that job has run again since, the records that it then acknowledged are missing", "snapshot", f.ref.String())
	case loss == "":
	case s.AcceptLoss == f.ref.ID:
		s.Logger.Warn("accepting a loss: " + loss)
	default:
		if flags, cost, err := s.view.flagsFor(f); err == nil { // Otherwise there is a refusal that no flag overrides.
			return refuse("%s. To accept that, start with %s", cost, flags)
		}
	}
	return nil
}

// withScratchLoss corrects a refusal that offers a start from scratch, which would not read all input again.
func withScratchLoss(err error, acknowledged bool) error {
	if !acknowledged || !offersScratch(err) {
		return err
	}
	return fmt.Errorf("%w. Caution: a source of this job cannot read acknowledged records again, so a start from scratch permanently loses them all", err)
}

// joinClauses joins the parts of a sentence that are not empty.
func joinClauses(parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(p string) bool { return p == "" }), "; ")
}

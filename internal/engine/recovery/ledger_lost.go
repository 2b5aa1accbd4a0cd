package recovery

import (
	"cmp"
	"fmt"
	"math"

	"github.com/weirstream/weir/internal/storage/location"
)

// If the ledger is lost, -s begins a new ledger and a new lineage, and commits the committables of the snapshot as
// after a move of the directory. That is safe for these reasons:
//
//   - No attempt of the lost ledger completes another checkpoint, because its last record is gone.
//   - An attempt that has committed any output has left a snapshot, which shows that earlier attempts were replaced.
//   - If an attempt without a snapshot has aborted the committables, the sinks report them as lost.
//
// The exception is a stop with a savepoint, which only the ledger names. The messages therefore mention it.

const (
	// expiryHint names the usual reason why records of the ledger disappear.
	expiryHint = "A lifecycle rule of the bucket or another cleanup of old files may have deleted records; " +
		"exclude the job's directory from such rules"
	// restoreWithoutLedger and freshWithoutLedger are the user's choices once the ledger is gone.
	restoreWithoutLedger = "keep the state: start with -s PATH and the newest snapshot " +
		"(weir checkpoints DIR lists them; if the job was last stopped with a savepoint, use that), " +
		"which also commits its pending output"
	freshWithoutLedger = "or start from scratch with --fresh, " +
		"which publishes all output again and never publishes the uncommitted output in these snapshots"
)

// replaceChoice describes how to keep the state although the ledger is incomplete.
func (l *ledger) replaceChoice() string {
	return fmt.Sprintf("stop all processes of the job, delete what remains of %s, and %s",
		location.Join(l.blobs.String(), l.dir), restoreWithoutLedger)
}

// isOfLostLedger reports whether the attempt that wrote s had its ledger in this directory, although the present
// ledger does not know it. In any other directory, s may be a copy from a job that still runs.
func (v *view) isOfLostLedger(s *found) bool {
	if s.ref.External || v.wrote(s.ref) {
		return false
	}
	atHome := s.meta.Job == v.opts.Job && sameStorage(s.meta.Home, v.opts.Blobs.String())
	return atHome || v.without.off(RefuseAwayFromHome)
}

// laterAttempt returns the last snapshot that an attempt after that of s has written, or nil. s is of a lost ledger.
func (v *view) laterAttempt(s *found) (later *found) {
	for i := range v.found {
		f := &v.found[i]
		if f.meta == nil || f.ref.sameAttempt(s.ref) {
			continue
		}
		// The present ledger began after the lost one, so all its attempts are later.
		if v.wrote(f.ref) || v.isLater(f, s) {
			later = f
		}
	}
	return later
}

// isLater reports whether f comes after s in the job's history, as far as the snapshots alone show that.
// The ids do not always decide: a paused attempt 1 may write checkpoint 9 after attempt 2 has written checkpoint 8.
func (v *view) isLater(f, s *found) bool {
	switch {
	case f.meta == nil || !v.isOfLostLedger(s) || v.without.off(OrderByAttempt):
		return f.ref.ID > s.ref.ID
	case f.meta.Ledger != s.meta.Ledger:
		return v.firstID(f.meta.Ledger) > v.firstID(s.meta.Ledger)
	}
	return cmp.Or(cmp.Compare(f.ref.Attempt, s.ref.Attempt), cmp.Compare(f.ref.ID, s.ref.ID)) > 0
}

// firstID returns the smallest id among the snapshots of a ledger in the job's directory.
func (v *view) firstID(ledger string) int64 {
	for _, f := range v.found {
		if f.meta != nil && f.meta.Ledger == ledger {
			return f.ref.ID
		}
	}
	return math.MaxInt64
}

// warnOfLostLedger logs what an attempt cannot do if it is the first to continue the work of a lost ledger.
func (s *starter) warnOfLostLedger(from origin) {
	if !s.ExactlyOnceSinks || s.view.running != 0 || from.found == nil || !s.view.isOfLostLedger(from.found) {
		return
	}
	s.Logger.Warn("the job's ledger was lost, so the job continues with a new ledger and lineage. "+
		"If it was stopped with a savepoint after this snapshot, the output in between is published twice. "+
		"Transactions that the snapshot does not list are not aborted: "+
		"they may block readers or hold locks until you abort them (weir kafka-transactions, ROLLBACK PREPARED)",
		"snapshot", from.ref.String(), "lineage before", from.ref.Lineage, "lineage now", s.claim.Lineage)
}

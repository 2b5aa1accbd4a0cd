package recovery

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/state/snapshot"
)

var (
	// ErrFinished means that the job's input has ended and all output is committed, so there is
	// nothing left to do.
	ErrFinished = errors.New("already finished")
	// ErrRefused is wrapped by every refusal to start a job. A refusal needs a decision by the
	// user; restarting does not help.
	ErrRefused = errors.New("start refused")
)

func refuse(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrRefused, fmt.Sprintf(format, args...))
}

// found is a snapshot that recovery has found in a storage.
type found struct {
	// ref has only ID and Path if the snapshot is unreadable.
	ref  Ref
	meta *snapshot.Metadata
	// err is why meta is nil.
	err error
	// committed is true if the snapshot has its commit marker.
	committed bool
}

// view holds the inputs for choosing a snapshot: the ledger's history and the snapshots in the
// job's directory.
type view struct {
	*history
	// found are the snapshots in the job's directory, ascending by id.
	found []found
	// receipts are the snapshots that the files in receiptDir name.
	receipts []Ref
	// opts is used to name paths and committables in messages.
	opts *StartOptions
	// exactlyOnce is true if the job has exactly-once sinks.
	exactlyOnce bool
}

// ended returns ErrFinished if the newest attempt finished the job, and a refusal if it was
// canceled and deleted its checkpoints.
func (v *view) ended() error {
	r, ok := v.final[v.running]
	switch {
	case !ok || r.Kind != StoppedRecord:
		return nil
	case r.Outcome == Finished:
		return fmt.Errorf("%w: attempt %d committed its last output; --fresh starts from scratch", ErrFinished, r.Attempt)
	case r.Outcome == Canceled:
		return refuseOfferingScratch("attempt %d was cancelled and its checkpoints were deleted, as the retention setting requires; "+
			"--fresh starts from scratch: all input is read again and all output is published again", r.Attempt)
	}
	return nil
}

// candidate is a snapshot that the job may resume from.
type candidate struct {
	ref Ref
	// named is true if a ledger record names the snapshot, so that its absence is an error.
	named bool
	// found is nil if the snapshot is outside the job's directory or is missing.
	found *found
	// elsewhere is an external copy that a ledger record names, or nil. It is used if the snapshot
	// in the job's directory is corrupt, or if it is a savepoint that was made from that snapshot.
	elsewhere *Ref
}

// candidates lists the snapshots that the job may resume from, best first. The list is empty for a
// new job. Later entries are fallbacks for when the earlier ones are corrupt.
func (v *view) candidates() []candidate {
	var all []candidate
	for i := range v.found {
		f := &v.found[i]
		// A savepoint commits output only if the job stops with it, and then a record names it.
		isLiveCheckpoint := f.meta != nil && f.meta.Kind != snapshot.Savepoint && v.isLive(f.ref)
		// An unreadable snapshot may be the newest live one, so it must not be passed over silently.
		if isLiveCheckpoint || f.meta == nil {
			all = append(all, candidate{ref: f.ref, found: f})
		}
	}
	name := func(ref *Ref, rule Rules) {
		if ref == nil || v.without.off(rule) {
			return
		}
		for i := range all {
			// An unreadable snapshot has no identity, so only its path can match.
			f := all[i].found
			isUnreadableAtPath := f != nil && f.meta == nil && f.ref.Path == ref.Path
			if all[i].ref.Same(*ref) || isUnreadableAtPath {
				all[i].named = true
				if ref.External {
					all[i].elsewhere = ref
				}
				return
			}
		}
		all = append(all, candidate{ref: *ref, named: true})
	}
	// The listing can lack both of these: the savepoint of a stop, whose output may be committed, and the snapshot of
	// -s, which holds the job's state until the first checkpoint.
	name(v.final[v.running].Snapshot, FollowFinal)
	name(v.restored[v.running].Snapshot, FollowRestored)
	// Ids increase across attempts, and also past the id of a restored external snapshot. For equal
	// ids, a snapshot that a record names precedes an unreadable snapshot.
	slices.SortStableFunc(all, func(a, b candidate) int {
		if by := cmp.Compare(b.ref.ID, a.ref.ID); by != 0 || a.named == b.named {
			return by
		} else if a.named {
			return -1
		}
		return 1
	})
	return all
}

// live lists the references of all live snapshots known, ascending by id.
func (v *view) live() []Ref {
	var refs []Ref
	add := func(r Ref) {
		if v.isLive(r) && !slices.ContainsFunc(refs, r.Same) {
			refs = append(refs, r)
		}
	}
	for _, f := range v.found {
		if f.meta != nil {
			add(f.ref)
		}
	}
	for _, r := range v.finals() {
		add(r)
	}
	if from := v.restored[v.running].Snapshot; from != nil {
		add(*from)
	}
	slices.SortFunc(refs, func(a, b Ref) int { return cmp.Compare(a.ID, b.ID) })
	return refs
}

// checkExplicit returns a refusal if -s must not restore s. If rewind permits a rollback, warning
// describes its consequence.
func (v *view) checkExplicit(s *found, rewind bool) (warning string, err error) {
	for _, f := range v.found {
		// The attempt that has completed f may be paused, and may delete s after this attempt has verified it.
		isDeletedByF := f.meta != nil && v.wrote(f.ref) && slices.Contains(f.meta.Deletes, s.ref.Path)
		if isDeletedByF && !v.without.off(RefuseDeleted) {
			return "", refuse("%s is being deleted by the completion of %s and may be missing files", s.ref, f.ref)
		}
	}
	// The input of an open committable is not read again, so its output exists only in that transaction. Each case
	// is a way in which another attempt may have aborted the transaction, or may yet abort it.
	open := v.unproven(s)
	isSuperseded := v.wrote(s.ref) && !v.isLive(s.ref)
	switch {
	case v.isOfLostLedger(s) && len(open) > 0:
		if later := v.laterAttempt(s); later != nil {
			return "", refuse("%s may be superseded: its ledger was lost, and a later attempt wrote %s. "+
				"It holds %s that may have been aborted: their output would be permanently lost",
				s.ref, later.ref, v.opts.describe(open))
		}
	case !v.wrote(s.ref) && len(open) > 0 && !v.without.off(RefuseUnmarked):
		return "", v.refuseUnmarked(s, open)
	case isSuperseded && len(open) > 0 && !v.without.off(RefuseSuperseded):
		return "", refuse("%s is superseded: %s. It holds %s that may have been aborted: their output would be permanently lost", s.ref, v.whySuperseded(s), v.opts.describe(open))
	}
	if !v.exactlyOnce {
		return "", nil
	}
	behind := v.rolledBackBy(s)
	if len(behind) == 0 || v.without.off(AskBeforeRewind) {
		return "", nil
	}
	cost := fmt.Sprintf("%s does not include the progress of %s: output committed since then is written again, and exactly-once sinks publish it twice", s.ref, joinRefs(behind))
	if !rewind {
		return "", refuse("%s. Add --rewind to accept the duplicates", cost)
	}
	return cost, nil
}

// rolledBackBy lists the snapshots that restoring s would roll back: live snapshots other than s and
// its ancestors, and later snapshots that may be live.
func (v *view) rolledBackBy(s *found) []Ref {
	refs := slices.DeleteFunc(v.live(), func(r Ref) bool {
		return r.Same(s.ref) || v.isAncestor(r, s.ref)
	})
	// The ids of another job say nothing about which snapshot is later.
	isForeign := !v.wrote(s.ref) && s.ref.External
	for _, f := range v.found {
		// The ledger cannot judge an unreadable snapshot, nor any snapshot if it has no restored record.
		mayBeLive := f.meta == nil || v.running == 0
		if !mayBeLive || f.ref.Same(s.ref) {
			continue
		}
		if v.isLater(&f, s) || isForeign {
			refs = append(refs, f.ref)
		}
	}
	slices.SortFunc(refs, func(a, b Ref) int { return cmp.Compare(a.ID, b.ID) })
	return refs
}

// unproven returns, by operator, the committables of s that are not known to be committed. Proof is
// the commit marker, a ledger record, or a descendant of s that no longer lists the committable.
// Accepted losses are left out.
func (v *view) unproven(s *found) map[string][]snapshot.Committable {
	provenByRecord := v.wrote(s.ref) && v.provesCommitted(s.ref)
	if s.committed || provenByRecord {
		return nil
	}
	open := map[string][]snapshot.Committable{}
	for _, op := range s.meta.Operators {
		for _, c := range op.Committables {
			if !v.accepted[keyOf(op.ID, c)] && !v.dropped(s.ref, op.ID, c) {
				open[op.ID] = append(open[op.ID], c)
			}
		}
	}
	return open
}

// hasAcceptedLoss reports whether the user accepted the loss of a committable of s.
func (v *view) hasAcceptedLoss(s *found) bool {
	return slices.ContainsFunc(s.meta.Operators, func(op snapshot.Operator) bool {
		return slices.ContainsFunc(op.Committables, func(c snapshot.Committable) bool { return v.accepted[keyOf(op.ID, c)] })
	})
}

// dropped reports whether a descendant of s no longer lists the committable. That proves the commit, because each
// snapshot lists all committables whose commit has not returned. A larger id does not suffice: an attempt that has
// restored an older snapshot than s never had the committable.
func (v *view) dropped(s Ref, op string, c snapshot.Committable) bool {
	if v.without.off(ProveByLedger) {
		return false
	}
	return slices.ContainsFunc(v.found, func(f found) bool {
		laterByID := v.without.off(ProveByDescent) && f.ref.ID > s.ID
		later := v.isAncestor(s, f.ref) || laterByID
		return f.meta != nil && later && !lists(f.meta, op, c)
	})
}

func lists(m *snapshot.Metadata, op string, c snapshot.Committable) bool {
	for _, o := range m.Operators {
		if o.ID == op && slices.ContainsFunc(o.Committables, func(d snapshot.Committable) bool {
			return d.Checkpoint == c.Checkpoint && d.Subtask == c.Subtask && bytes.Equal(d.Data, c.Data)
		}) {
			return true
		}
	}
	return false
}

func joinRefs(refs []Ref) string {
	if len(refs) == 0 {
		return "none"
	}
	parts := make([]string, len(refs))
	for i, r := range refs {
		parts[i] = r.String()
	}
	return strings.Join(parts, ", ")
}

package command

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/twophase"
)

// Each transaction of kafka.ExactlyOnce ends with a marker that passes all earlier output of its subtask. If it is
// committed before an earlier transaction, recovery takes that for published, and its output is lost.

// predecessors returns the earlier transactions of e's subtask that are not committed, as far as they may have copies.
// listed must include the ended transactions that the brokers remember.
func (r *txnIndex) predecessors(e txnInfo, listed []kafka.ListedTransaction) []identity {
	if e.status == unclear {
		return listedPredecessors(e, listed)
	}
	own, isHeld := r.held[identityOf(e.Transaction)]
	var earlier []identity
	for id, h := range r.held {
		// A transaction that no snapshot lists is newer than all that one lists.
		precedes := sameSubtask(h.name, e.Name) && (!isHeld || h.checkpoint < own.checkpoint)
		if !precedes || !h.snap.Restorable || !h.txn.HasCopy() {
			continue
		}
		isCommitted := func(l kafka.ListedTransaction) bool { return l.ID == id.id && l.Outcome(h.txn) == "committed" }
		if !slices.ContainsFunc(listed, isCommitted) {
			earlier = append(earlier, id)
		}
	}
	return earlier
}

// listedPredecessors is predecessors without a snapshot. The brokers still know each such transaction, because a
// writer reuses only the ids of committed transactions. They may not report when an aborted one began.
func listedPredecessors(e txnInfo, listed []kafka.ListedTransaction) (earlier []identity) {
	for _, l := range listed {
		uncommitted := l.State == "Ongoing" || l.State == "PrepareAbort" || l.State == "CompleteAbort"
		if uncommitted && l.ID != e.ID && sameSubtask(l.Name, e.Name) && beganBefore(l.Opened, e.Opened) {
			earlier = append(earlier, identityOf(l.Transaction))
		}
	}
	return earlier
}

func beganBefore(a, b time.Time) bool { return a.IsZero() || a.Before(b) }

func sameSubtask(a, b twophase.Name) bool {
	a.Slot, b.Slot = 0, 0
	return a == b
}

// sortForCommit puts each transaction after its predecessors, each of which has fewer predecessors itself.
func sortForCommit(all []txnInfo) {
	slices.SortStableFunc(all, func(a, b txnInfo) int { return cmp.Compare(len(a.predecessors), len(b.predecessors)) })
}

// checkPredecessors returns an error unless this run has committed all predecessors of e.
func (e txnInfo) checkPredecessors(committed map[identity]bool) error {
	for _, id := range e.predecessors {
		if !committed[id] {
			return fmt.Errorf("%s follows %s, which is not committed, and its commit would keep recovery from publishing that output: "+
				"commit the earlier transaction first, or start the job, which publishes both; --accept-loss commits it regardless", e.ID, id.id)
		}
	}
	return nil
}

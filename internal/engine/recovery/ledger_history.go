package recovery

import (
	"math"
	"slices"

	"github.com/weirstream/weir/connector"
)

// history indexes the records of a ledger by attempt. Its methods do no I/O on the job's storage.
type history struct {
	claims   claims
	restored map[int64]Record
	// final is the newest stopping or stopped record of each attempt.
	final map[int64]Record
	// accepted holds the committables whose loss the user accepted.
	accepted map[lossKey]bool
	// resolved holds the snapshots with an accepted loss. All their other committables were
	// committed before the loss was recorded.
	resolved []Ref
	// claimed is the newest attempt with a claim, and running is the newest attempt with a restored
	// record. Each is 0 if there is no such attempt.
	claimed, running int64
	// freshID is the first snapshot id of the newest attempt that applied --fresh, or 0.
	freshID int64

	// summarized is the newest attempt that a summary covers, 0 without a summary.
	// The maps above may lack attempts before it. summarizedID and links are the
	// summary's LargestID and Links.
	summarized, summarizedID int64
	links                    map[int64]Record

	without Rules
}

// claims holds the ledger's claim records by attempt.
type claims map[int64]Record

func newHistory(records []Record) *history {
	h := &history{claims: map[int64]Record{}, restored: map[int64]Record{}, final: map[int64]Record{}, accepted: map[lossKey]bool{}}
	for _, r := range records {
		switch r.Kind {
		case ClaimRecord:
			h.claims[r.Attempt] = r
			h.claimed = max(h.claimed, r.Attempt)
		case RestoredRecord:
			h.restored[r.Attempt] = r
			h.running = max(h.running, r.Attempt)
			h.freshID = max(h.freshID, r.NextID)
		case StoppingRecord, StoppedRecord:
			h.final[r.Attempt] = r
		case AcceptedLossRecord:
			h.resolved = append(h.resolved, *r.Snapshot)
			for _, l := range r.Losses {
				h.accepted[l.key()] = true
			}
		}
	}
	return h
}

// lineage returns the lineage that the next attempt continues, or "" if the ledger is empty. A
// directory that was moved gets a new lineage instead; see moved. A claim without a restored record
// has written nothing, so its lineage counts only while no attempt has a restored record.
func (h *history) lineage() string {
	if c, ok := h.claims[h.running]; ok {
		return c.Lineage
	}
	return h.claims[h.claimed].Lineage
}

// id identifies the ledger: it is the lineage of the first claim, or "" if there is no claim. It
// differs from the id of another directory's ledger, unless that is a copy, and from the id of a
// ledger that replaced a lost ledger in this directory.
func (h *history) id() string { return h.claims[1].Lineage }

// formerLineages returns the lineages of earlier claims other than the lineage of claim, each with
// its last attempt. It ignores claims made under another storage name, because the job may still be
// running there.
func (h *history) formerLineages(claim Record) []connector.FormerLineage {
	last := map[string]int64{}
	for n, c := range h.claims {
		switch {
		case n >= claim.Attempt, c.Lineage == claim.Lineage:
		case h.without.off(LeaveOthers):
			last[c.Lineage] = claim.Attempt - 1
		case sameStorage(c.Storage, claim.Storage):
			last[c.Lineage] = max(last[c.Lineage], n)
		}
	}
	var former []connector.FormerLineage
	for _, lineage := range sortedKeys(last) {
		former = append(former, connector.FormerLineage{Lineage: lineage, LastAttempt: last[lineage]})
	}
	return former
}

// wrote reports whether an attempt of this ledger wrote the snapshot.
func (h *history) wrote(r Ref) bool { return r.Lineage != "" && h.lineageOf(r.Attempt) == r.Lineage }

// lineageOf returns the lineage of an attempt, "" if the ledger has no such attempt.
// An attempt that a summary omits has the lineage of the next claim that is kept.
func (h *history) lineageOf(attempt int64) string {
	if c, ok := h.claims[attempt]; ok || attempt < 1 || attempt > h.summarized {
		return c.Lineage
	}
	return h.claims[h.after(attempt)].Lineage
}

// restoredOf returns the restored record of an attempt or, if a summary omits the
// attempt, the record that its link leads to. It is zero if there is neither.
func (h *history) restoredOf(attempt int64) Record {
	if r, ok := h.restored[attempt]; ok {
		return r
	}
	return h.links[attempt]
}

// continuesChain reports whether a restored record names a snapshot that an
// earlier attempt of this ledger wrote.
func (h *history) continuesChain(r Record) bool {
	return r.Snapshot != nil && r.Snapshot.Attempt < r.Attempt && h.wrote(*r.Snapshot)
}

// descends reports whether s is an ancestor of the snapshot with the given attempt and id: s is an
// earlier snapshot of that attempt, or is on the chain of snapshots from which the attempt was
// restored.
func (h *history) descends(attempt, id int64, s Ref) bool {
	for {
		if s.Attempt == attempt && h.wrote(s) {
			return s.ID < id
		}
		r := h.restoredOf(attempt)
		from := r.Snapshot
		switch {
		case from == nil:
			return false
		case from.Same(s):
			return true
		case !h.continuesChain(r):
			return false
		}
		// s.ID == from.ID of the same attempt is the case above.
		attempt, id = from.Attempt, from.ID
	}
}

// isAncestor reports whether s is known to descend from a. Within one attempt, that needs no ledger.
func (h *history) isAncestor(a, s Ref) bool {
	if a.sameAttempt(s) {
		return a.ID < s.ID
	}
	return h.wrote(s) && h.descends(s.Attempt, s.ID, a)
}

// isLive reports whether recovery may resume from s without flags: the newest attempt with a
// restored record wrote s or descends from it. All other snapshots are superseded.
func (h *history) isLive(s Ref) bool {
	if h.without.off(SupersedeByAttempt) {
		return h.wrote(s)
	}
	return h.running != 0 && h.descends(h.running, math.MaxInt64, s)
}

// engineOwns reports whether the engine may delete s. The snapshot must be live, and one of the
// following must hold:
//   - This ledger wrote it, and it is neither a snapshot that a user has chosen with -s nor an
//     ancestor of such a snapshot.
//   - The last -s that affected it claimed it (--claim-mode claim).
//
// A snapshot chosen with -s belongs to the user even if that attempt failed, because a restart
// before the first checkpoint resumes from the same snapshot without flags.
func (h *history) engineOwns(s Ref) bool {
	if !h.isLive(s) {
		return false
	}
	var named, claimed int64
	for attempt, r := range h.restored {
		c := r.Snapshot
		switch {
		case !r.Explicit || c == nil:
		case r.Claim:
			if c.Same(s) {
				claimed = max(claimed, attempt)
			}
		case c.Same(s), h.wrote(*c) && h.descends(c.Attempt, c.ID, s):
			named = max(named, attempt)
		}
	}
	isHandedOver := claimed > named
	isOwnAndNeverNamed := named == 0 && h.wrote(s)
	return isHandedOver || isOwnAndNeverNamed
}

// finals returns the final snapshots that records name, newest first.
func (h *history) finals() []Ref {
	var refs []Ref
	for _, r := range h.final {
		if r.Snapshot != nil {
			refs = append(refs, *r.Snapshot)
		}
	}
	slices.SortFunc(refs, func(a, b Ref) int { return int(b.Attempt - a.Attempt) })
	return refs
}

// provesCommitted reports whether a ledger record shows that all committables of s were committed,
// except for accepted losses.
func (h *history) provesCommitted(s Ref) bool {
	r, ok := h.final[s.Attempt]
	// A stopping record proves nothing, because it precedes the commits.
	stoppedWith := ok && r.Kind == StoppedRecord && r.Snapshot != nil && r.Snapshot.Same(s)
	return stoppedWith || slices.ContainsFunc(h.resolved, s.Same)
}

// largestID returns the largest snapshot id in the ledger.
func (h *history) largestID() int64 {
	id := h.summarizedID
	for _, records := range []map[int64]Record{h.restored, h.final} {
		for _, r := range records {
			id = max(id, r.LastPublished)
			if r.Snapshot != nil {
				id = max(id, r.Snapshot.ID)
			}
		}
	}
	return id
}

// IsLive reports whether recovery may resume from a snapshot, given all records of a ledger.
func IsLive(records []Record, s Ref) bool { return newHistory(records).isLive(s) }

// FinalSnapshot returns the snapshot with which the newest running attempt in records ends, or nil.
func FinalSnapshot(records []Record) *Ref {
	h := newHistory(records)
	return h.final[h.running].Snapshot
}

package recovery

import (
	"github.com/weirstream/weir/internal/storage"
)

// Claimant is an attempt with the StartOptions.Process that made it.
type Claimant struct {
	Attempt int64
	Process string
}

// knows reports whether the ledger has reached an attempt, and does not attribute it to another
// process. The summary omits the claims of old attempts.
func (h *history) knows(c Claimant) bool {
	claim, listed := h.claims[c.Attempt]
	isOfOtherProcess := listed && claim.Process != c.Process
	return h.claimed >= c.Attempt && !isOfOtherProcess
}

// newClaim returns this attempt's claim, given the ledger's current history.
func (s *starter) newClaim(h *history) (Record, error) {
	if c := h.claims[h.claimed]; s.After > 0 && c.Attempt > s.After && !s.madeClaim(c) {
		return Record{}, fencedBy(c, s.After)
	}
	if !h.knows(Claimant{s.After, s.Process}) {
		return Record{}, refuse("the ledger in %s has no record of attempt %d of this process: %v. %s. "+
			"Put the directory back; or %s; starting from scratch would duplicate output",
			s.Blobs, s.After, ErrLedgerGone, expiryHint, s.ledger.replaceChoice())
	}
	if !h.knows(s.Expected) {
		return Record{}, refuse("the cluster restores a checkpoint of attempt %d, but the ledger in %s has no such attempt. "+
			"Use the checkpoint directory of that attempt, or choose the state with -s PATH or --fresh", s.Expected.Attempt, s.Blobs)
	}
	r := Record{
		Version: RecordVersion, Kind: ClaimRecord, Attempt: h.claimed + 1, Time: s.Now(),
		Lineage: h.lineage(), Host: s.Host, PID: s.PID, Process: s.Process, Storage: storage.Identity(s.Blobs), Job: s.Job, AcceptLoss: s.AcceptLoss,
	}
	r.Reprocess = s.Reprocess
	if h.running == 0 && !s.req.Fresh {
		// The first start may have been killed before its restored record.
		r.Reprocess = r.Reprocess.Or(h.claims[h.claimed].Reprocess)
	}
	h.without = s.Without
	_, moved := h.moved(r.Storage)
	// Sinks name their transactions after the lineage. A copy of a directory must not abort those of the original.
	if r.Lineage == "" || moved || s.appliesFresh(h) {
		r.Lineage = withinLedger(s.NewLineage(), h.id())
	}
	if s.req != (RestoreRequest{}) {
		r.Request = s.req.stored()
	}
	return r, nil
}

// madeClaim reports whether a claim is of an earlier attempt of this process.
func (o *StartOptions) madeClaim(c Record) bool {
	if o.Process != "" {
		return c.Process == o.Process
	}
	return c.Process == "" && c.Host == o.Host && c.PID == o.PID
}

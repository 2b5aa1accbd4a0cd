package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/location"
)

// A job's directory holds its ledger, and with it the lineage that is part of transaction ids. If
// the directory is copied to another job name and both jobs run, they share a lineage and abort
// each other's transactions. A renamed directory is still one job, which may resume.

// checkCopy refuses to start if the directory was written under another job name and that job's
// ledger still claims one of this ledger's lineages. No flag overrides it, because every recovery
// aborts the transactions that earlier attempts of its ledger left open. It runs before the claim.
func (s *starter) checkCopy(ctx context.Context) error {
	h := s.ledger.history()
	var err error
	if s.formerNames, err = s.otherNames(ctx, h); err != nil {
		return err
	}
	for _, name := range s.formerNames {
		lineages, err := Lineages(ctx, s.Blobs, name)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(lineages, h.claims.lineage) {
			continue
		}
		here, there := location.Join(s.Blobs.String(), s.Job), location.Join(s.Blobs.String(), name)
		return refuse("%s was written by job %s, whose directory %s also exists: one is a copy of the other, including the ledger, and jobs started in both abort each other's transactions. "+
			"Choices: if this is job %s under a new name, move %s out of %s (no loss, no duplicates); "+
			"or, if job %s is meant to be a separate job, delete %s, which discards its progress since the copy, and start it with -s and a snapshot in %s whose output is committed, such as the final snapshot of a stop",
			here, name, there, name, there, s.Blobs, s.Job, here, there)
	}
	return nil
}

// lineage reports whether any claim has the lineage l.
func (c claims) lineage(l string) bool {
	for _, r := range c {
		if r.Lineage == l {
			return true
		}
	}
	return false
}

// otherNames returns the other job names under which the directory was written. It takes them from
// the claims, and from the snapshots if some claims are too old to hold a job name.
func (s *starter) otherNames(ctx context.Context, h *history) ([]string, error) {
	names := map[string]bool{}
	all := true
	for _, c := range h.claims {
		names[c.Job] = true
		all = all && c.Job != ""
	}
	if !all {
		dirs, err := directories(ctx, s.Blobs, s.Job)
		if err != nil {
			return nil, err
		}
		for id := range dirs {
			m, err := snapshot.Load(ctx, s.Blobs, snapshot.CheckpointDir(s.Job, id))
			switch {
			case err == nil && h.claims.lineage(m.Lineage):
				names[m.Job] = true
			case err != nil && !corrupt(err) && !errors.Is(err, snapshot.ErrNewer):
				return nil, err
			}
		}
	}
	delete(names, "")
	delete(names, s.Job)
	return sortedKeys(names), nil
}

// writtenAs returns the job name under which the directory was last written, or "" if it is
// unknown.
func (v *view) writtenAs() string {
	if c := v.claims[v.claimed]; c.Job != "" {
		return c.Job
	}
	for _, f := range slices.Backward(v.found) {
		if f.meta != nil && v.claims.lineage(f.meta.Lineage) {
			return f.meta.Job
		}
	}
	return ""
}

// Lineages returns the sorted lineages that the job's ledger claims, or nil if there is no ledger.
// It reads a corrupt ledger up to the first corrupt or missing record.
func Lineages(ctx context.Context, blobs storage.Blobs, job string) ([]string, error) {
	l := newLedger(blobs, job)
	if err := l.load(ctx); err != nil && !Fatal(err) {
		return nil, fmt.Errorf("check whether job %s shares the lineage: %w", job, err)
	}
	var lineages []string
	for _, c := range l.history().claims {
		if !slices.Contains(lineages, c.Lineage) {
			lineages = append(lineages, c.Lineage)
		}
	}
	slices.Sort(lineages)
	return lineages, nil
}

// moved returns the claim of the newest attempt with a restored record, and reports whether that
// attempt used another storage name, which means that the directory was moved or copied.
func (h *history) moved(storage string) (before Record, moved bool) {
	before, ok := h.claims[h.running]
	return before, ok && !sameStorage(before.Storage, storage) && !h.without.off(LineageByPlace)
}

// warnIfMoved logs a warning if the directory was moved, renamed or copied with its ledger. The
// lineage continues only if no other job can have it.
func (s *starter) warnIfMoved() {
	h := s.ledger.history()
	c, ok := h.claims[h.running]
	if !ok {
		return
	}
	job := c.Job
	switch {
	case job != "":
	case len(s.formerNames) > 0:
		job = s.formerNames[0]
	default:
		job = s.Job
	}
	before, now := location.Join(c.Storage, job), location.Join(s.claim.Storage, s.Job)
	switch _, moved := h.moved(s.claim.Storage); {
	case moved:
		s.Logger.Warn("the job's directory was written under another name. If it was copied and the job also runs in the old location, both jobs publish the same output. "+
			"Transactions that attempts in the old location left open are not aborted: if the directory was moved, they may block readers until they time out or you abort them (weir kafka-transactions)",
			"before", before, "now", now, "attempt", c.Attempt, "lineage before", c.Lineage, "lineage now", s.claim.Lineage)
	case job != s.Job:
		s.Logger.Info("the job's directory was written under another name; if this is a copy and the job still runs there, stop one of the two: "+
			"they share a lineage and abort each other's transactions", "before", before, "now", now, "attempt", c.Attempt)
	}
}

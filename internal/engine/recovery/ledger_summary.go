package recovery

import (
	"errors"
	"fmt"
	"slices"
)

const (
	// SummaryName is the name of the summary in the ledger's directory.
	SummaryName = "summary"
	// summaryVersion is the format version of the summaries that this package writes.
	summaryVersion = 1
)

// summary replaces the first records of a ledger for a start, so that the start
// need not read them. It is a cache: records never change, so a summary stays
// true whichever process wrote it and however old it is. Fencing does not use it.
//
// A summary keeps all records of the attempts that can still affect a decision
// and omits the other attempts. A start that meets a snapshot of an omitted
// attempt reads the whole ledger; see history.needsOmitted.
type summary struct {
	Version int `json:"version"`
	// Through is the number of the last record that the summary covers.
	Through int `json:"through"`
	// LargestID is the largest snapshot id in the covered records.
	LargestID int64 `json:"largest_id"`
	// Records are the kept records in ledger order. The last one is record
	// Through, which is a claim.
	Records []Record `json:"records"`
	// Links lead the chain of restores across omitted attempts.
	Links []link `json:"links,omitempty"`
}

// link skips a stretch of omitted attempts, each of which restored a snapshot of
// the next older one.
type link struct {
	// Attempt is the newest attempt of the stretch.
	Attempt int64 `json:"attempt"`
	// Restored is the restored record of the oldest attempt of the stretch.
	Restored Record `json:"restored"`
}

// history returns the history of the summary followed by later records. Only
// records of attempts below limit count.
func (s *summary) history(later []Record, limit int64) *history {
	h := newHistory(slices.DeleteFunc(slices.Concat(s.Records, later), func(r Record) bool { return r.Attempt >= limit }))
	if s.Through == 0 {
		return h
	}
	h.summarized, h.summarizedID = s.lastRecord().Attempt, s.LargestID
	h.links = map[int64]Record{}
	for _, l := range s.Links {
		h.links[l.Attempt] = l.Restored
	}
	return h
}

func (s *summary) lastRecord() Record { return s.Records[len(s.Records)-1] }

// summarize returns the summary of records, which end with the claim that has the
// number through. h is their history, and snapshots are the snapshots in the
// job's directory. h.needsOmitted(snapshots) must be false.
func summarize(records []Record, through int, h *history, snapshots []Ref) *summary {
	keep := h.attemptsToKeep(snapshots)
	for _, r := range records {
		if r.Kind == AcceptedLossRecord {
			keep[r.Attempt] = true
		}
	}
	s := &summary{Version: summaryVersion, Through: through, LargestID: h.largestID()}
	leadsToOmitted := func(r Record) bool { return h.continuesChain(r) && !keep[r.Snapshot.Attempt] }
	links := map[int64]Record{}
	for _, r := range records {
		if !keep[r.Attempt] {
			continue
		}
		s.Records = append(s.Records, r)
		if r.Kind != RestoredRecord || !leadsToOmitted(r) {
			continue
		}
		oldest := r
		for leadsToOmitted(oldest) {
			oldest = h.restoredOf(oldest.Snapshot.Attempt)
		}
		links[r.Snapshot.Attempt] = oldest
	}
	for _, attempt := range sortedKeys(links) {
		if r := links[attempt]; r.Kind == RestoredRecord {
			s.Links = append(s.Links, link{attempt, r})
		}
	}
	return s
}

// attemptsToKeep returns the attempts whose records a start may need. Their number
// depends on the snapshots that exist and on what operators have requested, not on
// the number of restarts.
func (h *history) attemptsToKeep(snapshots []Ref) map[int64]bool {
	keep := map[int64]bool{1: true, h.claimed: true, h.running: true}
	for _, ref := range h.relevant(snapshots) {
		if h.claims.lineage(ref.Lineage) {
			keep[ref.Attempt] = true
		}
	}
	// A request is carried out once, and messages name the restore point before it.
	lastOfLineage := map[string]int64{}
	var previous int64
	for _, n := range sortedKeys(h.restored) {
		if h.restored[n].Explicit {
			keep[n], keep[previous] = true, true
		}
		previous, lastOfLineage[h.claims[n].Lineage] = n, n
	}
	for _, n := range lastOfLineage {
		keep[n] = true
	}
	// The last claim of a series with one lineage, storage and job name stands for
	// the series; see lineageOf. A lineage that never restored has written nothing.
	attempts := sortedKeys(h.claims)
	for i := 1; i < len(attempts); i++ {
		c, next := h.claims[attempts[i-1]], h.claims[attempts[i]]
		changesLocation := c.Storage != next.Storage || c.Job != next.Job
		endsUsedLineage := c.Lineage != next.Lineage && lastOfLineage[c.Lineage] != 0
		if changesLocation || endsUsedLineage {
			keep[c.Attempt] = true
		}
	}
	return keep
}

// relevant returns the snapshots that a start may have to judge: the given ones,
// the one that the newest attempt restored, and those that requests have named.
func (h *history) relevant(snapshots []Ref) []Ref {
	refs := slices.Clone(snapshots)
	for n, r := range h.restored {
		if r.Snapshot != nil && (r.Explicit || n == h.running) {
			refs = append(refs, *r.Snapshot)
		}
	}
	return refs
}

// omits reports whether the summary has left out the attempt that wrote s.
func (h *history) omits(s Ref) bool {
	_, kept := h.claims[s.Attempt]
	covered := s.Attempt >= 1 && s.Attempt <= h.summarized
	return covered && !kept && h.claims.lineage(s.Lineage)
}

// needsOmitted reports whether judging the snapshots takes records that the
// summary has left out. If it is false, the history judges them as the whole
// ledger would.
func (h *history) needsOmitted(snapshots []Ref) bool {
	for _, r := range h.restored {
		if h.continuesChain(r) && h.omits(*r.Snapshot) && h.restoredOf(r.Snapshot.Attempt).Kind != RestoredRecord {
			return true
		}
	}
	return slices.ContainsFunc(h.relevant(snapshots), h.omits)
}

func (s *summary) encode() ([]byte, error) { return encodeChecked(s) }

// parseSummary is the inverse of encode.
func parseSummary(data []byte) (*summary, error) {
	var s summary
	if err := parseChecked(data, &s); err != nil {
		return nil, err
	}
	if err := s.check(); err != nil {
		return nil, err
	}
	return &s, nil
}

// maxRecordNumber is the largest record number that a summary may cover. It
// leaves room for later numbers in an int of any platform.
const maxRecordNumber = 1 << 30

func (s *summary) check() error {
	switch {
	case s.Version > summaryVersion:
		return fmt.Errorf("written by a newer version of Weir (summary version %d, this one reads up to %d)", s.Version, summaryVersion)
	case s.Version < 1 || len(s.Records) == 0 || s.Through < len(s.Records) || s.Through > maxRecordNumber:
		return fmt.Errorf("malformed: version %d, %d records through number %d", s.Version, len(s.Records), s.Through)
	case s.lastRecord().Kind != ClaimRecord:
		return errors.New("malformed: the last record is not a claim")
	}
	for _, r := range s.Records {
		if err := r.check(); err != nil {
			return err
		}
	}
	for _, l := range s.Links {
		if err := l.Restored.check(); err != nil {
			return err
		}
		if l.Restored.Kind != RestoredRecord || l.Restored.Attempt > l.Attempt {
			return fmt.Errorf("malformed: the link of attempt %d leads to a %s record of attempt %d", l.Attempt, l.Restored.Kind, l.Restored.Attempt)
		}
	}
	return nil
}

package recovery

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"

	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/storage"
)

// refusedName is the file in a job's directory that stores why starts were refused, for weir
// checkpoints to show. Recovery does not depend on it, so it may be lost.
const refusedName = "refused"

// refusalsKept is the number of recent refusals that the file keeps. It also keeps the newest
// refusal for lost transactions, if that is older.
const refusalsKept = 20

// refusedStarts is the content of the file, oldest refusal first. Version 1 held a single refusal
// without a lineage.
type refusedStarts struct {
	Version  int            `json:"version"`
	Refusals []refusedStart `json:"refusals"`
}

// refusedStart is a start that was refused.
type refusedStart struct {
	Attempt int64  `json:"attempt"`
	Lineage string `json:"lineage,omitempty"`
	// Time is in ms since the epoch.
	Time int64  `json:"time"`
	Why  string `json:"why"`
	// Losses is the snapshot that holds lost transactions, or nil if the refusal had another cause.
	// Unknown is true if some have an unknown outcome, which may become known later.
	Losses  *Ref `json:"losses,omitempty"`
	Unknown bool `json:"unknown,omitempty"`
}

// recordRefusal adds a fatal error that occurred after the claim, such as a refusal or an
// incompatible snapshot, to the file of refusals.
func (s *starter) recordRefusal(ctx context.Context, err error) {
	if !Fatal(err) || errors.Is(err, ErrFinished) || fenced(err) || s.claim.Attempt == 0 {
		return
	}
	n := refusedStart{Attempt: s.claim.Attempt, Lineage: s.claim.Lineage, Time: s.Now(), Why: redact.Message(whyRefused(err))}
	var loss *LossError
	if errors.As(err, &loss) {
		n.Losses = &loss.Snapshot
		n.Unknown = slices.ContainsFunc(loss.Losses, func(l Loss) bool { return l.Outcome == Unknown })
	}
	before, failed := readRefusals(ctx, s.Blobs, s.Job)
	if failed == nil {
		failed = s.Blobs.Put(ctx, path.Join(s.Job, refusedName), func(w io.Writer) error {
			_, err := w.Write(encodeRefusals(append(before, n)))
			return err
		})
	}
	if failed != nil {
		s.Logger.Warn("cannot store the reason for the refusal; weir checkpoints will not show it", "error", failed)
	}
}

// encodeRefusals encodes the file of refusals, without the entries that are too old to keep.
func encodeRefusals(all []refusedStart) []byte {
	old := max(0, len(all)-refusalsKept)
	kept := all[old:]
	forLosses := func(n refusedStart) bool { return n.Losses != nil }
	if !slices.ContainsFunc(kept, forLosses) {
		for _, n := range slices.Backward(all[:old]) {
			if forLosses(n) {
				kept = slices.Insert(slices.Clone(kept), 0, n)
				break
			}
		}
	}
	data, err := json.MarshalIndent(refusedStarts{Version: 2, Refusals: kept}, "", "  ")
	if err != nil {
		return nil // strings and numbers do not fail
	}
	return append(data, '\n')
}

// readRefusals returns the stored refusals, or nil if the file is missing or malformed.
func readRefusals(ctx context.Context, blobs storage.Blobs, job string) ([]refusedStart, error) {
	data, err := blobs.Get(ctx, path.Join(job, refusedName))
	if errors.Is(err, storage.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read why starts were refused: %w", err)
	}
	return parseRefusals(data), nil
}

func parseRefusals(data []byte) []refusedStart {
	var all struct {
		refusedStarts
		refusedStart
	}
	if err := json.Unmarshal(data, &all); err != nil {
		return nil
	}
	switch all.Version {
	case 1:
		return []refusedStart{all.refusedStart}
	case 2:
		return all.Refusals
	}
	return nil
}

// addRefusals attaches each stored refusal to its attempt. The newest refusal for lost transactions
// also applies to the next start, if that resumes from the same snapshot and the snapshot still has
// uncommitted committables. Refusals from an earlier ledger that was lost are ignored.
func (t *Timeline) addRefusals(all []refusedStart) {
	refused := map[int64]bool{}
	var loss *refusedStart
	for i := range all {
		n := all[i]
		i := slices.IndexFunc(t.Attempts, func(a TimelineAttempt) bool {
			lineageMatches := a.Lineage == n.Lineage || n.Lineage == "" // Version 1 has no lineage.
			return a.Attempt == n.Attempt && lineageMatches && a.Claimed.UnixMilli() <= n.Time
		})
		if i < 0 {
			continue
		}
		at := timeOf(n.Time)
		a := &t.Attempts[i]
		a.End, a.Ended, a.Refused = "refused", &at, n.Why
		refused[n.Attempt] = true
		if n.Losses != nil && t.Next.From != nil && n.Losses.Same(*t.Next.From) {
			loss = &n
		}
	}
	open := slices.ContainsFunc(t.Snapshots, func(s TimelineSnapshot) bool { return s.Next && len(s.Open) > 0 })
	passed := func(a TimelineAttempt) bool { return a.Attempt > loss.Attempt && a.Chose && !refused[a.Attempt] }
	if loss == nil || !open {
		return
	}
	// An unknown outcome may have become known, if a later attempt was not refused.
	mayBeResolved := loss.Unknown && slices.ContainsFunc(t.Attempts, passed)
	if !mayBeResolved {
		t.Next.Last, t.Next.Reason = loss.Attempt, loss.Why
	}
}

package recovery

import (
	"context"
	"fmt"
	"log/slog"
	"slices"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/killpoint"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// Attempt is one run of a job between restarts. It has claimed the job in the ledger and has chosen
// the snapshot to restore.
type Attempt struct {
	Lineage string
	Number  int64
	// FormerLineages are the other lineages of earlier attempts that used the same storage name.
	FormerLineages []connector.FormerLineage
	// Restored is the snapshot to restore, or nil for empty state. RestoredDir is its directory in
	// RestoredBlobs.
	Restored      *snapshot.Metadata
	RestoredDir   string
	RestoredBlobs storage.Blobs
	// Share is true if this attempt's checkpoints may refer to the shared files of Restored,
	// because it is in the job's directory and the engine owns it.
	Share bool
	// FollowsStop is true if the job has stopped with Restored, and is not known to have written output since.
	// Rewound is true if this or an earlier attempt has restored it with --rewind. At most one is true.
	FollowsStop, Rewound bool
	// NextID is the id of the attempt's first checkpoint.
	NextID int64
	// Reprocess holds the times of the run that the attempt continues. StartOptions.Prepare may replace
	// them, and the ledger records the result.
	Reprocess snapshot.Reprocess
	// LedgerID identifies the ledger. It never changes and is cached here, so that reading it does not wait
	// for the ledger's lock, which is held during storage requests.
	LedgerID string
	// Owned holds the ids of earlier checkpoints that the engine may delete, in ascending order.
	Owned []int64
	// OwnedTimes has the times in milliseconds at which those in the job's directory were triggered.
	OwnedTimes map[int64]int64
	// Claimed holds the locations of the owned snapshots outside the job's directory.
	Claimed map[int64]Location
	// SharedRefs counts the references to shared files from the snapshots in the job's directory.
	SharedRefs *SharedRefs

	ledger *ledger
	now    func() int64
	log    *slog.Logger
	// starter has chosen Restored, and from is its choice.
	starter *starter
	from    origin
	// previous is the restore point before -s or --fresh changed it in the attempt changedBy. It is
	// nil if there was none, if it equals Restored, or if the job has made progress since.
	previous  *candidate
	changedBy int64
	// open holds, by operator, the restored committables that are not known to be committed.
	open map[string][]snapshot.Committable
	// lastPublished is the largest checkpoint id in the output that CheckDestinations has accepted, or 0.
	lastPublished int64
	// receipts are those that exist, as far as the attempt knows.
	receipts []Ref
}

// nextID returns an id larger than all ids in the directory and in the ledger. That includes the ids of unfinished
// and deleted snapshots, because sinks may still have transactions or files of them. Only an id without a trace can recur.
func (s *starter) nextID() int64 {
	largest := s.view.largestID()
	for id := range s.dirs {
		largest = max(largest, id)
	}
	for _, r := range s.view.receipts {
		largest = max(largest, r.ID)
	}
	return largest + 1
}

func (s *starter) attempt(from origin) *Attempt {
	a := &Attempt{
		Lineage: s.claim.Lineage, Number: s.claim.Attempt, FormerLineages: s.view.formerLineages(s.claim), ledger: s.ledger, LedgerID: s.view.id(), now: s.Now, log: s.Logger,
		NextID: s.nextID(), Reprocess: s.storedTimes(from), starter: s, from: from, receipts: slices.Clone(s.view.receipts),
	}
	a.previous, a.changedBy = s.previousRestorePoint(from)
	if from.found != nil {
		a.Restored = from.meta
		a.RestoredBlobs = from.blobs
		a.RestoredDir = from.dir
		// A snapshot from another directory may have a larger id than this directory has seen.
		a.NextID = max(a.NextID, from.meta.ID+1)
		a.open = s.view.unproven(from.found)
		appliesRewind := from.explicit && s.req.Rewind
		a.Rewound = appliesRewind || s.view.rewoundTo(from.ref)
		a.FollowsStop = !a.Rewound && s.view.followsStop(from.found)
	}
	return a
}

// Fresh reports whether the attempt has applied --fresh.
func (a *Attempt) Fresh() bool { return a.from.explicit && a.from.found == nil }

// Borrowed reports whether the attempt restores a snapshot that -s has named, or one outside the job's directory.
func (a *Attempt) Borrowed() bool {
	return a.from.found != nil && (a.from.explicit || a.from.ref.External)
}

// StillNewest reads the ledger and returns ErrFenced if a newer attempt has claimed the job. It
// returns another error if the ledger cannot be read or was replaced. It is safe for concurrent
// use.
func (a *Attempt) StillNewest(ctx context.Context) error {
	return a.ledger.stillNewest(ctx, a.Number)
}

// RecordEnd appends a record about how the attempt ends.
func (a *Attempt) RecordEnd(ctx context.Context, kind RecordKind, last *Ref, outcome Outcome) error {
	return a.ledger.append(ctx, Record{
		Version: RecordVersion, Kind: kind, Attempt: a.Number, Time: a.now(), Snapshot: last, Outcome: outcome,
	})
}

// ResolveSinks commits the restored committables of all sinks, and only then lets each committer
// abort the other transactions that earlier attempts left open. committers is keyed by operator id.
//
// It returns a *LossError if committables are lost and StartOptions.AcceptLoss does not name the
// snapshot. It refuses a job that lacks a sink whose committables are not known to be committed.
func (a *Attempt) ResolveSinks(ctx context.Context, committers map[string]stage.Committer) error {
	if err := a.checkSinksPresent(committers); err != nil {
		a.starter.recordRefusal(ctx, err)
		return err
	}
	killpoint.Reach("resolve.begin")
	if err := a.commitRestored(ctx, committers); err != nil {
		a.starter.recordRefusal(ctx, err)
		return err
	}
	a.markRestored(ctx)
	killpoint.Reach("resolve.committed")
	// No sink sweeps until all have committed. A sweep takes each open transaction of an earlier attempt for
	// abandoned, even a transaction of another sink.
	stillNewest := func() error { return a.StillNewest(ctx) }
	for _, op := range sortedKeys(committers) {
		if err := committers[op].Sweep(ctx, stillNewest); err != nil {
			return fmt.Errorf("prepare sink %s, and abort its open transactions if it has any: %w", op, err)
		}
	}
	killpoint.Reach("resolve.swept")
	return nil
}

// payloads orders committables by checkpoint and subtask and takes their data.
func payloads(cs []snapshot.Committable) [][]byte {
	slices.SortStableFunc(cs, CompareCommittables)
	data := make([][]byte, len(cs))
	for i, c := range cs {
		data[i] = c.Data
	}
	return data
}

package recovery

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/killpoint"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/state/download"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// StartOptions configures the recovery of one attempt; see Start.
type StartOptions struct {
	// Job is the name of the job, and of its directory in Blobs.
	Job   string
	Blobs storage.Blobs
	// RestorePath is the snapshot of -s, or "" to resume from the newest snapshot. It must be
	// absolute, so that it means the same at the next start.
	RestorePath string
	// OpenPath opens the storage of a snapshot outside Blobs; dir is its
	// directory there. It is called for RestorePath and for external paths
	// that the ledger names.
	OpenPath func(path string) (blobs storage.Blobs, dir string, err error)
	// ReadThrough returns the storage through which the data files of a snapshot in Blobs are read, such
	// as one with a local copy. It is called once the files are known to exist. It may be nil.
	ReadThrough func(blobs storage.Blobs, dir string, m *snapshot.Metadata) storage.Blobs
	// Claim gives the engine ownership of the snapshot at RestorePath: retention deletes it, and if
	// it is in the job's directory, new checkpoints may refer to its shared files. Otherwise the
	// user keeps the snapshot, and the job does not depend on it after its first checkpoint.
	Claim bool
	// Rewind accepts that rolling back to RestorePath duplicates output. Fresh starts from scratch
	// and excludes RestorePath.
	Rewind, Fresh bool
	// Nth is the N of --rewind=N and --fresh=N, which repeats a request that was already applied. 0
	// and 1 both mean no number.
	Nth int
	// AcceptLoss is the id of a snapshot whose committables may be abandoned if they are lost or
	// their outcome is unknown, or 0. RestorePath may name that snapshot although it lacks acknowledged
	// records. It applies to no other snapshot, so a supervisor that repeats the flag accepts no new loss.
	AcceptLoss int64
	// Reprocess holds the times that the configuration sets.
	Reprocess snapshot.Reprocess
	// Verify replaces snapshot.Verify, so that the host can keep what it reads. It is called for each snapshot that the
	// attempt tries, and must cover all files of it. It may be nil.
	Verify func(ctx context.Context, claim Record, s download.Snapshot) error
	// Prepare is called after the snapshot is chosen and loaded, and before the choice is recorded
	// in the ledger. It checks that the job is compatible with a.Restored and returns the
	// committers by operator id. It must change nothing that outlives the process. It may be nil.
	Prepare func(ctx context.Context, a *Attempt) (map[string]stage.Committer, error)
	// Describer describes splits and committables in messages. It may be nil.
	Describer Describer
	// After is the previous attempt of this process, or 0 for its first attempt. If another process
	// has claimed the job since, Start returns ErrFenced: a restart must not take the job back.
	After int64
	// Expected is an attempt that the ledger must have, unless it is zero. A cluster sets it when it
	// restores a checkpoint of its own, which holds no state.
	Expected Claimant
	// ExactlyOnceSinks is true if the job has exactly-once sinks.
	ExactlyOnceSinks bool
	// Host and PID go into the claim. Default: this process.
	Host string
	PID  int
	// Process distinguishes processes with the same Host and PID, as in containers. A caller that
	// uses After must set it to a random value that is constant for the process. The processes that
	// a cluster starts for one job share a value, and count as one process.
	Process string
	// Now is the wall clock in ms since the epoch. Default: the system's.
	Now func() int64
	// NewLineage returns a new lineage id of letters and digits. Default: random.
	NewLineage func() string
	// Logger receives the log of recovery. Nil discards it.
	Logger *slog.Logger

	// Without disables safety rules. Only tests set it.
	Without Rules
	// SummaryEvery replaces the number of records at which a start writes a new summary of the ledger,
	// unless it is 0. Only tests set it.
	SummaryEvery int
}

// BlobsFor returns the storage from which the snapshot m in the directory dir of Blobs is restored.
func (o *StartOptions) BlobsFor(dir string, m *snapshot.Metadata) storage.Blobs {
	if o.ReadThrough == nil {
		return o.Blobs
	}
	return o.ReadThrough(o.Blobs, dir, m)
}

// Claimant is an attempt with the StartOptions.Process that made it.
type Claimant struct {
	Attempt int64
	Process string
}

// knows reports whether the ledger has reached an attempt, and does not attribute it to another
// process. The summary omits the claims of old attempts.
func (h *history) knows(c Claimant) bool {
	claim, listed := h.claims[c.Attempt]
	return h.claimed >= c.Attempt && (!listed || claim.Process == c.Process)
}

func (o *StartOptions) ensureDefaults() {
	if o.Host == "" {
		o.Host, _ = os.Hostname()
	}
	if o.PID == 0 {
		o.PID = os.Getpid()
	}
	if o.Now == nil {
		o.Now = wallClock
	}
	if o.NewLineage == nil {
		o.NewLineage = newLineage
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}

func wallClock() int64 { return time.Now().UnixMilli() }

func newLineage() string {
	var id [8]byte
	rand.Read(id[:]) // never fails
	return hex.EncodeToString(id[:])
}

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
	// receipts are those that exist, as far as the attempt knows.
	receipts []Ref
}

// Start runs recovery for a new attempt: it claims the job in the ledger, chooses and loads the
// snapshot to restore, and records the choice.
//
// The error wraps ErrFinished if the job has nothing left to do, ErrRefused if the user must make a
// decision, and ErrFenced if a newer attempt has claimed the job. For any error, Fatal reports
// whether a retry is pointless.
//
// The caller must call Attempt.ResolveSinks before any task starts.
func Start(ctx context.Context, o StartOptions) (*Attempt, error) {
	s, err := newStarter(o)
	if err != nil {
		return nil, err
	}
	return s.run(ctx)
}

func newStarter(o StartOptions) (*starter, error) {
	req := RestoreRequest{Path: o.RestorePath, Rewind: o.Rewind, Fresh: o.Fresh}
	if o.Nth > 1 && (o.Rewind || o.Fresh) {
		req.Nth = o.Nth
	}
	switch {
	case req.Rewind && req.Path == "":
		return nil, refuse("--rewind needs a snapshot to roll back to: add -s PATH")
	case req.Fresh && req.Path != "":
		return nil, refuse("--fresh starts from scratch and -s restores a snapshot: use only one of them")
	}
	o.ensureDefaults()
	s := &starter{StartOptions: o, req: req, ledger: newLedger(o.Blobs, o.Job)}
	s.verify = s.verifyForRestore
	s.ledger.without = o.Without
	if o.SummaryEvery > 0 {
		s.ledger.tuning.summaryEvery = o.SummaryEvery
	}
	return s, nil
}

// starter is the state of one call of Start. Inspect uses it too, without writing.
type starter struct {
	StartOptions
	req    RestoreRequest
	ledger *ledger
	claim  Record
	view   *view
	// ledgerRefused is set by Inspect if the ledger causes a refusal that -s cannot override.
	ledgerRefused bool
	// formerNames are the other job names under which the directory was written.
	formerNames []string
	// verify compares the checksums of data files.
	verify func(context.Context, origin) error
	// listed is the result of scan, and dirs is listed.Checkpoints.
	listed Listing
	dirs   map[int64]map[string]int64
}

// origin is the snapshot that an attempt restores, with its location.
type origin struct {
	*found // nil for empty state
	blobs  storage.Blobs
	dir    string
	// explicit is true if -s or --fresh made the choice.
	explicit bool
}

func (s *starter) run(ctx context.Context) (a *Attempt, err error) {
	if err = s.begin(ctx); err == nil {
		a, err = s.end(ctx)
	}
	err = s.ledger.wrapIfFenced(ctx, s.claim.Attempt, err)
	s.recordRefusal(ctx, err)
	return a, err
}

// begin checks the ledger, claims the job and scans its directory.
//
// The claim must precede the scan. An earlier attempt may still be running, and it reads the ledger after it has stored
// a checkpoint and before it commits. Either it sees the claim and commits nothing, or the scan sees its checkpoint.
func (s *starter) begin(ctx context.Context) (err error) {
	killpoint.Reach("start.begin")
	if err := s.ledger.load(ctx); err != nil {
		return s.refuseLedger(err)
	}
	if why := s.ledger.ignoredSummary; why != nil {
		s.Logger.Warn("the ledger's summary cannot be used, so this start reads all records; a new summary replaces it", "job", s.Job, "cause", why)
	}
	if err := s.checkLedger(ctx); err != nil {
		return err
	}
	if err := s.checkCopy(ctx); err != nil {
		return err
	}
	if _, listed := s.ledger.history().claims[s.Expected.Attempt]; s.Expected.Attempt > 0 && !listed {
		// The summary may omit the claim, whose process newClaim must compare.
		if err := s.ledger.expand(ctx); err != nil {
			return s.refuseLedger(err)
		}
	}
	if s.claim, err = s.ledger.claim(ctx, s.newClaim); err != nil {
		return err
	}
	killpoint.Reach("start.claimed")
	s.warnIfMoved()
	if err := s.scan(ctx); err != nil {
		return err
	}
	if err := s.ledger.writeSummary(ctx, s.view.readable()); err != nil && ctx.Err() == nil {
		s.Logger.Warn("the ledger's summary was not updated; the next start reads more records and tries again", "job", s.Job, "error", err)
	}
	return nil
}

// end chooses and loads the snapshot to restore, and appends the restored record.
//
// That record consumes the user's request and supersedes all other snapshots, so each check that may refuse the snapshot
// comes first. A refused start then leaves the job where it was.
func (s *starter) end(ctx context.Context) (*Attempt, error) {
	from, err := s.choose(ctx)
	if err != nil {
		return nil, fmt.Errorf("job %s in %s: %w", s.Job, s.Blobs, withScratchLoss(err, s.view.acknowledges()))
	}
	killpoint.Reach("start.chosen")
	a := s.attempt(from)
	if err := s.prepare(ctx, a); err != nil {
		return nil, err
	}
	restored := Record{
		Version: RecordVersion, Kind: RestoredRecord, Attempt: a.Number, Time: s.Now(), Explicit: from.explicit, Reprocess: a.Reprocess,
	}
	if s.req != (RestoreRequest{}) {
		restored.Request = s.req.stored()
	}
	if from.found != nil {
		restored.Snapshot = &from.ref
		restored.Claim = from.explicit && s.Claim
	} else if from.explicit {
		restored.NextID = a.NextID
	}
	if err := s.ledger.append(ctx, restored); err != nil {
		return nil, err
	}
	killpoint.Reach("start.recorded")
	a.Owned, a.Claimed = s.ownedCheckpoints(ctx)
	a.SharedRefs = s.countSharedRefs(ctx)
	a.Share = from.found != nil && !from.ref.External && s.ledger.history().engineOwns(from.ref)
	s.Logger.Info("job started", "job", s.Job, "lineage", a.Lineage, "attempt", a.Number, "from", describeOrigin(from))
	s.reportLeftovers(from)
	return a, nil
}

func describeOrigin(from origin) string {
	if from.found == nil {
		return "nothing"
	}
	return from.ref.String()
}

// newClaim returns this attempt's claim, given the ledger's current history.
func (s *starter) newClaim(h *history) (Record, error) {
	if c := h.claims[h.claimed]; s.After > 0 && c.Attempt > s.After && !s.madeClaim(c) {
		return Record{}, fencedBy(c, s.After)
	}
	if !h.knows(Claimant{s.After, s.Process}) {
		return Record{}, refuse("the ledger in %s has no record of attempt %d of this process: %v. Put the directory back; "+
			"starting from scratch would duplicate output", s.Blobs, s.After, ErrLedgerGone)
	}
	if !h.knows(s.Expected) {
		return Record{}, refuse("the cluster restores a checkpoint of attempt %d, but the ledger in %s has no such attempt. "+
			"Use the checkpoint directory of that attempt, or choose the state with -s PATH or --fresh", s.Expected.Attempt, s.Blobs)
	}
	s.dropOwnFresh(h)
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
	if r.Lineage == "" || moved || s.req.Fresh && h.appliedBy(s.req, nil) == 0 {
		r.Lineage = s.NewLineage()
	}
	if s.req != (RestoreRequest{}) {
		r.Request = s.req.stored()
	}
	return r, nil
}

// madeClaim reports whether a claim is of an earlier attempt of this process.
func (o *StartOptions) madeClaim(c Record) bool {
	return c.Process == o.Process && (o.Process != "" || c.Host == o.Host && c.PID == o.PID)
}

// choose selects the snapshot to restore and loads it. A request applies only once. For example, a supervisor repeats
// "run --fresh" after a crash, and the job must then resume instead of publishing all its output again.
func (s *starter) choose(ctx context.Context) (origin, error) {
	if s.req == (RestoreRequest{}) {
		return s.resume(ctx)
	}
	if attempt := s.view.appliedBy(s.req, nil); attempt != 0 {
		s.warnAlreadyApplied(attempt, nil)
		return s.resume(ctx)
	}
	if s.req.Fresh {
		return s.startFresh(ctx)
	}
	return s.restoreRequested(ctx)
}

// resume loads the newest live candidate. It falls back to an older candidate only if the job has
// no exactly-once sinks, and loses no acknowledged records. Such sinks may have committed the output of the newer
// candidate, which the older one would produce again.
func (s *starter) resume(ctx context.Context) (origin, error) {
	if err := s.view.ended(); err != nil {
		return origin{}, err
	}
	var tried []unusable
	for _, c := range s.view.candidates() {
		from, err := s.loadVerified(ctx, c)
		switch {
		case err == nil && len(tried) > 0 && s.view.acknowledgedLoss(from.found) != "":
			return origin{}, s.refuseUnusable(ctx, tried[0].ref, tried[0].err)
		case err == nil && from.ref.ID < s.view.receipt().ID:
			return origin{}, s.refuseReceipt(ctx, s.view.receipt())
		case err == nil:
			for _, skipped := range tried {
				s.Logger.Warn("the newest snapshot cannot be used; falling back to the previous one", "snapshot", skipped.ref.String(), "error", skipped.err)
			}
			return from, nil
		case c.named && len(tried) == 0 && (missing(err) || errors.Is(err, errReplaced)):
			return origin{}, s.refuseGone(c.ref, err)
		case errors.Is(err, snapshot.ErrNewer):
			return origin{}, s.refuseNewer(c.ref, err)
		case !corrupt(err) && !errors.Is(err, errReplaced):
			return origin{}, err
		case s.ExactlyOnceSinks:
			return origin{}, s.refuseUnusable(ctx, c.ref, err)
		}
		tried = append(tried, unusable{c.ref, err})
	}
	if len(tried) > 0 {
		return origin{}, s.refuseAll(ctx, tried)
	}
	if r := s.view.receipt(); r.ID > 0 {
		return origin{}, s.refuseReceipt(ctx, r)
	}
	return origin{}, nil
}

// startFresh applies --fresh, unless that could discard uncommitted output.
func (s *starter) startFresh(ctx context.Context) (origin, error) {
	if all := s.view.candidates(); len(all) > 0 {
		c := all[0]
		newest, err := s.load(ctx, c)
		switch {
		case missing(err), errors.Is(err, errReplaced):
			s.Logger.Warn("the snapshot that the job would resume from is missing", "snapshot", c.ref.String(), "error", err)
		case unreadable(err) && s.ExactlyOnceSinks:
			return origin{}, refuse("--fresh would drop %s, which cannot be read (%v): it may hold uncommitted output, which would never be published. "+
				"Choices: repair it, restore its files from a backup, or run the version of Weir that wrote it, and then start once without --fresh; %s", c.ref, err, s.deleteDirChoice())
		case unreadable(err):
		case err != nil:
			return origin{}, err
		default:
			if open := s.view.unproven(newest.found); len(open) > 0 {
				return origin{}, refuse("--fresh would drop %s, which holds %s not known to be committed: their output would never be published. "+
					"Start the job once without --fresh and suspend it, which commits them (no loss, no duplicates; if that run finds them lost, it needs --accept-loss %d). If the job cannot be started, %s",
					newest.ref, s.describe(open), newest.ref.ID, s.manualCommitHint())
			}
		}
	}
	if s.view.acknowledges() {
		s.Logger.Warn("--fresh discards the effect of all records that a source has acknowledged, and it cannot read them again")
	}
	return origin{explicit: true}, nil
}

// restoreRequested loads the snapshot that -s names.
func (s *starter) restoreRequested(ctx context.Context) (origin, error) {
	from, err := s.loadExternal(ctx, s.req.Path, nil)
	if err == nil {
		if attempt := s.view.appliedBy(s.req, &from.ref); attempt != 0 {
			s.warnAlreadyApplied(attempt, &from.ref)
			return s.resume(ctx)
		}
		// Judging an old snapshot, or explaining a superseded one, takes the whole ledger.
		if v := s.view; v.omits(from.ref) || v.wrote(from.ref) && !v.isLive(from.ref) {
			if err := s.expandLedger(ctx); err != nil {
				return origin{}, err
			}
		}
		from, err = s.preferLocalCopy(ctx, from)
	}
	switch {
	case errors.Is(err, snapshot.ErrNewer):
		return origin{}, refuse("-s %s: %v", s.req.Path, err)
	case unreadable(err):
		return origin{}, refuse("-s %s: %v. %s", s.req.Path, err, s.alternatives(ctx, from.found, err))
	case err != nil:
		return origin{}, fmt.Errorf("-s %s: %w", s.req.Path, err)
	}
	warning, err := s.view.checkExplicit(from.found, s.req.Rewind)
	if !jobcontext.From(ctx).DryRun {
		err = cmp.Or(s.checkAcknowledged(from.found), err) // The former names all flags that the restore needs.
	}
	if err != nil {
		return origin{}, fmt.Errorf("%w. %s", err, s.alternatives(ctx, from.found, nil))
	}
	if warning != "" {
		s.Logger.Warn("rewinding: " + warning)
	}
	from.explicit = true
	return from, nil
}

// preferLocalCopy verifies the snapshot that -s names. If the job's directory holds an intact copy
// of the same snapshot, it returns that copy instead. A savepoint that was made from a checkpoint has
// that checkpoint's identity, but may be edited, so it is no copy.
func (s *starter) preferLocalCopy(ctx context.Context, from origin) (origin, error) {
	for i := range s.view.found {
		f := &s.view.found[i]
		if f.meta == nil || !f.ref.Same(from.ref) || f.meta.Kind != from.meta.Kind {
			continue
		}
		own, err := s.loadVerified(ctx, candidate{ref: f.ref, found: f})
		if !corrupt(err) {
			return own, err
		}
		s.Logger.Warn("the job's directory holds a corrupt copy of the snapshot that -s names; using the path given to -s", "directory", f.ref.Path, "error", err)
	}
	return from, s.verify(ctx, from)
}

// nextID returns an id larger than all ids in the directory and in the ledger. An id is not used twice even if its
// snapshot is unfinished or deleted, because sinks may still have transactions or files of it.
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
		a.NextID = max(a.NextID, from.meta.ID+1)
		a.open = s.view.unproven(from.found)
		a.Rewound = from.explicit && s.req.Rewind || s.view.rewoundTo(from.ref)
		a.FollowsStop = !a.Rewound && s.view.followsStop(from.found)
	}
	return a
}

// Fresh reports whether the attempt has applied --fresh.
func (a *Attempt) Fresh() bool { return a.from.explicit && a.from.found == nil }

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

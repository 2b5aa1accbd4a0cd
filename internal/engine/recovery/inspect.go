package recovery

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/location"
)

// InspectOptions selects the job for Inspect.
type InspectOptions struct {
	Job   string
	Blobs storage.Blobs
	// OpenPath opens the external snapshots that the ledger names. If it is nil, they are not read.
	OpenPath func(path string) (blobs storage.Blobs, dir string, err error)
	// Verify reads all data files and compares their checksums, except for files that a running job
	// writes during the inspection. Otherwise only sizes are compared.
	Verify bool
}

// Timeline describes a job's directory: the job's attempts, what each restored and how it ended,
// and the snapshots with the way to restore each.
type Timeline struct {
	Job       string `json:"job"`
	Directory string `json:"directory"`
	// WrittenAs is the job name under which the directory was last written, if it differs from Job
	// because the directory was renamed or copied.
	WrittenAs string `json:"written_as,omitempty"`
	// LedgerCorruption names a missing or corrupt record that the ledger's summary
	// covers. Starts still succeed, but Attempts holds only what the summary keeps.
	LedgerCorruption string `json:"ledger_damage,omitempty"`
	// Lineage is the lineage that the next attempt continues.
	Lineage string `json:"lineage"`
	// ExactlyOnceSinks are the exactly-once sinks that appear in snapshots. The predictions about
	// restores assume that the job has no others.
	ExactlyOnceSinks []string           `json:"exactly_once_sinks"`
	Attempts         []TimelineAttempt  `json:"attempts"`
	Snapshots        []TimelineSnapshot `json:"snapshots"`
	// Unfinished are the checkpoint directories without _metadata, which are abandoned or still in
	// progress.
	Unfinished []UnfinishedSnapshot `json:"unfinished"`
	Losses     []AcceptedLoss       `json:"accepted_losses"`
	Next       NextStart            `json:"next_start"`
}

// TimelineAttempt describes one attempt of the job.
type TimelineAttempt struct {
	Attempt int64  `json:"attempt"`
	Lineage string `json:"lineage"`
	Host    string `json:"host"`
	PID     int    `json:"pid"`
	// Storage is the checkpoint directory under the name that the attempt used.
	Storage string    `json:"storage"`
	Claimed time.Time `json:"claimed"`
	// Flags are the flags that it was started with, "" for none.
	Flags string `json:"asked"`
	// Chose is true if the attempt recorded its restore point. From is the restored snapshot, or
	// nil for empty state.
	Chose bool `json:"chose"`
	From  *Ref `json:"from"`
	// End is a human-readable description of how the attempt ended, as far as that is known.
	End string `json:"end"`
	// Ended is the time at which the end was recorded, or nil.
	Ended *time.Time `json:"ended"`
	// Refused is the reason why the attempt was refused, if it is still stored.
	Refused string `json:"refused,omitempty"`
}

// TimelineSnapshot describes a snapshot and whether it can be restored.
type TimelineSnapshot struct {
	Ref
	Kind snapshot.Kind `json:"kind"`
	// Completed is when its _metadata was written.
	Completed time.Time `json:"completed"`
	// Bytes is the total size of the snapshot's files.
	Bytes int64 `json:"bytes"`
	// Committables is the number of committables in the snapshot. Open lists the committables that
	// are not known to be committed.
	Committables int               `json:"committables"`
	Open         []OpenCommittable `json:"open,omitempty"`
	// Committed is true if the snapshot has its commit marker.
	Committed bool `json:"committed"`
	// Restorable is true if the snapshot is live, that is, not superseded. Otherwise
	// WhyNotRestorable gives the reason.
	Restorable       bool   `json:"alive"`
	WhyNotRestorable string `json:"void,omitempty"`
	// Corruption is the reason why the snapshot is unreadable, or "" if the inspection found no
	// corruption.
	Corruption string `json:"damage,omitempty"`
	// Restore holds the flags that restore the snapshot, and Cost describes their consequence. Next
	// is true if a start without flags restores it. Refused is the reason why no flags can restore
	// it.
	Restore string `json:"restore,omitempty"`
	Next    bool   `json:"next"`
	Refused string `json:"refused,omitempty"`
	Cost    string `json:"cost,omitempty"`
	// Deletes are the snapshots that its completion deletes.
	Deletes []string `json:"deletes,omitempty"`
	// Leftover is true for a checkpoint that the retention will never delete. Needed is the reason why Prune
	// keeps it for the job, or "".
	Leftover bool   `json:"leftover,omitempty"`
	Needed   string `json:"needed,omitempty"`
}

// OpenCommittable is a committable that is not proven to be committed.
type OpenCommittable struct {
	Operator   string        `json:"operator"`
	Format     *codec.Format `json:"-"`
	Checkpoint int64         `json:"checkpoint"`
	Subtask    int           `json:"subtask"`
	Data       []byte        `json:"-"`
}

// UnfinishedSnapshot is a directory without _metadata.
type UnfinishedSnapshot struct {
	Path  string `json:"path"`
	Files int    `json:"files"`
	Bytes int64  `json:"bytes"`
}

// AcceptedLoss is a loss that a user accepted with --accept-loss.
type AcceptedLoss struct {
	Attempt  int64     `json:"attempt"`
	Time     time.Time `json:"time"`
	Host     string    `json:"host"`
	PID      int       `json:"pid"`
	Snapshot Ref       `json:"snapshot"`
	Losses   []Loss    `json:"losses"`
	Note     string    `json:"note"`
}

// NextStart predicts what a start without flags would do.
type NextStart struct {
	// Step is one of the constants below.
	Step NextStep `json:"does"`
	// From is the snapshot that the job would resume from.
	From *Ref `json:"from"`
	// Reason explains a refusal, or why nothing is left to do.
	//
	// Last is the attempt that was refused because From holds lost transactions, or 0. The next
	// attempt will be refused too, unless the user makes a decision.
	//
	// Ledger is true if the ledger causes the refusal. The verdicts on the snapshots are then
	// uncertain.
	Reason string `json:"why,omitempty"`
	Last   int64  `json:"last_refused,omitempty"`
	Ledger bool   `json:"ledger,omitempty"`
}

// NextStep is what a start without flags would do.
type NextStep string

// The values of NextStep. They appear in JSON output and must not change.
const (
	Resumes     NextStep = "goes on"
	StartsEmpty NextStep = "begins from nothing"
	HasFinished NextStep = "has finished"
	// WasCanceled means that a start is refused because the job was canceled and its checkpoints
	// were deleted. All their output had been committed.
	WasCanceled NextStep = "was canceled"
	IsRefused   NextStep = "is refused"
	// Undetermined means that the job resumes from an external snapshot that cannot be read now,
	// for example because access is denied. NextStart.Reason holds the error.
	Undetermined NextStep = "cannot be told"
)

// Jobs returns the sorted names of the jobs that have a directory in blobs. own is true if blobs is
// itself the directory of a job.
func Jobs(ctx context.Context, blobs storage.Blobs) (jobs []string, own bool, err error) {
	seen := map[string]bool{}
	ofJob := func(parts []string) bool {
		if len(parts) != 2 {
			return false
		}
		isLedgerRecord := parts[0] == LedgerName && IsRecord(parts[1])
		return isLedgerRecord || IsCheckpoint(parts[0])
	}
	err = blobs.List(ctx, "", func(name string, _ int64) error {
		parts := strings.Split(name, "/")
		own = own || ofJob(parts)
		if ofJob(parts[1:]) {
			seen[parts[0]] = true
		}
		return nil
	})
	return sortedKeys(seen), own, err
}

// maxScans limits how often Inspect scans a directory in which a running job deletes snapshots
// during the scan.
const maxScans = 20

// Inspect returns a job's attempts, its snapshots and the snapshot that recovery would choose. It
// is read-only and may run while the job does. A corrupt ledger is reported in the result; only
// storage failures return an error.
func Inspect(ctx context.Context, o InspectOptions) (*Timeline, error) {
	_, t, err := o.inspect(ctx)
	return t, err
}

// inspect is Inspect, and also returns the scan that the timeline describes.
func (o InspectOptions) inspect(ctx context.Context) (*starter, *Timeline, error) {
	check := unverified
	if o.Verify {
		var err error
		if check, err = verifyAll(ctx, o.recovery()); err != nil {
			return nil, nil, err
		}
	}
	for n := 1; ; n++ {
		s := o.recovery()
		s.verify = check
		t, err := s.timeline(ctx)
		if err != nil {
			return nil, nil, err
		}
		gone, err := s.deletedDuringScan(ctx, t)
		switch {
		case err != nil:
			return nil, nil, err
		case len(gone) == 0:
			return s, t, nil
		case n == maxScans:
			return s, t, o.dropDeleted(ctx, t, gone)
		}
	}
}

// dropDeleted corrects t for a job that deletes snapshots faster than Inspect can scan them. It
// removes the deleted snapshots and predicts that the job resumes from the currently newest
// snapshot, without checking that snapshot.
func (o InspectOptions) dropDeleted(ctx context.Context, t *Timeline, gone map[string]bool) error {
	t.Snapshots = slices.DeleteFunc(t.Snapshots, func(s TimelineSnapshot) bool { return !s.External && gone[s.Path] })
	s := o.recovery()
	if err := s.ledger.load(ctx); err != nil {
		return err
	}
	if err := s.scan(ctx); err != nil {
		return err
	}
	if all := s.view.candidates(); len(all) > 0 {
		t.Next = NextStart{Step: Resumes, From: &all[0].ref}
	}
	for i := range t.Snapshots {
		if one := &t.Snapshots[i]; one.Next {
			one.Next = false
			one.Restore = ""
			one.Refused = "a newer snapshot was completed during the inspection"
		}
	}
	return nil
}

func (o InspectOptions) recovery() *starter {
	so := StartOptions{Job: o.Job, Blobs: o.Blobs, OpenPath: o.OpenPath}
	so.ensureDefaults()
	return &starter{StartOptions: so, ledger: newLedger(o.Blobs, o.Job), verify: unverified}
}

// deletedDuringScan returns the directories of the snapshots that were deleted during the scan. It
// checks only if t reports a refusal or corruption, which such a deletion may have caused. A
// deletion removes _metadata first.
func (s *starter) deletedDuringScan(ctx context.Context, t *Timeline) (map[string]bool, error) {
	isCorrupt := func(s TimelineSnapshot) bool { return s.Corruption != "" }
	if t.Next.Step != IsRefused && !slices.ContainsFunc(t.Snapshots, isCorrupt) {
		return nil, nil
	}
	dirs, err := directories(ctx, s.Blobs, s.Job)
	if err != nil {
		return nil, err
	}
	gone := map[string]bool{}
	for id, files := range s.dirs {
		if has(files, snapshot.MetadataName) && !has(dirs[id], snapshot.MetadataName) {
			gone[snapshot.CheckpointDir(s.Job, id)] = true
		}
	}
	return gone, nil
}

func (s *starter) timeline(ctx context.Context) (*Timeline, error) {
	broken := s.ledger.loadAll(ctx)
	if broken != nil && !Fatal(broken) {
		return nil, broken
	}
	corruption := ""
	if broken != nil {
		// A start does not read the records that the summary covers.
		if summarized := newLedger(s.Blobs, s.Job); summarized.load(ctx) == nil {
			s.ledger, corruption, broken = summarized, broken.Error(), nil
		}
	}
	if err := s.scan(ctx); err != nil {
		return nil, err
	}
	t := &Timeline{
		Job: s.Job, Directory: location.Join(s.Blobs.String(), s.Job), Lineage: s.view.lineage(), LedgerCorruption: corruption,
		Attempts: []TimelineAttempt{}, Snapshots: []TimelineSnapshot{}, Unfinished: []UnfinishedSnapshot{}, Losses: []AcceptedLoss{},
	}
	if name := s.view.writtenAs(); name != s.Job {
		t.WrittenAs = name
	}
	t.ExactlyOnceSinks = s.view.sinks()
	s.ExactlyOnceSinks = len(t.ExactlyOnceSinks) > 0
	s.view.exactlyOnce = s.ExactlyOnceSinks
	t.Attempts = append(t.Attempts, s.view.timeline()...)
	t.Losses = append(t.Losses, s.ledger.acceptedLosses()...)
	var err error
	if t.Next, err = s.next(ctx, broken); err != nil {
		return nil, err
	}
	notes, err := readRefusals(ctx, s.Blobs, s.Job)
	if err != nil {
		return nil, err
	}
	snapshots, err := s.snapshots(ctx, t.Next.From)
	t.Snapshots = append(t.Snapshots, snapshots...)
	t.addRefusals(notes)
	s.markLeftovers(t)
	for _, id := range sortedKeys(s.dirs) {
		if files := s.dirs[id]; !has(files, snapshot.MetadataName) {
			t.Unfinished = append(t.Unfinished, UnfinishedSnapshot{snapshot.CheckpointDir(s.Job, id), len(files), sum(files)})
		}
	}
	return t, err
}

func sum(files map[string]int64) (n int64) {
	for _, size := range files {
		n += size
	}
	return n
}

// sinks returns the exactly-once sinks that appear in snapshots. Snapshots of earlier releases
// reveal a sink only through its committables.
func (v *view) sinks() []string {
	seen := map[string]bool{}
	for _, f := range v.found {
		if f.meta == nil {
			continue
		}
		for _, op := range f.meta.Operators {
			if op.CommittableFormat != nil || len(op.Committables) > 0 {
				seen[op.ID] = true
			}
		}
	}
	return sortedKeys(seen)
}

func (l *ledger) acceptedLosses() []AcceptedLoss {
	l.mu.Lock()
	defer l.mu.Unlock()
	var out []AcceptedLoss
	for _, r := range slices.Concat(l.base.Records, l.records) {
		if r.Kind == AcceptedLossRecord {
			out = append(out, AcceptedLoss{r.Attempt, timeOf(r.Time), r.Host, r.PID, *r.Snapshot, r.Losses, r.Note})
		}
	}
	return out
}

func timeOf(ms int64) time.Time { return time.UnixMilli(ms).UTC() }

// timeline lists the attempts, oldest first.
func (h *history) timeline() []TimelineAttempt {
	var out []TimelineAttempt
	for _, n := range sortedKeys(h.claims) {
		c := h.claims[n]
		a := TimelineAttempt{Attempt: n, Lineage: c.Lineage, Host: c.Host, PID: c.PID, Storage: c.Storage, Claimed: timeOf(c.Time)}
		if c.Request != nil {
			a.Flags = c.Request.String()
		}
		if c.AcceptLoss != 0 {
			a.Flags = strings.TrimSpace(fmt.Sprintf("%s --accept-loss %d", a.Flags, c.AcceptLoss))
		}
		var r Record
		r, a.Chose = h.restored[n]
		if a.Chose {
			a.From = r.Snapshot
		}
		a.End, a.Ended = h.end(n)
		out = append(out, a)
	}
	return out
}

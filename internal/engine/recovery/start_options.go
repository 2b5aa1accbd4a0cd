package recovery

import (
	"context"
	"log/slog"
	"math"
	"os"
	"time"

	"github.com/weirstream/weir/internal/engine/stage"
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
	ReadThrough func(blobs storage.Blobs, dir string, m *snapshot.Metadata) (storage.Blobs, download.Copy)
	// Claim gives the engine ownership of the snapshot at RestorePath: retention deletes it, and if
	// it is in the job's directory, new checkpoints may refer to its shared files. Otherwise the
	// user keeps the snapshot, and the job does not depend on it after its first checkpoint.
	Claim bool
	// Rewind accepts that rolling back to RestorePath duplicates output. Fresh starts from scratch
	// and excludes RestorePath.
	Rewind, Fresh bool
	// StateRequired refuses the first attempt of a process if it finds no snapshot, unless Fresh is set.
	StateRequired bool
	// Nth is the N of --rewind=N and --fresh=N, which repeats a request that was already applied. 0
	// and 1 both mean no number.
	Nth int
	// Overridden holds the user's flags if a cluster has replaced them with its own savepoint or checkpoint, and is
	// otherwise nil. Start refuses them unless they are left over from an earlier start.
	Overridden *RestoreRequest
	// Standby is nil unless the process is one of several replicas that take over from each other.
	Standby *Standby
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
	// OtherInput describes how the job's input differs from the input with which it has finished, or returns "".
	// It may be nil.
	OtherInput func(ctx context.Context, final *snapshot.Metadata) (string, error)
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

// Standby describes a process that was started with --standby.
type Standby struct {
	// Waited is true if the process has waited for a leader.
	Waited bool
	// Since is the newest attempt when the process began to wait, or SinceUnknown. The flags of the process are
	// older than all later attempts.
	Since int64
}

// SinceUnknown is the Standby.Since of a process that has not read the ledger while it waited.
const SinceUnknown = math.MaxInt64

// BlobsFor returns the storage from which the snapshot m in the directory dir of Blobs is restored.
func (o *StartOptions) BlobsFor(dir string, m *snapshot.Metadata) (storage.Blobs, download.Copy) {
	if o.ReadThrough == nil {
		return o.Blobs, download.Copy{}
	}
	return o.ReadThrough(o.Blobs, dir, m)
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

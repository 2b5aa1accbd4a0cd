package local

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/master"
	"github.com/weirstream/weir/internal/engine/worker"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/stream"
)

// Options configure a Job. The zero value runs with parallelism 1 and without checkpoints.
type Options struct {
	// Parallelism is the number of subtasks of each operator that does not set its own. The default
	// is 1.
	Parallelism int
	// MaxParallelism is the number of key groups. If it is 0, the number is taken from the restored
	// snapshot, or else derived from the parallelism.
	MaxParallelism int
	// Checkpoint configures checkpoints and the default savepoint directory.
	Checkpoint checkpoint.Options
	// Restart is the restart strategy. The default is exponential delay with periodic checkpoints,
	// and no restart without them.
	Restart checkpoint.Restart
	// Failover selects the tasks that restart after a failure. The default is FailoverRegion.
	Failover Failover
	// RestorePath is the path of a snapshot to restore. It applies until the ledger has recorded
	// the restore. Later attempts resume from the job's own restore point.
	RestorePath string
	// Claim makes the engine the owner of the snapshot at RestorePath. Once the job has newer
	// checkpoints, the engine deletes the snapshot according to the checkpoint retention, so no
	// other job may restore it. Without Claim the user keeps the snapshot, and the first checkpoint
	// depends on none of its files.
	Claim bool
	// AllowNonRestoredState drops stored state for which the job has no operator, or the operator
	// has no state of that name. Without it the restore is refused. Uncommitted output of a removed
	// sink is refused in either case.
	AllowNonRestoredState bool
	// Rewind allows RestorePath to name a snapshot that is older than output which has already been
	// committed.
	Rewind bool
	// Fresh starts a new lineage from scratch.
	Fresh bool
	// Nth numbers a repeated Rewind or Fresh. 0 and 1 both mean the first. A request with the same
	// number is applied only once. Later starts with it resume, until a start has lacked it; then they are refused.
	Nth int
	// Standby makes Run wait while another process runs the job, and start when that process has
	// ended for any reason. Without it Run fails in that situation, or fences the other process if the
	// storage has no locks. It needs a checkpoint directory on a file system with locks or at a URL.
	// At a URL the standby waits for a lease, which expires seven seconds after its last renewal.
	Standby bool
	// AcceptLoss is the ID of a snapshot whose output may be abandoned if its transactions are
	// lost. 0 accepts no loss.
	AcceptLoss int64
	// BufferTimeout bounds how long a record waits for its batch to fill.
	// Default 10 ms.
	BufferTimeout time.Duration
	// WatermarkInterval is the period of source watermarks under load.
	// Default 200 ms.
	WatermarkInterval time.Duration
	// StopTimeout is how long a suspend, a stop with a savepoint or a cancellation
	// may go without progress. After that Run returns an error that wraps
	// embedded.ErrStopStalled, and the last completed checkpoint is kept. Records that
	// flow, timers that fire and snapshot data that is written are progress.
	// Default DefaultStopTimeout; a negative value waits without a limit.
	StopTimeout time.Duration
	// RuntimeMode selects streaming or batch execution. The default is stream.Streaming.
	RuntimeMode stream.RuntimeMode
	// StateBackend selects where keyed state is stored. The default is Heap.
	StateBackend Backend
	// HeapMemory limits the memory for state with the Heap backend, in bytes over all subtasks.
	// Beyond the limit the attempt fails with an error that names the largest states. The default
	// is three quarters of the process's memory limit. If GOMEMLIMIT is set, the default is the
	// remainder of the process's limit, but at least half of it. If the process's limit is unknown,
	// the default is no limit.
	HeapMemory int64
	// LSMMemory is the memory of the LSM backend, in bytes over all subtasks. The default is 40% of
	// the process's memory limit (less below 1.7 GiB), or 1 GiB if that is unknown. LSMDir is the backend's local
	// directory, which several jobs may share. Each creates a private folder there. The default is the directory for
	// temporary files.
	LSMMemory int64
	LSMDir    string
	// CheckWire encodes and decodes every batch between stages and every event of a source, as a
	// job in several processes does. New then refuses records that cannot cross processes, and a
	// value or an event that cannot be encoded fails the job without a restart.
	CheckWire bool
	// Schemes are the storages for URLs that are given in place of directories.
	Schemes []storage.Scheme
	// Storage overrides the storage that Checkpoint.Dir names.
	Storage storage.Blobs
	// OnEvent is called with each Event of the job, from several goroutines. It must not block.
	OnEvent func(Event)
	// Logger receives the job's log, and Registerer its metrics. If either is nil, that output is
	// discarded.
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Failover selects how much of a job restarts after a failure.
type Failover string

const (
	// FailoverRegion restarts the tasks that exchange records with the failed task, directly or
	// indirectly, and leaves the others running. If those tasks include an exactly-once sink, the
	// whole job restarts, because the sink's transactions belong to the attempt.
	FailoverRegion Failover = "region"
	// FailoverFull restarts all tasks.
	FailoverFull Failover = "full"
)

// Event is something that happened to the job.
type Event struct {
	// Kind is the kind of event, and Time is when it happened.
	Kind EventKind
	Time time.Time
	// Attempt is the number of the attempt, or 0 if there is none.
	Attempt int64
	// Checkpoint is the id of the checkpoint that the event is about, 0 if
	// none.
	Checkpoint int64
	// Duration, Encoding, BarrierMax and Bytes describe a completed checkpoint. Encoding is the
	// elapsed time of encoding and writing, summed over the subtasks. BarrierMax is the longest
	// time that a subtask spent on the barrier.
	Duration, Encoding, BarrierMax time.Duration
	Bytes                          int64
	// Err is the cause of a failure.
	Err error
}

// EventKind is the kind of an Event.
type EventKind string

const (
	// Started means that the attempt is running. Checkpoint is the ID of the restored snapshot, or
	// 0. Started precedes the events of the attempt's regions.
	Started EventKind = "started"
	// CheckpointCompleted means that a snapshot has completed. Duration, Encoding, BarrierMax and
	// Bytes are set.
	CheckpointCompleted EventKind = "checkpoint completed"
	// CheckpointFailed means that a snapshot has failed with Err.
	CheckpointFailed EventKind = "checkpoint failed"
	// Failed means that the attempt has failed with Err. Restarting follows if the restart strategy
	// allows it.
	Failed EventKind = "failed"
	// Restarting means that the next attempt begins.
	Restarting EventKind = "restarting"
	// RegionFailed means that a region of the job has failed with Err. The region restarts on its
	// own if the restart strategy allows it.
	RegionFailed EventKind = "region failed"
	// RegionRestarted means that the region is running again. It resumes from Checkpoint, or, if
	// that is 0, from the point at which the attempt began.
	RegionRestarted EventKind = "region restarted"
	// StandingBy means that Run is waiting for the process that Err names. TakingOver follows when
	// that process has ended.
	StandingBy EventKind = "standing by"
	// TakingOver means that a standby has acquired the lock or the lease and is starting the job.
	TakingOver EventKind = "taking over"
	// Finished means that the input has ended and all output is committed.
	Finished EventKind = "finished"
	// Suspended means that the job was stopped before the end of its input, normally with a final
	// snapshot. If a failure prevented that snapshot, Err is the failure.
	Suspended EventKind = "suspended"
)

func (o *Options) ensureDefaults() {
	if o.Parallelism == 0 {
		o.Parallelism = 1
	}
	if o.Failover == "" {
		o.Failover = FailoverRegion
	}
	if o.StopTimeout == 0 {
		o.StopTimeout = DefaultStopTimeout
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	o.Logger = redact.Logger(o.Logger)
	if o.Registerer == nil {
		o.Registerer = prometheus.NewRegistry()
	}
	if o.OnEvent == nil {
		o.OnEvent = func(Event) {}
	}
}

// configure returns g with the engine's settings completed from the options.
func (o *Options) configure(g *graph.Graph) *graph.Graph {
	s := g.Settings
	s.BufferTimeout, s.WatermarkInterval = o.BufferTimeout, o.WatermarkInterval
	return g.WithSettings(s)
}

// planOptions returns the options that decide how the job is planned and restored.
func (o *Options) planOptions() master.PlanOptions {
	return master.PlanOptions{
		Parallelism: o.Parallelism, MaxParallelism: o.MaxParallelism,
		RestoreOptions: worker.RestoreOptions{
			AllowNonRestoredState: o.AllowNonRestoredState, AtLeastOnce: o.Checkpoint.Mode == checkpoint.AtLeastOnce,
		},
	}
}

func checkFailover(f Failover) error {
	if f != FailoverRegion && f != FailoverFull {
		return fmt.Errorf("failover strategy %q is invalid: use %s or %s", f, FailoverRegion, FailoverFull)
	}
	return nil
}

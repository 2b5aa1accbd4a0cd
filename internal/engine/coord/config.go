package coord

import (
	"errors"
	"log/slog"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/location"
)

// Host connects the coordinator to the running tasks. Its methods are called from the coordinator's
// goroutine and must not block.
type Host interface {
	// Tasks returns all subtasks of all stages.
	Tasks() []stage.TaskID
	// Trigger snapshots the enumerator of each source, passes each state to the callback, and only
	// then sends the barrier to the sources. The callback may be called from any goroutine. Passing
	// it an error ends the attempt.
	Trigger(b *stage.Barrier, enumerators func(operator string, state []byte, format codec.Format, err error))
	// Drain ends the input of all sources, after every barrier that was already passed to Trigger.
	Drain()
	// CheckpointComplete and CheckpointAborted notify the tasks. After CheckpointComplete returns,
	// and before the next Trigger, the snapshot writers must know that later checkpoints may refer
	// to the files of this checkpoint and to no others (see snapshot.Uploads). oldest is the oldest
	// retained checkpoint.
	CheckpointComplete(id, oldest int64)
	CheckpointAborted(id int64)
	// Committed notifies the tasks that the transactions of the checkpoints up to id are committed
	// and that no completed checkpoint lists them any more.
	Committed(id int64)
}

// Config configures a Coordinator. Attempt and Host are required.
type Config struct {
	Attempt *recovery.Attempt
	// Options are the job's checkpoint options. Without Dir and Interval the coordinator takes only
	// savepoints.
	Options checkpoint.Options
	Job     string
	// RepeatsRows is true if tables repeat their rows before the first checkpoint. A restart would begin that work
	// again, so until then a checkpoint that times out does not count as a failure.
	RepeatsRows bool
	// CommitPace selects the sinks whose slow commits delay periodic and wanted checkpoints. Default: PaceAuto.
	CommitPace string
	// Blobs stores the checkpoints. It may be nil if the job takes neither checkpoints nor savepoints.
	Blobs storage.Blobs
	Host  Host
	// Committers holds the sinks' committers by operator id. The coordinator uses each from one
	// goroutine at a time and does not close it.
	Committers map[string]stage.Committer
	// OpenDir opens the parent directory of a savepoint. If it is nil, savepoints are refused.
	OpenDir func(path string) (storage.Blobs, error)
	// ExactSavepointPaths makes Request.Path the directory of the savepoint itself, which must not
	// exist, instead of its parent.
	ExactSavepointPaths bool
	// Now is the wall clock in ms since the epoch. Default: the system's.
	Now func() int64
	// Logger receives the coordinator's log. Nil discards it.
	Logger *slog.Logger
	// OnEvent is called for every snapshot that completes or fails. It runs on the coordinator's
	// goroutine and must not block.
	OnEvent func(Notice)
	// OnFailure receives the error of Run before Run waits for the storage and the committers, so that the
	// host can end the tasks and report a call that does not return. It may be nil.
	OnFailure func(error)
	// Annotate adds to the metadata of each snapshot before it is stored. stops is true if the barrier
	// has stopped the sources. It runs on the coordinator's goroutine, and may be nil.
	Annotate func(m *snapshot.Metadata, stops bool)
	// Version is the version of Weir, and KeyHash is the name of the key hash. Both are written to
	// _metadata.
	Version, KeyHash string
	// Seed chooses the moment of the first periodic checkpoint.
	Seed uint64
	// Recovery is how long the attempt took to get its snapshot, or 0 without a snapshot. It counts toward the wait for
	// the first periodic checkpoint.
	Recovery time.Duration
}

// Notice describes a snapshot that completed or, if Err is set, failed.
type Notice struct {
	ID   int64
	Kind snapshot.Kind
	// Path is its directory.
	Path string
	// Triggered is when the coordinator sent the barrier, in ms since the epoch.
	Triggered int64
	// Tasks is the number of participating tasks, and Acked is the number that have stored their
	// part.
	Tasks, Acked int
	// Duration is the time since the trigger.
	Duration time.Duration
	// Bytes is the number of bytes that the tasks wrote. FullBytes also counts the files of earlier
	// checkpoints that the snapshot refers to.
	Bytes, FullBytes int64
	// Native is true if a savepoint was requested in the state backend's native format.
	Native bool
	// AsyncNanos is the sum of the tasks' Ack.AsyncNanos, and BarrierNanos is the maximum of their
	// Ack.BarrierNanos.
	AsyncNanos, BarrierNanos int64
	// Stages has the stages of which a task has stored its part, by id. StateBytes is the stored size
	// of the state of those tasks, by operator. It is nil while the snapshot is in progress.
	Stages     map[string]StageProgress
	StateBytes map[string]int64
	Err        error
}

// Ack describes the part of a snapshot that one task has stored, or passes on in Packed.
type Ack struct {
	Task stage.TaskID
	ID   int64
	// Operators are the task's operators, each with exactly one entry in Subtasks.
	Operators []snapshot.Operator
	// Files are all files that the operators refer to, including shared files that earlier
	// checkpoints wrote.
	Files []snapshot.File
	// Packed is the content of the new files that are in packs. The coordinator stores the packs.
	Packed []snapshot.Packed
	// Bytes is the size of the files that were written or packed for this snapshot.
	Bytes int64
	// OperatorBytes divides the data file that the task's operators share, by operator id.
	OperatorBytes map[string]int64
	// AsyncNanos is the time spent encoding and writing, and BarrierNanos is the time spent
	// handling the barrier.
	AsyncNanos, BarrierNanos int64
}

// Request asks for a snapshot.
type Request struct {
	// Kind is Checkpoint, Savepoint, or Final for a suspend.
	Kind snapshot.Kind
	// Stop ends the job with the snapshot.
	Stop bool
	// Drain, for a savepoint with Stop, ends the input first. Event time advances to its maximum,
	// so windows and timers fire, and the job counts as finished.
	Drain bool
	// Path is the parent directory of a savepoint. Default: Options.SavepointDir.
	Path string
	// Native requests a savepoint in the state backend's own file format, if it has one. Such a
	// savepoint is faster to write and restore.
	Native bool

	// minID is Requested.MinID. Trigger sets it.
	minID int64
}

// Result identifies the snapshot that a Request produced.
type Result struct {
	ID int64
	// Path is its directory.
	Path string
}

// Status describes the current state of a Coordinator.
type Status struct {
	// Completed and Failed count the snapshots of this attempt.
	Completed, Failed int64
	// InProgress is the number of snapshots in progress.
	InProgress int
	// Pending describes the snapshots in progress, ordered by id. Each Notice covers only the
	// acknowledgements so far.
	Pending []Notice
	// Last is the most recently completed snapshot, or nil.
	Last *Notice
	// Stop is the progress toward the end of the job.
	Stop StopStatus
	// Outcome is how the job ended, "" while it has not.
	Outcome recovery.Outcome
}

func (c *Config) off() bool {
	onlySavepoints := c.Options.Dir == "" && c.Options.Interval == 0
	return c.Blobs == nil || onlySavepoints
}

// savepointDir returns the parent directory and the name of savepoint id, which was requested at path.
func (c *Config) savepointDir(path string, id int64) (parent, name string) {
	if c.ExactSavepointPaths {
		if parent, name, err := location.Split(path); err == nil {
			return parent, name
		}
	}
	return path, snapshot.SavepointDir(c.Job, id)
}

func (c *Config) ensureDefaults() {
	c.Options.EnsureDefaults()
	if c.Now == nil {
		c.Now = func() int64 { return time.Now().UnixMilli() }
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.OnEvent == nil {
		c.OnEvent = func(Notice) {}
	}
}

func (c *Config) validate() error {
	if c.Host == nil || c.Attempt == nil {
		return errors.New("coordinator: Config.Host and Config.Attempt must be set")
	}
	return nil
}

// core returns a Core for this configuration.
func (c *Config) core() *Core {
	o := c.Options
	return NewCore(CoreOptions{
		Off: c.off(), Interval: o.Interval.Milliseconds(), MinPause: o.MinPause.Milliseconds(), Timeout: o.Timeout.Milliseconds(),
		MaxConcurrent: o.MaxConcurrent, TolerableFailures: o.TolerableFailures, Retained: o.Retained, Retention: o.Retention,
		AtLeastOnce: o.Mode == checkpoint.AtLeastOnce, RepeatsRows: c.RepeatsRows, SavepointDir: o.SavepointDir,
		NextID: c.Attempt.NextID, Owned: c.Attempt.Owned, Seed: c.Seed, Recovery: c.Recovery.Milliseconds(),
		OwnedTimes: c.Attempt.OwnedTimes, RetainedAge: snapshot.RetainedAge(o.EraseWithin).Milliseconds(),
	})
}

package stage

import (
	"context"
	"log/slog"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/settings"
	"github.com/weirstream/weir/internal/eventtime/alignment"
	"github.com/weirstream/weir/internal/eventtime/frontier"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/storage"
)

// Context is what a host provides to one operator in one subtask.
type Context struct {
	// Context ends when the attempt ends.
	Context        context.Context
	Job            string
	Lineage        string
	Attempt        int64
	Operator       string
	Subtask        int
	Parallelism    int
	MaxParallelism int
	Logger         *slog.Logger
	Metrics        *Metrics
	Pool           *memory.Pool
	// Failures and Limit apply to the operator's bad records.
	Failures graph.Failures
	Limit    *Limit
	// Current changes with each record. The other fields keep it out of the cache lines of other tasks.
	Current Current
	// Tier opens the operator's LSM tier and adds it to the options of the store. It is nil for
	// the heap backend. It sets o.Filled if the tier already holds all restored keyed state.
	Tier func(o *heap.Options) error
	// Post is Task.PostCall. It is nil without a Tier, and if no task runs the operator.
	Post func(call func() error)
	// OnDiskWork is called before the operator pauses to move state to or from the local disk, and done afterwards. A stop
	// counts that time as progress. It may be nil.
	OnDiskWork func() (done func())
	// MaxSpilled is the size in bytes of the process's files with state by time from which the operator adds none.
	// Each checkpoint writes all of them.
	MaxSpilled int64
	// Incremental is true if checkpoints of state in memory store only the changes.
	Incremental bool
	// RewritePeriod is the time within which each file with keyed state must be rewritten, or 0 for never.
	RewritePeriod time.Duration
	// Now is the wall clock in ms since the epoch: processing time and TTL.
	Now func() int64
	// Restore is what a snapshot holds for the operator, nil on a fresh start.
	Restore *Restore
	// WatermarkFloor is the lowest watermark that a function sees after a restore, or nil; see WithdrawRestoredTime.
	WatermarkFloor *int64
	// Table applies to the operators of tables, including those that are new or have no state.
	Table TablePlan
	// Wake makes the stage check for work. Any goroutine may call it.
	Wake func()
	// ToEnumerator sends a message to the source's enumerator. Any goroutine may call it. It is nil
	// unless the operator is a source.
	ToEnumerator func(ReaderMessage)
	// Alignment is where the sources of the attempt align their watermarks.
	Alignment alignment.Joiner
	// Batch is true if event time does not advance until the input ends.
	Batch bool
	// Load and Backlog are those of the graph.Stage.
	Load, Backlog graph.Load
	// Settings are those of the job.
	settings.Settings
	// Stepped is true if the host drives the task with Task.Work, and Now is a virtual clock.
	Stepped bool
	// PollLimit, if positive, limits the records of one poll of a source to fewer than a full
	// batch.
	PollLimit int
	// Pacer sizes the steps of the task. NewTask sets it; it may be nil.
	Pacer *Pacer
	// Frontier is the event time that the subtasks of a source share. It is nil for other operators.
	Frontier frontier.Shared
	// FeedsEventTime is true for a source or a TimeAssigner whose watermarks reach an operator that uses event time.
	FeedsEventTime bool
	// AssignerFeedsEventTime is true for a source whose records reach a TimeAssigner with FeedsEventTime.
	AssignerFeedsEventTime bool
	// Restarted is true if an earlier run of the job may have read input, even if it has left no snapshot.
	Restarted bool
	// CheckpointInterval and CheckpointTimeout are in milliseconds, and 0 without checkpoints.
	CheckpointInterval, CheckpointTimeout int64
	// SinkStorage and FirstCheckpoint are as in connector.SinkContext. They are set for sinks.
	SinkStorage     storage.Blobs
	FirstCheckpoint int64
	// PublishFrom is the event time before which a sink holds back results, or nil.
	PublishFrom *int64
	// Fail reports an error of a goroutine that the operator owns; callable
	// from any goroutine.
	Fail func(error)

	// activity is nil unless the task runs on its own goroutine.
	activity *activity
	// NewTask sets task, and running if the operator implements the interface.
	task    *Task
	running PanicContext
	// failureOutputs holds the connected outputs for bad records by tag. It is nil if there are none.
	failureOutputs map[string]*FailureOutput
}

// Config returns the job's settings that a connector may read.
func (c *Context) Config() connector.Config {
	ms := time.Millisecond
	return connector.Config{
		Job: c.Job, Operator: c.Operator, Attempt: c.Attempt, MaxParallelism: c.MaxParallelism, Batch: c.Batch,
		CheckpointInterval: time.Duration(c.CheckpointInterval) * ms, CheckpointTimeout: time.Duration(c.CheckpointTimeout) * ms,
	}
}

// EndedBeforeRestore reports whether the input had ended in the restored snapshot and no record has
// arrived since. If so, the snapshot already covers the output of EndInput, which must not emit
// again.
func (c *Context) EndedBeforeRestore() bool {
	return c.Restore != nil && c.Restore.Ended && c.Metrics.RecordsIn.Load() == 0 && c.Metrics.RecordsOut.Load() == 0
}

// ReaderMessage is a message from a reader to its enumerator: exactly one of
// Request and Event is set.
type ReaderMessage struct {
	Subtask int
	Request bool
	Host    string
	Event   any
}

// Restore is an operator's part of a snapshot, already redistributed to the current parallelism.
type Restore struct {
	// Lists is the operator state of this subtask, with its stored formats.
	Lists []snapshot.ListState
	// Splits are the encoded splits of this subtask.
	Splits      [][]byte
	SplitFormat *codec.Format
	// Source has all stored subtasks of a source or a TimeAssigner, and is otherwise nil. It must not be changed.
	Source *snapshot.Operator
	// SourcesDiffer is true if a source was added to the job or removed from it.
	SourcesDiffer bool
	// Watermark is the minimum over the old subtasks, nil if none was stored. An Asynchronous
	// operator gets its own if its input is distributed as before.
	Watermark *int64
	// MaxEventTime is the maximum over the old subtasks, nil if it is unknown.
	MaxEventTime *int64
	// Downtimes are those after which the operator has yet to catch up. The last is the current one, and has no end.
	Downtimes snapshot.Downtimes
	// ReadUntil is the result of snapshot.Operator.ReadUntil.
	ReadUntil *int64
	// Interrupted is true if every subtask must resume an advance to Watermark.
	Interrupted bool
	// Expiry bounds the expired event-time windows of all old subtasks.
	Expiry snapshot.Expiry
	// Ended is true if the input had ended in all subtasks or, at an unchanged parallelism, in this
	// subtask.
	Ended bool
	// Loaded is true if all subtasks of a source had emitted the initial load.
	Loaded bool
	// LoadedOnce is like Loaded, for a source that must report the end of its load again.
	LoadedOnce bool
	// RepeatRows is true if the operator is computed again, or if a consumer needs all its rows.
	// An operator with graph.StoredRows then emits them before it passes on the end of the load or, without
	// TablePlan.AwaitsReload, any barrier.
	RepeatRows bool
	// Published is nil unless the operator is a sink.
	Published *snapshot.Published
	// States are the stored keyed states, and KeyFormat is the format of their keys.
	States    []snapshot.State
	KeyFormat codec.Format
	// Chain is the stored subtask that had the same key groups, if later checkpoints may refer to
	// its files. Otherwise it is nil.
	Chain *snapshot.Subtask
	// Subtasks are all stored subtasks of the operator. They must not be changed.
	Subtasks []snapshot.Subtask
	// Keyed passes the stored state of the given key groups to a loader. It is not needed if
	// Context.Tier has restored the state.
	Keyed func(groups keygroup.Range, to snapshot.Loader) error
	// Progress may be nil.
	Progress RestoreProgress
}

// RestoreProgress observes the restore of an operator's keyed state.
type RestoreProgress interface {
	// Begin and End enclose the whole restore, and no other part of Open.
	Begin()
	End()
	// Step reports work that reads no bytes. Its error ends the restore.
	Step() error
}

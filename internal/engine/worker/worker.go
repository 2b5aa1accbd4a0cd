package worker

import (
	"log/slog"
	"sync"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/localcopy"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/alignment"
	"github.com/weirstream/weir/internal/state/download"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/ondisk"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// Config holds the settings that are the same for all subtasks of an attempt.
type Config struct {
	// Job, Lineage and Attempt identify the attempt.
	Job, Lineage string
	Attempt      int64
	// Plan is the plan of the attempt, with the job's settings and the max parallelism of the restored state.
	Plan       *graph.Plan
	Checkpoint checkpoint.Options
	// Blobs is the checkpoint storage, in which sinks have their directories.
	Blobs storage.Blobs
	// LocalCopy receives the files of checkpoints too. It may be nil.
	LocalCopy *localcopy.Copy
	// FirstCheckpoint is the id of the attempt's first checkpoint.
	FirstCheckpoint int64
	// PublishFrom is as in stage.Context.
	PublishFrom *int64
	// Batch and Now are as in stage.TaskConfig.
	Batch bool
	Now   func() int64
	// Pool provides the memory for keyed state.
	Pool *memory.Pool
	// LSM selects the lsm backend. If it is nil, all state is in memory.
	LSM *LSMConfig
	// Reader has downloaded the restored snapshot, or is nil. The worker releases it once its subtasks are open.
	Reader *download.Reader
	// Slot is true if the process runs at most one subtask of each stage. Every SubtaskConfig must
	// then have Peers.
	Slot bool
	// Stepped makes a subtask write its snapshots on the goroutine that drives it. See also
	// stage.Context.Stepped.
	Stepped bool
	// OnDiskWork is called before state is moved to or from the local disk, a step that
	// cannot report its progress, and done is called afterwards. It may be nil.
	OnDiskWork func() (done func())
	// OnCaughtUp is as in stage.TaskConfig.
	OnCaughtUp func()
	// Logger receives the worker's own messages. The loggers of the operators are
	// derived from OperatorLogger. Both are required.
	Logger, OperatorLogger *slog.Logger
}

// LSMConfig configures the lsm backend.
type LSMConfig struct {
	// Dir is the local directory below which the state is stored.
	Dir string
	// Memory is the budget of all subtasks together, in bytes.
	Memory int64
}

// Worker builds subtasks and holds the resources that the subtasks of one attempt share
// within a process. NewSubtask is safe for concurrent use.
type Worker struct {
	cfg    Config
	stages map[string]*graph.Stage
	// limits holds the limit of bad records for each operator, by ID.
	limits map[string]*stage.Limit
	// feedsEventTime holds the time origins of the operators that use event time.
	feedsEventTime map[*graph.Node]bool
	// assignedSources is the result of graph.Plan.AssignedSources.
	assignedSources map[*graph.Node]bool
	timeRoutes      timeRoutes
	shared          sharedFiles
	lists           snapshot.ListWriter
	// packer is nil if each file is stored separately.
	packer *snapshot.Packer
	// alignment and gates connect the subtasks that have no Peers.
	alignment alignment.Groups
	gates     gates
	// restores limits the memory of the restores of the heap backend.
	restores restoreLimit
	reader   *restoreReader
	writes   writeTurns
	// disk is nil if all state is in memory.
	disk ondisk.Disk

	mu    sync.Mutex
	files map[stage.TaskID]*taskFiles
}

// New returns a worker, and opens the local disk if the job needs it. Close must
// follow unless there is an error.
func New(c Config) (*Worker, error) {
	if c.OnDiskWork == nil {
		c.OnDiskWork = func() func() { return func() {} }
	}
	c.LocalCopy.BeginAttempt()
	w := &Worker{cfg: c, stages: map[string]*graph.Stage{}, limits: map[string]*stage.Limit{}, files: map[stage.TaskID]*taskFiles{}}
	w.packer, w.feedsEventTime = newPacker(&c), c.Plan.NeededTimeOrigins()
	w.assignedSources = c.Plan.AssignedSources()
	w.restores = newRestoreLimit()
	w.reader = newRestoreReader(&c)
	w.lists.Incremental = c.Checkpoint.Incremental && c.Checkpoint.Enabled()
	w.writes = newWriteTurns()
	w.timeRoutes = newTimeRoutes(c.Plan)
	if !c.Slot {
		w.gates = newGates(c.Plan)
	}
	for _, s := range c.Plan.Stages {
		w.stages[s.ID] = s
		for _, n := range s.Nodes {
			w.limits[n.ID] = stage.NewLimit(n, c.Now)
		}
	}
	if err := w.openDisk(); err != nil {
		return nil, err
	}
	return w, nil
}

// filesOf returns the files of a subtask. A subtask that replaces another gets the same files.
func (w *Worker) filesOf(id stage.TaskID, from *Restored) *taskFiles {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.files[id] == nil {
		writer := snapshot.Writer{Lineage: w.cfg.Lineage, Attempt: w.cfg.Attempt, Stage: id.Stage, Subtask: id.Subtask}
		w.files[id] = &taskFiles{uploads: snapshot.NewUploads(writer, from.sharedFilesOf(w.stages[id.Stage], id.Subtask))}
	}
	return w.files[id]
}

// Close removes the state on the local disk, and logs a failure to do so. All subtasks
// must have ended.
func (w *Worker) Close() {
	w.reader.releasing.Wait()
	if w.disk == nil {
		return
	}
	if err := w.disk.Close(); err != nil {
		w.cfg.Logger.Warn("could not remove the local state", "dir", w.disk.Dir(), "error", err)
	}
}

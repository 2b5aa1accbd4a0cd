package observe

import (
	"time"

	"github.com/weirstream/weir/internal/base/health"
	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/stall"
	"github.com/weirstream/weir/internal/state/memory"
)

// Phase is where a job is in its life. The values are those of embedded.Status.State.
type Phase string

// The phases of a job.
const (
	Created    Phase = "created"
	StandingBy Phase = "standing by"
	Starting   Phase = "starting"
	Running    Phase = "running"
	Restarting Phase = "restarting"
	Finished   Phase = "finished"
	Suspended  Phase = "suspended"
	Canceled   Phase = "canceled"
	Failed     Phase = "failed"
)

// State is what the host knows about a job at one moment. The recorder does not change it.
type State struct {
	Phase Phase
	// Failure is the error that led to Phase, or "".
	Failure  string
	Started  time.Time
	Attempt  int64
	Restarts int
	Plan     *graph.Plan
	// CheckpointInterval is 0 without periodic checkpoints.
	CheckpointInterval time.Duration
	// Bounded is true if all sources end.
	Bounded bool
	// The counts cover all attempts of the process.
	RecordsIn, RecordsOut, RecordsLate, RecordsSkipped int64
	// Late and Skipped divide RecordsLate and RecordsSkipped by operator.
	Late, Skipped map[string]int64
	// Memory is zero unless an attempt is running.
	Memory memory.Usage
	// Metrics, by operator and subtask, and Loads are nil unless an attempt is running.
	Metrics map[string][]*stage.Metrics
	Loads   map[stage.TaskID]*stage.Load
	// Retries are the operations that keep failing, and Stalls the stalls of event time.
	Retries []health.Problem
	Stalls  []stall.Stall
	// Pending are the snapshots in progress.
	Pending []coord.Notice
	// CommitLags is the result of coord.Coordinator.CommitLags.
	CommitLags map[string]time.Duration
}

package embedded

import (
	"time"

	"github.com/weirstream/weir/internal/engine/stage"
)

// Status describes the state and the progress of a job at one moment.
type Status struct {
	// State is created, standing by, starting, running, restarting, finished,
	// suspended, canceled or failed.
	State    string `json:"state"`
	Job      string `json:"job"`
	Attempt  int64  `json:"attempt"`
	Restarts int    `json:"restarts"`
	// Failure is the error that led to State, or "" if there is none.
	Failure string        `json:"failure,omitempty"`
	Uptime  time.Duration `json:"uptime"`
	// Started is when Run was called, and is zero before that. Changed is when State last changed.
	Started time.Time `json:"started,omitzero"`
	Changed time.Time `json:"changed,omitzero"`
	// RecordsIn counts the records that sources emitted, and RecordsOut the records that sinks
	// accepted, over all attempts of this process.
	RecordsIn  int64 `json:"records_in"`
	RecordsOut int64 `json:"records_out"`
	// RecordsLate counts the records that windows dropped as late, RecordsSkipped those
	// that connectors and operators left out, over all attempts of this process.
	RecordsLate    int64 `json:"records_late"`
	RecordsSkipped int64 `json:"records_skipped"`
	// Problems keep the job from making progress although it has not failed.
	Problems []Problem `json:"problems,omitempty"`
	// Checkpoints and FailedCheckpoints count the snapshots of this process that completed and
	// failed.
	Checkpoints       int64            `json:"checkpoints"`
	FailedCheckpoints int64            `json:"failed_checkpoints"`
	LastCheckpoint    CheckpointStatus `json:"last_checkpoint"`
	Operators         []OperatorStatus `json:"operators,omitempty"`
	Tasks             []TaskStatus     `json:"tasks,omitempty"`
}

// Problem is a condition that holds a job up and ends when its cause is removed.
type Problem struct {
	Kind ProblemKind `json:"kind"`
	// Operator is empty if the problem concerns the whole job, as that of the checkpoint storage does.
	Operator string    `json:"operator,omitempty"`
	Since    time.Time `json:"since"`
	// Message is a human-readable description with the cause.
	Message string `json:"message"`
}

// ProblemKind classifies a Problem.
type ProblemKind string

const (
	// Retrying is an operation that has been failing for at least two seconds.
	Retrying ProblemKind = "retrying"
	// EventTimeStalled is an operator whose event time stands still although records arrive.
	EventTimeStalled ProblemKind = "event time stalled"
)

// CheckpointStatus describes a completed checkpoint.
type CheckpointStatus struct {
	ID       int64         `json:"id"`
	Duration time.Duration `json:"duration"`
	Bytes    int64         `json:"bytes"`
	// Encoding is the time of encoding and writing, waits included, summed over subtasks;
	// BarrierMax the longest time one subtask spent on its barrier.
	Encoding   time.Duration `json:"encoding"`
	BarrierMax time.Duration `json:"barrier_max"`
}

// OperatorStatus sums the metrics of an operator's subtasks. Watermark is their lowest watermark,
// in milliseconds since the epoch.
type OperatorStatus struct {
	ID         string           `json:"id"`
	Kind       string           `json:"kind"`
	RecordsIn  int64            `json:"records_in"`
	RecordsOut int64            `json:"records_out"`
	Late       int64            `json:"late,omitempty"`
	Watermark  int64            `json:"watermark"`
	Counters   map[string]int64 `json:"counters,omitempty"`
	Gauges     []Gauge          `json:"gauges,omitempty"`
}

// Gauge is a value that a source reports for one of its splits. If Split is "", it is a value of
// the whole source, summed over the subtasks.
type Gauge struct {
	Name  string `json:"name"`
	Split string `json:"split,omitempty"`
	Value int64  `json:"value"`
}

// TaskStatus shows how a subtask has spent its time since the attempt began.
type TaskStatus struct {
	Task                      stage.TaskID  `json:"task"`
	Busy, Idle, BackPressured time.Duration `json:",omitzero"`
}

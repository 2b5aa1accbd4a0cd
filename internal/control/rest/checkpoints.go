package rest

import "encoding/json"

// Checkpoints is the response of GET /jobs/:jobid/checkpoints.
type Checkpoints struct {
	Counts  Counts       `json:"counts"`
	Summary Summary      `json:"summary"`
	Latest  Latest       `json:"latest"`
	History []Checkpoint `json:"history"`
}

// Counts holds the checkpoint counts since the process started. Restored is the number of restores
// from a snapshot.
type Counts struct {
	Restored   int64 `json:"restored"`
	Total      int64 `json:"total"`
	InProgress int64 `json:"in_progress"`
	Completed  int64 `json:"completed"`
	Failed     int64 `json:"failed"`
}

// Latest holds the newest snapshot of each kind. A field is null if there is none.
type Latest struct {
	Completed *Checkpoint `json:"completed"`
	Savepoint *Checkpoint `json:"savepoint"`
	Failed    *Checkpoint `json:"failed"`
	Restored  *Restored   `json:"restored"`
}

// States of a checkpoint.
const (
	CheckpointInProgress = "IN_PROGRESS"
	CheckpointCompleted  = "COMPLETED"
	CheckpointFailed     = "FAILED"
)

// Checkpoint is a checkpoint or a savepoint.
type Checkpoint struct {
	// Class is completed, failed or in_progress.
	Class              string `json:"className"`
	ID                 int64  `json:"id"`
	Status             string `json:"status"`
	Savepoint          bool   `json:"is_savepoint"`
	SavepointFormat    string `json:"savepointFormat,omitempty"`
	Triggered          int64  `json:"trigger_timestamp"`
	LatestAck          int64  `json:"latest_ack_timestamp"`
	Bytes              int64  `json:"checkpointed_size"`
	StateSize          int64  `json:"state_size"`
	Duration           int64  `json:"end_to_end_duration"`
	AlignmentBuffered  int64  `json:"alignment_buffered"`
	ProcessedData      int64  `json:"processed_data"`
	PersistedData      int64  `json:"persisted_data"`
	Subtasks           int    `json:"num_subtasks"`
	Acknowledged       int    `json:"num_acknowledged_subtasks"`
	Type               string `json:"checkpoint_type"`
	Tasks              Empty  `json:"tasks"`
	Path               string `json:"external_path,omitempty"`
	Discarded          bool   `json:"discarded"`
	FailureTimestamp   int64  `json:"failure_timestamp,omitempty"`
	FailureDescription string `json:"failure_message,omitempty"`
}

// Empty is an empty JSON object.
type Empty struct{}

// Restored describes the snapshot that the job last restored.
type Restored struct {
	ID        int64  `json:"id"`
	Time      int64  `json:"restore_timestamp"`
	Savepoint bool   `json:"is_savepoint"`
	Path      string `json:"external_path"`
}

// Summary holds statistics of the completed snapshots in the history.
type Summary struct {
	Bytes             Range `json:"checkpointed_size"`
	StateSize         Range `json:"state_size"`
	Duration          Range `json:"end_to_end_duration"`
	AlignmentBuffered Range `json:"alignment_buffered"`
	ProcessedData     Range `json:"processed_data"`
	PersistedData     Range `json:"persisted_data"`
}

// Range describes the distribution of a value.
type Range struct {
	Min  int64 `json:"min"`
	Avg  int64 `json:"avg"`
	Max  int64 `json:"max"`
	P50  int64 `json:"p50"`
	P90  int64 `json:"p90"`
	P95  int64 `json:"p95"`
	P99  int64 `json:"p99"`
	P999 int64 `json:"p999"`
}

// UnmarshalJSON also accepts Flink's percentiles, which are fractions, or "NaN" if there are no
// values. It truncates the former and reads the latter as 0.
func (r *Range) UnmarshalJSON(data []byte) error {
	var fields map[string]any
	if err := json.Unmarshal(data, &fields); err != nil {
		return err
	}
	get := func(name string) int64 {
		f, _ := fields[name].(float64)
		return int64(f)
	}
	*r = Range{get("min"), get("avg"), get("max"), get("p50"), get("p90"), get("p95"), get("p99"), get("p999")}
	return nil
}

// CheckpointConfig is the response of GET /jobs/:jobid/checkpoints/config.
type CheckpointConfig struct {
	Mode                string          `json:"mode"`
	Interval            int64           `json:"interval"`
	Timeout             int64           `json:"timeout"`
	MinPause            int64           `json:"min_pause"`
	MaxConcurrent       int             `json:"max_concurrent"`
	Externalization     Externalization `json:"externalization"`
	StateBackend        string          `json:"state_backend"`
	Storage             string          `json:"checkpoint_storage"`
	Unaligned           bool            `json:"unaligned_checkpoints"`
	Tolerable           int             `json:"tolerable_failed_checkpoints"`
	AlignedTimeout      int64           `json:"aligned_checkpoint_timeout"`
	AfterTasksFinish    bool            `json:"checkpoints_after_tasks_finish"`
	StateChangelog      bool            `json:"state_changelog_enabled"`
	ChangelogInterval   int64           `json:"changelog_periodic_materialization_interval"`
	ChangelogStorage    string          `json:"changelog_storage"`
	CheckpointDirectory string          `json:"checkpoint_directory"`
	SavepointDirectory  string          `json:"savepoint_directory"`
}

// Externalization describes whether checkpoints are retained when the job ends.
type Externalization struct {
	Enabled              bool `json:"enabled"`
	DeleteOnCancellation bool `json:"delete_on_cancellation"`
}

package rest

// The documents in this file are Weir's own, and follow the conventions of Report.

// History is the response of GET /weir/history. It covers the last hour with a point every five
// seconds, and the last five minutes with a point every second. With the parameter since, it has only
// the points after that time.
type History struct {
	// Times are ascending. Each series has one value for each time.
	Times  []int64  `json:"times"`
	Series []Series `json:"series"`
}

// Series is one metric of the job, of a stage or of an operator.
type Series struct {
	// Metric is "rate-in", "rate-out", "pending", "watermark-lag", "state-bytes", "rate-late" or
	// "rate-skipped" for the job; "busy" or "backpressured", of the subtask with the highest share,
	// for a stage; and "rate-in", "rate-out", "watermark-lag" or "state-bytes" for an operator.
	Metric string `json:"metric"`
	// Stage and Operator are both empty for the job.
	Stage    string `json:"stage,omitempty"`
	Operator string `json:"operator,omitempty"`
	// Values has null where the value is unknown.
	Values []*float64 `json:"values"`
}

// Snapshots is the response of GET /weir/snapshots.
type Snapshots struct {
	// Snapshots are those in progress and the last 100 that have ended, the newest first.
	Snapshots []Snapshot `json:"snapshots"`
}

// Snapshot describes a checkpoint or a savepoint.
type Snapshot struct {
	ID int64 `json:"id"`
	// State is "in progress", "completed" or "failed".
	State     string `json:"state"`
	Savepoint bool   `json:"savepoint"`
	Path      string `json:"path"`
	Triggered int64  `json:"triggered"`
	Duration  int64  `json:"duration"`
	// Bytes were written for this snapshot. FullBytes includes the files of earlier checkpoints
	// that it needs.
	Bytes        int64  `json:"bytes"`
	FullBytes    int64  `json:"full-bytes"`
	Subtasks     int    `json:"subtasks"`
	Acknowledged int    `json:"acknowledged"`
	Failure      string `json:"failure,omitempty"`
	// Stages are in topological order.
	Stages []SnapshotStage `json:"stages"`
}

// SnapshotStage describes the part of one stage in a snapshot.
type SnapshotStage struct {
	Stage        string `json:"stage"`
	Subtasks     int    `json:"subtasks"`
	Acknowledged int    `json:"acknowledged"`
	Bytes        int64  `json:"bytes"`
	// Slowest is the subtask that acknowledged last. It is absent if no subtask has acknowledged.
	Slowest *SnapshotPhases `json:"slowest,omitempty"`
}

// SnapshotPhases holds the consecutive phases of one subtask, beginning at the trigger.
type SnapshotPhases struct {
	Subtask int `json:"subtask"`
	// Wait lasts until the barrier has arrived on all inputs. During Freeze the subtask marks its
	// state, flushes its sinks and processes no records. During Write its state is encoded and stored.
	Wait   float64 `json:"wait"`
	Freeze float64 `json:"freeze"`
	Write  float64 `json:"write"`
}

// Attempts is the response of GET /weir/attempts.
type Attempts struct {
	// Attempts are the last 100 attempts of this process, the newest first.
	Attempts []Attempt `json:"attempts"`
}

// Attempt describes one attempt to run the job.
type Attempt struct {
	// Number is 0 if the attempt ended before the ledger gave it a number. For an earlier attempt on
	// Flink, Number is 0 and Started is None.
	Number  int64  `json:"number"`
	Started int64  `json:"started"`
	Ended   *int64 `json:"ended,omitempty"`
	// State is "starting", "running", "failed" or "ended".
	State string `json:"state"`
	// Restored is the path of the snapshot that the attempt restored, or "".
	Restored string `json:"restored,omitempty"`
	// Failures are the last 10 errors, the newest first. An error that restarted only a region does
	// not end the attempt.
	Failures []AttemptFailure `json:"failures"`
}

// AttemptFailure is an error of an attempt.
type AttemptFailure struct {
	Time    int64  `json:"time"`
	Region  bool   `json:"region"`
	Message string `json:"message"`
	// Record is the beginning of the record that caused the error. It is served only where samples are.
	Record string `json:"record,omitempty"`
}

package rest

// Formats of savepoints.
const (
	// Canonical is the default format. It is independent of the state backend.
	Canonical = "CANONICAL"
	// Native uses the state backend's own files, if it has any.
	Native = "NATIVE"
)

// SavepointRequest is the body of POST /jobs/:jobid/savepoints.
type SavepointRequest struct {
	// TargetDirectory is the parent directory of the savepoint. If it is empty, the job's default
	// applies.
	TargetDirectory string `json:"target-directory,omitempty"`
	CancelJob       bool   `json:"cancel-job,omitempty"`
	FormatType      string `json:"formatType,omitempty"`
	// TriggerID, if not empty, makes the request idempotent. The server rejects an id whose
	// operation has failed or was of another kind.
	TriggerID string `json:"triggerId,omitempty"`
}

// StopRequest is the body of POST /jobs/:jobid/stop.
type StopRequest struct {
	TargetDirectory string `json:"targetDirectory,omitempty"`
	Drain           bool   `json:"drain,omitempty"`
	FormatType      string `json:"formatType,omitempty"`
	TriggerID       string `json:"triggerId,omitempty"`
}

// CheckpointRequest is the body of POST /jobs/:jobid/checkpoints.
type CheckpointRequest struct {
	CheckpointType string `json:"checkpointType,omitempty"`
	TriggerID      string `json:"triggerId,omitempty"`
}

// DisposalRequest is the body of POST /savepoint-disposal.
type DisposalRequest struct {
	SavepointPath string `json:"savepoint-path"`
}

// Accepted is the response to a request that starts an asynchronous operation.
type Accepted struct {
	RequestID string `json:"request-id"`
}

// Progress of a triggered operation.
const (
	TriggerInProgress = "IN_PROGRESS"
	TriggerCompleted  = "COMPLETED"
)

// TriggerStatus is the status of an asynchronous operation.
type TriggerStatus struct {
	Status struct {
		ID string `json:"id"`
	} `json:"status"`
	// Operation is nil while the operation is in progress.
	Operation *Operation `json:"operation,omitempty"`
}

// Done reports whether the operation has ended.
func (s TriggerStatus) Done() bool { return s.Status.ID == TriggerCompleted && s.Operation != nil }

// Operation is the result of an asynchronous operation: a savepoint location, a checkpoint id or a
// failure. If both Location and FailureCause are set, the savepoint is complete but its output is
// not known to be committed.
type Operation struct {
	Location     string   `json:"location,omitempty"`
	CheckpointID int64    `json:"checkpointId,omitempty"`
	FailureCause *Failure `json:"failure-cause,omitempty"`
	// Published is nil unless the operation is a successful stop.
	Published *Published `json:"published,omitempty"`
}

// Published reports the event time up to which a stopped job has published its results.
type Published struct {
	// Until is the value for --publish-from in RFC 3339 format, or "" if there is no exact time.
	Until string `json:"until,omitempty"`
	// Message is a sentence with Until, or with the reason why it is empty.
	Message string `json:"message"`
	// Partial is nil unless Until is empty and a time is exact for some of the sinks.
	Partial *PartlyPublished `json:"partial,omitempty"`
}

// PartlyPublished is a value for --publish-from that misses no result, and repeats results only in some sinks.
type PartlyPublished struct {
	// Until is in RFC 3339 format.
	Until string `json:"until"`
	// Repeating has the ids of the sinks that publish results again.
	Repeating []string `json:"repeating"`
}

// Failure describes why an operation failed.
type Failure struct {
	Class      string `json:"class"`
	StackTrace string `json:"stack-trace"`
	// SerializedThrowable is the failure as a serialized Java object. Flink's client reads only this
	// member.
	SerializedThrowable []byte `json:"serialized-throwable"`
}

// The values of Failure.Class that a client may want to handle.
const (
	// ClassUncommitted means that the savepoint at Operation.Location is complete, but its output
	// is not known to be committed.
	ClassUncommitted = "uncommitted"
	// ClassEnding means that the job is stopping or has ended.
	ClassEnding = "ending"
	// ClassTimeout means that execution.checkpointing.timeout expired, or that a stop made no
	// progress.
	ClassTimeout = "timeout"
)

package rest

// The documents in this file are Weir's own. Their routes start with /weir and have no job id, so a
// client can follow a job from one process to the next. Times are milliseconds since the epoch, and
// lengths of time are milliseconds. A member that is a pointer is absent if its value is unknown.
// Rates are per second, and rates and shares cover the last five seconds.

// Report is the response of GET /weir/status.
type Report struct {
	ID    string   `json:"jid"`
	Name  string   `json:"name"`
	State JobState `json:"state"`
	// Time is when the figures were read, and Started is when the process began to run the job.
	Time     int64 `json:"time"`
	Started  int64 `json:"started"`
	Attempt  int64 `json:"attempt"`
	Restarts int   `json:"restarts"`
	// Health is the most important finding. Findings are the others, the most important first.
	Health   Finding   `json:"health"`
	Findings []Finding `json:"findings"`
	Totals   Totals    `json:"totals"`
	// LastCheckpoint is the last checkpoint that this process has completed.
	LastCheckpoint *LastCheckpoint `json:"last-checkpoint,omitempty"`
	// CheckpointInterval is 0 if the job takes no periodic checkpoints.
	CheckpointInterval int64 `json:"checkpoint-interval"`
	// SavepointDir is the default directory for savepoints, or "".
	SavepointDir string `json:"savepoint-directory"`
	// Inspection is true if the server answers /weir/sample, /weir/state and /weir/profile. It is false on Flink.
	Inspection bool `json:"inspection"`
	// FlinkDashboard is the link to the job in Flink's dashboard, or "" unless the job runs on Flink.
	FlinkDashboard string `json:"flink-dashboard,omitempty"`
	// FailedRecord is the AttemptFailure.Record of the last failure, until a checkpoint completes.
	FailedRecord string `json:"failed-record,omitempty"`
	// Stages and Operators are in topological order.
	Stages    []StageReport    `json:"stages"`
	Operators []OperatorReport `json:"operators"`
	Edges     []EdgeReport     `json:"edges"`
	// Calls divide the operators by the calls in the job's program, and are in topological order. They are
	// absent if each call is one operator that counts no rows.
	Calls []CallReport `json:"calls,omitempty"`
	// Splits are at most 1,000 splits: first those that hold event time, then those with the most
	// pending records.
	Splits        []SplitReport `json:"splits"`
	SplitsOmitted int           `json:"splits-omitted"`
}

// Level is the severity of a Finding.
type Level string

// The levels of findings. LevelInfo is for a job that is starting, standing by or has ended normally.
const (
	LevelOK      Level = "ok"
	LevelInfo    Level = "info"
	LevelWarning Level = "warning"
	LevelError   Level = "error"
)

// Finding is the result of one diagnostic rule.
type Finding struct {
	Level Level `json:"level"`
	// Rule identifies the rule, such as "healthy" or "hot-key". Later versions may add rules.
	Rule string `json:"rule"`
	// Summary is one sentence. Advice, which may be empty, gives details and what to do. In both,
	// names are enclosed in backquotes, and everything else is plain text.
	Summary string `json:"summary"`
	Advice  string `json:"advice,omitempty"`
	// Operator and Subtask locate the cause, if it has a location.
	Operator string `json:"operator,omitempty"`
	Subtask  *int   `json:"subtask,omitempty"`
}

// Totals holds the figures of the whole job. The counts cover all attempts of the process.
type Totals struct {
	RecordsIn      int64   `json:"records-in"`
	RecordsOut     int64   `json:"records-out"`
	RateIn         float64 `json:"rate-in"`
	RateOut        float64 `json:"rate-out"`
	RecordsLate    int64   `json:"records-late"`
	RecordsSkipped int64   `json:"records-skipped"`
	RateLate       float64 `json:"rate-late"`
	RateSkipped    float64 `json:"rate-skipped"`
	// Pending is the number of records that the sources have yet to read.
	Pending *int64 `json:"pending,omitempty"`
	// Watermark is the lowest watermark of any sink, and WatermarkLag is how far it is behind
	// the wall clock.
	Watermark    *int64 `json:"watermark,omitempty"`
	WatermarkLag *int64 `json:"watermark-lag,omitempty"`
	// MemoryBytes is the memory that keyed state uses, and MemoryBudget its limit with the heap backend.
	MemoryBytes  int64 `json:"memory-bytes,omitempty"`
	MemoryBudget int64 `json:"memory-budget,omitempty"`
	// MemorySpent is the part of the budget that is used up; see memory.Usage.
	MemorySpent int64 `json:"memory-spent,omitempty"`
	// StateBytes is the sum of OperatorReport.StateBytes.
	StateBytes *int64 `json:"state-bytes,omitempty"`
}

// LastCheckpoint describes a completed checkpoint.
type LastCheckpoint struct {
	ID        int64 `json:"id"`
	Completed int64 `json:"completed"`
	Duration  int64 `json:"duration"`
	Bytes     int64 `json:"bytes"`
}

// StageReport describes a stage. Its ID is that of its first operator.
type StageReport struct {
	ID        string   `json:"id"`
	Operators []string `json:"operators"`
	// Bottleneck is true for at most one stage: the stage that limits the job's rate.
	Bottleneck bool `json:"bottleneck"`
	// Subtasks has one entry for each subtask, also while the job is not running.
	Subtasks []SubtaskReport `json:"subtasks"`
}

// SubtaskReport describes one subtask of a stage.
type SubtaskReport struct {
	// Busy and BackPressured are shares of the time, from 0 to 1. The subtask was idle for the rest.
	Busy          float64 `json:"busy"`
	BackPressured float64 `json:"backpressured"`
	// Rate counts the records that the stage's first operator received or, for a source, emitted.
	Rate      float64 `json:"rate"`
	Watermark *int64  `json:"watermark,omitempty"`
}

// OperatorReport sums the figures of an operator's subtasks. The counts cover the current attempt.
type OperatorReport struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	Kind string `json:"kind"`
	// Role is "source", "operator" or "sink".
	Role  string `json:"role"`
	Stage string `json:"stage"`
	// Site is the place in the job's program, such as "job.go:12".
	Site           string  `json:"site"`
	RecordsIn      int64   `json:"records-in"`
	RecordsOut     int64   `json:"records-out"`
	RateIn         float64 `json:"rate-in"`
	RateOut        float64 `json:"rate-out"`
	RecordsLate    int64   `json:"records-late"`
	RecordsSkipped int64   `json:"records-skipped"`
	Watermark      *int64  `json:"watermark,omitempty"`
	WatermarkLag   *int64  `json:"watermark-lag,omitempty"`
	// ReadableStates are the states that /weir/state can read.
	ReadableStates []string `json:"readable-states,omitempty"`
	// Served is true for a served table, whose rows /weir/state can list.
	Served bool `json:"served,omitempty"`
	// KeyFields names the fields of a served table's key, if that is a struct. Only such a table accepts a prefix.
	KeyFields []string `json:"key-fields,omitempty"`
	// MemoryBytes is the memory that the operator's keyed state uses.
	MemoryBytes *int64 `json:"memory-bytes,omitempty"`
	// StateBytes is the stored size of the operator's state in the last completed checkpoint.
	StateBytes *int64 `json:"state-bytes,omitempty"`
	// Metrics is nil unless the operator's function has gauges or histograms.
	Metrics *FunctionMetrics `json:"metrics,omitempty"`
	// Outcomes is nil until the operator has run.
	Outcomes *Balance `json:"outcomes,omitempty"`
}

// Balance accounts for the records of an operator. Like the totals of the job, it covers all attempts of the process.
type Balance struct {
	// RecordsIn includes SecondIn, the records of the second input.
	RecordsIn  int64 `json:"records-in"`
	SecondIn   int64 `json:"second-in,omitempty"`
	RecordsOut int64 `json:"records-out"`
	// Pairs is nil unless the operator is a join of streams.
	Pairs *int64 `json:"pairs,omitempty"`
	// Reasons has the reasons above zero.
	Reasons []ReasonCount `json:"reasons,omitempty"`
	// Explanation is why RecordsIn and RecordsOut can differ by more than the reasons. It is empty for a source.
	Explanation string `json:"explanation,omitempty"`
	// Watermark is nil if AwaitsWatermark is true, and once event time has ended.
	Watermark       *int64 `json:"watermark,omitempty"`
	AwaitsWatermark bool   `json:"awaits-watermark,omitempty"`
}

// ReasonCount is the number of an operator's records that have one reason. The other fields are those of
// health.Description.
type ReasonCount struct {
	Reason  string `json:"reason"`
	Class   string `json:"class"`
	Records int64  `json:"records"`
	Text    string `json:"text"`
	Advice  string `json:"advice"`
}

// FunctionMetrics has the gauges and histograms of a function over all its subtasks, ordered by name.
type FunctionMetrics struct {
	Gauges     []GaugeReport     `json:"gauges"`
	Histograms []HistogramReport `json:"histograms"`
	// Refused counts the requests for a gauge or a histogram that have exceeded a limit.
	Refused int64 `json:"refused"`
}

// GaugeReport describes a gauge in the subtasks that have set it.
type GaugeReport struct {
	Name string  `json:"name"`
	Sum  float64 `json:"sum"`
	Min  float64 `json:"min"`
	Max  float64 `json:"max"`
}

// HistogramReport describes the values that a histogram has observed in the current attempt.
type HistogramReport struct {
	Name    string   `json:"name"`
	Count   int64    `json:"count"`
	Sum     float64  `json:"sum"`
	Buckets []Bucket `json:"buckets"`
}

// Bucket counts the values that do not exceed a bound, including those of all lower buckets.
type Bucket struct {
	Bound float64 `json:"bound"`
	Count int64   `json:"count"`
}

// CallReport describes the operators that one call in the job's program has added, such as a join of tables.
type CallReport struct {
	// OperatorReport describes them as if they were one. The input is what enters from other calls. The
	// output and the stage are those of the operator that emits the results. The watermark is the lowest, and
	// the sizes and the other counts are sums.
	OperatorReport
	Operators []string `json:"operators"`
	// Rows is the number of rows of the call's table.
	Rows *int64 `json:"rows,omitempty"`
}

// EdgeReport describes an edge between two operators, within a stage or between stages.
type EdgeReport struct {
	// ID is the value for the parameter edge of /weir/sample.
	ID   string `json:"id"`
	From string `json:"from"`
	To   string `json:"to"`
	// Tag names the side output of From, and is empty for the main output.
	Tag       string  `json:"tag,omitempty"`
	Partition string  `json:"partition"`
	Rate      float64 `json:"rate"`
}

// SplitReport describes a split that reports its lag, or that has the lowest watermark of a subtask.
type SplitReport struct {
	Source  string `json:"source"`
	ID      string `json:"id"`
	Subtask int    `json:"subtask"`
	Pending *int64 `json:"pending,omitempty"`
	// Watermark is known only for the split with the lowest watermark of each subtask.
	Watermark *int64 `json:"watermark,omitempty"`
	// HoldsEventTime is true for the split with the lowest watermark of its source.
	HoldsEventTime bool `json:"holds-event-time"`
}

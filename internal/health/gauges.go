package health

// The gauges of an enumerator whose database keeps its write-ahead log for the job, in bytes.
const (
	RetainedWALGauge = "retainedWALBytes"
	// WALLimitGauge is the size at which the database deletes the log. It is absent if there is no limit.
	WALLimitGauge = "retainedWALLimitBytes"
)

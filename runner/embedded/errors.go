package embedded

import "errors"

// ErrNotRunning is returned when a snapshot is requested while no attempt is running.
var ErrNotRunning = errors.New("the job is not running: a snapshot can be taken only while it runs")

// ErrInterrupted is wrapped by the result of a bounded job or a scheduled run that was stopped before it had processed
// its input. The stop itself is not affected, and takes its snapshot. With execution.fail-if-interrupted=false, the
// result is nil instead.
var ErrInterrupted = errors.New("the job was interrupted")

// ErrStopStalled is wrapped by the result of a job, and of a stop with a savepoint, when the stop has made no progress
// for execution.stop.timeout. The code that blocks the stop may still be running.
var ErrStopStalled = errors.New("the stop made no progress")

package jobcontext

// SinkTime is the event time of a subtask of a sink. It is current while the writer is called for a barrier, and only
// the subtask's goroutine may use it.
type SinkTime struct {
	// Watermark is the highest watermark of this attempt other than the final one, or math.MinInt64.
	Watermark int64
	// Idle is true if the subtask does not hold event time back: its input is idle, or has sent the final watermark.
	// A source without event time sends that watermark while it runs.
	Idle bool
	// Ended is true after the end of the input or a drain.
	Ended bool
}

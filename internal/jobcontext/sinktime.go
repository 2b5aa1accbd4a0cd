package jobcontext

import (
	"context"
	"math"
)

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

type sinkTimeKey struct{}

// WithSinkTime returns the context for a writer. Unlike an optional method, it also reaches a writer that a program has
// wrapped.
func WithSinkTime(ctx context.Context, t *SinkTime) context.Context {
	return context.WithValue(ctx, sinkTimeKey{}, t)
}

// SinkTimeOf returns the event time of a writer. Outside a job, that time never advances.
func SinkTimeOf(ctx context.Context) SinkTime {
	if t, ok := ctx.Value(sinkTimeKey{}).(*SinkTime); ok {
		return *t
	}
	return SinkTime{Watermark: math.MinInt64}
}

package stream

import (
	"context"
	"log/slog"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator/function"
	"github.com/weirstream/weir/internal/state/entry"
)

// Ctx gives a process function the current key and time, and emits its records. It is valid only
// during the call that receives it.
type Ctx[K comparable, Out any] struct {
	call function.Call
	key  K
}

// TimeDomain is the clock that a timer follows.
type TimeDomain int

const (
	// EventTime is the time of the records, which watermarks advance.
	EventTime TimeDomain = iota
	// ProcessingTime is the wall clock.
	ProcessingTime
)

// Key returns the current key.
func (c *Ctx[K, Out]) Key() K { return c.key }

// Emit emits a record with the event time of the input record, or with the time of the timer.
func (c *Ctx[K, Out]) Emit(v Out) { (*stage.Out[Out])(c.call.Out).Emit(v, c.call.Time) }

// EmitAt emits a record with the given event time.
func (c *Ctx[K, Out]) EmitAt(v Out, at time.Time) {
	(*stage.Out[Out])(c.call.Out).Emit(v, at.UnixMilli())
}

// Time returns the event time of the input record or the time of the timer;
// ok is false if the record has none.
func (c *Ctx[K, Out]) Time() (at time.Time, ok bool) {
	return time.UnixMilli(c.call.Time).UTC(), c.call.Time != connector.NoTimestamp
}

// Millis returns the result of Time in milliseconds since the epoch, or math.MinInt64 if the record
// has no event time.
func (c *Ctx[K, Out]) Millis() int64 { return c.call.Time }

// Watermark returns the operator's current watermark in milliseconds since the epoch. It is
// math.MinInt64 before the first watermark, and watermark.End once the input has ended.
func (c *Ctx[K, Out]) Watermark() int64 { return c.call.Op.Watermark }

// ProcessingTime returns the current wall-clock time.
func (c *Ctx[K, Out]) ProcessingTime() time.Time {
	return time.UnixMilli(c.call.Op.Context.Now()).UTC()
}

// Domain returns the domain of the timer that fires. It is meaningful only in OnTimer.
func (c *Ctx[K, Out]) Domain() TimeDomain {
	if c.call.Domain == entry.ProcessingTime {
		return ProcessingTime
	}
	return EventTime
}

// Context returns a context that is canceled when the attempt ends.
func (c *Ctx[K, Out]) Context() context.Context { return c.call.Op.Context.Context }

// EmitTo emits a record to a side output. Without a consumer the record is
// dropped, and the job logs a rate-limited warning.
func EmitTo[K comparable, Out, T any](c *Ctx[K, Out], tag Tag[T], v T) {
	if out := c.call.Side(tag.name, (*T)(nil)); out != nil {
		(*stage.Out[T])(out).Emit(v, c.call.Time)
	}
}

// Runtime describes the subtask in which a function runs. The hooks Initialize and Open receive it.
type Runtime struct {
	op *stage.Context
}

// Subtask returns the index of this subtask, from 0 to Parallelism()-1.
func (r *Runtime) Subtask() int { return r.op.Subtask }

// Parallelism returns the number of the operator's subtasks.
func (r *Runtime) Parallelism() int { return r.op.Parallelism }

// Attempt returns the number of the job's current attempt, starting at 1.
func (r *Runtime) Attempt() int64 { return r.op.Attempt }

// Logger returns the job's logger with the operator's id as an attribute.
func (r *Runtime) Logger() *slog.Logger { return r.op.Logger }

// Context returns a context that is canceled when the attempt ends.
func (r *Runtime) Context() context.Context { return r.op.Context }

// IsRestored reports whether the operator's state was restored from a snapshot.
func (r *Runtime) IsRestored() bool { return r.op.Restore != nil }

// Counter returns a function that adds to a named counter of the operator.
func (r *Runtime) Counter(name string) func(n int64) {
	c := r.op.Metrics.Counter(name)
	return func(n int64) { c.Add(n) }
}

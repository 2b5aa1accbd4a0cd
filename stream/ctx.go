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
//
// If a restore keeps the watermarks of the sources, the first record already sees the stored watermark. If a split
// without a restored watermark delivers the first records of a subtask, the result falls back to the watermark that has actually arrived.
func (c *Ctx[K, Out]) Watermark() int64 { return c.call.Op.VisibleWatermark() }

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

// Forget removes all keyed state and all timers that the function has for the current key. The function may set new ones
// afterwards. The windows of ProcessWindow stay; see ForgetWhen. So does raw state, whose keys only the function knows.
// Without a current key, Forget returns state.ErrNoKey.
func (c *Ctx[K, Out]) Forget() error { return c.call.Forget() }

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

// Gauge returns a function that sets a named gauge of this subtask, such as the size of a cache. Call
// Gauge in Open and keep the result, which allocates nothing and may be called from any goroutine. It
// ignores NaN and infinite values, with a warning.
//
// A gauge is not part of a snapshot: it has no value until it is set, also after a restart. Its name
// cannot collide with a counter, a histogram or a metric of Weir.
//
// A name has 1 to 200 bytes, and a function has at most 100 gauges in each subtask. Beyond these limits,
// Gauge logs a warning, adds to the counter "metricsRefused", and returns a function that does nothing.
func (r *Runtime) Gauge(name string) func(value float64) { return r.op.Gauge(name) }

// Histogram returns a function that counts a value, such as a duration, in a named histogram of the
// operator. Call Histogram in Open and keep the result, which allocates nothing and may be called from any
// goroutine. It ignores NaN and infinite values, with a warning.
//
// The bounds are the inclusive upper bounds of the buckets, in any order. Bounds that are not finite are
// ignored, and a last bucket counts the values above all bounds. The default is 0.001, 0.002, 0.005, 0.01
// and so on up to 1,000,000. If the subtasks pass different bounds, only the common ones are reported.
//
// A histogram is not part of a snapshot. Like a counter, it starts empty in each attempt, continues
// through the restart of a region, and counts records again that are replayed.
//
// A name has 1 to 200 bytes, and a function has at most 20 histograms in each subtask, each with at most 50
// bounds. Beyond these limits, or if the name is in use with other bounds, Histogram logs a warning, adds
// to the counter "metricsRefused", and returns a function that does nothing.
func (r *Runtime) Histogram(name string, bounds ...float64) func(value float64) {
	return r.op.Histogram(name, bounds)
}

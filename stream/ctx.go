package stream

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/health"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator"
)

// Ctx gives a process function the current key and time, and emits its records. It is valid only
// during the call that receives it.
type Ctx[K comparable, Out any] struct {
	op   *stage.Context
	out  operator.Outputs[Out]
	key  K
	time int64
	// watermark points into the operator.
	watermark *int64
	domain    TimeDomain
	// eachKey implements EachKey. It is nil where EachKey is not allowed.
	eachKey func(func(K) error) error
	// skipped counts the records for side outputs without a consumer, nil before the first.
	skipped *health.Drops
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
func (c *Ctx[K, Out]) Emit(v Out) { c.out.Main.Emit(v, c.time) }

// EmitAt emits a record with the given event time.
func (c *Ctx[K, Out]) EmitAt(v Out, at time.Time) { c.out.Main.Emit(v, at.UnixMilli()) }

// Time returns the event time of the input record or the time of the timer;
// ok is false if the record has none.
func (c *Ctx[K, Out]) Time() (at time.Time, ok bool) {
	return time.UnixMilli(c.time).UTC(), c.time != connector.NoTimestamp
}

// Millis returns the result of Time in milliseconds since the epoch, or math.MinInt64 if the record
// has no event time.
func (c *Ctx[K, Out]) Millis() int64 { return c.time }

// Watermark returns the operator's current watermark in milliseconds since the epoch. It is
// math.MinInt64 before the first watermark, and watermark.End once the input has ended.
func (c *Ctx[K, Out]) Watermark() int64 { return *c.watermark }

// ProcessingTime returns the current wall-clock time.
func (c *Ctx[K, Out]) ProcessingTime() time.Time { return time.UnixMilli(c.op.Now()).UTC() }

// Domain returns the domain of the timer that fires. It is meaningful only in OnTimer.
func (c *Ctx[K, Out]) Domain() TimeDomain { return c.domain }

// Context returns a context that is canceled when the attempt ends.
func (c *Ctx[K, Out]) Context() context.Context { return c.op.Context }

// EmitTo emits a record to a side output. Without a consumer the record is
// dropped, and the job logs a rate-limited warning.
func EmitTo[K comparable, Out, T any](c *Ctx[K, Out], tag Tag[T], v T) {
	var out any = c.out.Sides[tag.name]
	if out == nil {
		out = c.op.FailureOutput(tag.name)
	}
	switch e := out.(type) {
	case *stage.Emitter[T]:
		e.Emit(v, c.time)
	case nil:
		c.skip(tag.name)
	case interface{ Emit(T, int64) }: // The tag is that of FailuresTo.
		e.Emit(v, c.time)
	default:
		err := fmt.Errorf("operator %q emits %T to tag %q, whose consumer expects another type", c.op.Operator, v, tag.name)
		c.op.Abort(err)
		panic(err)
	}
}

// skip reports a record for a side output that nothing consumes.
func (c *Ctx[K, Out]) skip(tag string) {
	if c.skipped == nil {
		c.skipped = health.DropsOf(c.op.Context, health.Skipped)
	}
	if c.skipped.NeedsExample() {
		c.skipped.SetExample(describeRecord(c.key, c.time), fmt.Sprintf("nothing consumes the side output %q; read it with stream.SideOutput", tag))
	}
	c.skipped.Add(1)
}

// Runtime describes the subtask in which a function runs. The hooks Initialize and Open receive it.
type Runtime struct {
	op       *stage.Context
	restored bool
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
func (r *Runtime) IsRestored() bool { return r.restored }

// Counter returns a function that adds to a named counter of the operator.
func (r *Runtime) Counter(name string) func(n int64) {
	c := r.op.Metrics.Counter(name)
	return func(n int64) { c.Add(n) }
}

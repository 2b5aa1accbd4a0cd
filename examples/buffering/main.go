// Command buffering shows operator state, which belongs to a subtask instead of a key. The job
// buffers events and emits them in groups of three. The buffer survives stops and failures.
//
//	go run ./examples/buffering run --checkpoint-dir /tmp/buffering
//
// With --threshold the job acts as an alarm: it emits a group whenever --count events have exceeded
// the threshold.
package main

import (
	"flag"
	"fmt"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/examples/internal/sample"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// options holds the job's flags.
type options struct {
	events    int
	rate      float64
	count     int
	threshold int
}

func (o *options) define(f *flag.FlagSet) {
	f.IntVar(&o.events, "events", 9, "number of events to read")
	f.Float64Var(&o.rate, "rate", 0, "events per second; 0 means unlimited")
	f.IntVar(&o.count, "count", 3, "number of events per group")
	f.IntVar(&o.threshold, "threshold", 0, "buffer only events whose number is above this value")
}

// interval is the time between checkpoints.
const interval = 500 * time.Millisecond

// event is a numbered event.
type event int

func (e event) String() string { return fmt.Sprintf("event%d", int(e)) }

// group is a list of events that are emitted together.
type group []event

func (g group) String() string { return sample.List(g) }

// collector buffers events in a field and copies the buffer to operator state for each snapshot.
type collector struct {
	count, threshold int
	buffer           []event
	stored           state.OperatorList[event]
}

func (o *options) newCollector(r *state.Registry) *collector {
	return &collector{
		count: o.count, threshold: o.threshold,
		stored: state.OperatorListIn[event](r, "buffered"),
	}
}

// Initialize restores the buffer from operator state.
func (c *collector) Initialize(rt *stream.Runtime) error {
	if rt.IsRestored() {
		c.buffer = c.stored.Get()
	}
	return nil
}

func (c *collector) Process(ctx *stream.Ctx[stream.NoKey, group], e event) error {
	if int(e) <= c.threshold {
		return nil
	}
	c.buffer = append(c.buffer, e)
	if len(c.buffer) >= c.count {
		ctx.Emit(group(c.buffer))
		c.buffer = nil
	}
	return nil
}

// Snapshot copies the buffer to operator state. Weir calls it before each snapshot.
func (c *collector) Snapshot() error {
	c.stored.Update(c.buffer)
	return nil
}

func (o *options) groups(job *stream.Job) stream.Stream[group] {
	job.Parallelism(1)
	job.Checkpoints(checkpoint.Options{Interval: interval})
	events := stream.From(job, "events", sample.Source(o.events, o.rate, func(i int) event { return event(i + 1) }))
	return stream.ProcessUnkeyed(events, "collect", o.newCollector)
}

func main() {
	var o options
	runner.Main("buffering", func(job *stream.Job) {
		sample.Require(o.events >= 0, "--events must be 0 or more")
		stream.Print(o.groups(job), "group")
	}, runner.Flags(o.define))
}

// Command ownmeters shows union list state. Every subtask receives all readings and sums the
// readings of the meters that it owns. On restore, every subtask receives the totals of all meters
// and keeps only the meters that it owns at the new parallelism.
//
//	go run ./examples/ownmeters run --checkpoint-dir /tmp/ownmeters
package main

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/examples/internal/sample"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// options holds the job's flags.
type options struct {
	readings int
	meters   int
	rate     float64
}

func (o *options) define(f *flag.FlagSet) {
	f.IntVar(&o.readings, "readings", 12, "number of readings")
	f.IntVar(&o.meters, "meters", 4, "number of meters; readings are assigned to them round-robin")
	f.Float64Var(&o.rate, "rate", 0, "readings per second; 0 means unlimited")
}

// reading is one measurement of a meter.
type reading struct{ Meter, Count int }

func (o *options) newReading(i int) reading { return reading{Meter: i % o.meters, Count: i + 1} }

// meter is the running total of a meter.
type meter struct{ Number, Total int }

func (m meter) String() string { return fmt.Sprintf("meter %d has counted %d", m.Number, m.Total) }

// totals adds up the readings of the subtask's own meters.
type totals struct {
	owns   func(number int) bool
	own    map[int]int
	stored state.UnionList[meter]
}

func newTotals(r *state.Registry) *totals {
	return &totals{own: map[int]int{}, stored: state.UnionListIn[meter](r, "meters")}
}

// Initialize selects this subtask's meters from the union list, which holds the meters of all
// subtasks after a restore.
func (t *totals) Initialize(rt *stream.Runtime) error {
	t.owns = func(number int) bool { return number%rt.Parallelism() == rt.Subtask() }
	for m := range t.stored.All() {
		if t.owns(m.Number) {
			t.own[m.Number] = m.Total
		}
	}
	return nil
}

func (t *totals) Process(ctx *stream.Ctx[stream.NoKey, meter], r reading) error {
	if !t.owns(r.Meter) {
		return nil
	}
	t.own[r.Meter] += r.Count
	ctx.Emit(meter{r.Meter, t.own[r.Meter]})
	return nil
}

// Snapshot stores only this subtask's meters. If it kept the other meters too, the list would grow
// with every restore.
func (t *totals) Snapshot() error {
	t.stored.Clear()
	for _, number := range slices.Sorted(maps.Keys(t.own)) {
		t.stored.Add(meter{number, t.own[number]})
	}
	return nil
}

func (o *options) build(job *stream.Job) stream.Stream[meter] {
	job.Parallelism(2)
	job.Checkpoints(checkpoint.Options{Interval: 500 * time.Millisecond})
	readings := stream.From(job, "readings", sample.Source(o.readings, o.rate, o.newReading))
	return stream.ProcessUnkeyed(stream.Broadcast(readings), "totals", newTotals)
}

func main() {
	var o options
	runner.Main("ownmeters", func(job *stream.Job) {
		sample.Require(o.readings >= 0, "--readings must be 0 or more")
		sample.Require(o.meters != 0 || o.readings == 0, "--meters is 0: readings need at least one meter")
		stream.Print(o.build(job), "total")
	}, runner.Flags(o.define))
}

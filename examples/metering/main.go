// Command metering reads usage events from Kafka, drops the events that producers have sent twice,
// and writes each customer's hourly total to PostgreSQL exactly once.
//
//	export WEIR_POSTGRES_URL=postgres://me:password@localhost/billing
//	psql "$WEIR_POSTGRES_URL" -f examples/metering/schema.sql
//	go run ./examples/metering run -Dkafka.bootstrap.servers=localhost:9092 --checkpoint-dir /tmp/metering
//
// An event is {"id":"e1","customer":"ann","units":3,"time":"2026-01-05T10:15:00Z"}.
//
// An hour closes when events that are five minutes newer arrive. A later event for that hour is not
// counted but printed with the label "late"; it may be a copy of a counted event. An event that is
// dated in the future, such as in 2099, waits for its hour and does not close the hours before it.
package main

import (
	"errors"
	"flag"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/postgres"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// options holds the job's flags.
type options struct{ topic, table string }

func (o *options) define(f *flag.FlagSet) {
	f.StringVar(&o.topic, "topic", "usage", "topic to read")
	f.StringVar(&o.table, "table", "hourly_usage", "table to write; see schema.sql")
}

// usage is an event. A producer that repeats an event repeats all of its fields.
type usage struct {
	ID       string    `json:"id"`
	Customer string    `json:"customer"`
	Units    int64     `json:"units"`
	Time     time.Time `json:"time"`
}

func (u usage) customer() string { return u.Customer }
func (u usage) units() int64     { return u.Units }
func (u usage) time() time.Time  { return u.Time }

// total is a row of the table.
type total struct {
	Customer string
	Hour     time.Time
	Units    int64
}

var lateTag = stream.NewTag[usage]("late")

// dedupe passes on the first event with each id of a customer.
type dedupe struct {
	// seen holds the end of the hour of each id, in milliseconds.
	seen state.Map[string, int64]
	// forgotten is the end of the last hour whose ids are gone. Unlike the watermark, it also survives
	// a drain.
	forgotten state.Value[int64]
	timers    state.Timers
}

func newDedupe(r *state.Registry) *dedupe {
	return &dedupe{state.MapIn[string, int64](r, "seen"), state.ValueIn[int64](r, "forgotten"), state.EventTimers(r)}
}

// Process remembers an id until the end of the event's hour, and passes on no event after that. The
// window could still count a copy, because it stays open until the slowest subtask has caught up.
func (d *dedupe) Process(ctx *stream.Ctx[string, usage], u usage) error {
	forgotten, err := d.forgotten.Get()
	if err != nil {
		return err
	}
	end := u.Time.Truncate(time.Hour).Add(time.Hour)
	if end.UnixMilli() <= max(forgotten, ctx.Watermark()) {
		stream.EmitTo(ctx, lateTag, u)
		return nil
	}
	if seen, err := d.seen.Contains(u.ID); seen || err != nil {
		return err
	}
	ctx.Emit(u)
	return errors.Join(d.seen.Put(u.ID, end.UnixMilli()), d.timers.Set(end))
}

// OnTimer forgets the ids of an hour that has ended.
func (d *dedupe) OnTimer(ctx *stream.Ctx[string, usage], _ time.Time) error {
	for id, end := range d.seen.All() {
		if end <= ctx.Millis() {
			if err := d.seen.Remove(id); err != nil {
				return err
			}
		}
	}
	return errors.Join(d.seen.Err(), d.forgotten.Set(ctx.Millis()))
}

func hourlyTotals(events stream.Stream[usage]) (totals stream.Stream[total], late stream.Stream[usage]) {
	unique := stream.Process(stream.KeyBy(events, usage.customer), "dedupe", newDedupe)
	totals = stream.Aggregate(stream.KeyBy(unique, usage.customer), "hourly", window.Tumbling(time.Hour), agg.Sum(usage.units),
		func(customer string, hour window.Span, units int64) total {
			return total{customer, hour.StartTime(), units}
		}, stream.LateTo(lateTag))
	return totals, stream.Union(stream.SideOutput(unique, lateTag), stream.SideOutput(totals, lateTag))
}

func (o *options) build(job *stream.Job) {
	job.Checkpoints(checkpoint.Options{Interval: time.Second})
	source := kafka.Source(o.topic, codec.JSON[usage](), kafka.StartAt(kafka.Earliest()))
	events := stream.From(job, "usage", source, watermark.Bounded(5*time.Minute, usage.time).Idle(time.Minute))
	totals, late := hourlyTotals(events)
	stream.To(totals, "totals", postgres.Sink[total](o.table))
	stream.Print(late, "late")
}

func main() {
	var o options
	runner.Main("metering", o.build, runner.Flags(o.define))
}

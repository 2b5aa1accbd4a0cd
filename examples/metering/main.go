// Command metering reads usage events from Kafka, drops the events that producers have sent twice,
// and writes each customer's hourly total to PostgreSQL exactly once.
//
//	export WEIR_POSTGRES_URL=postgres://me:password@localhost/billing
//	psql "$WEIR_POSTGRES_URL" -f examples/metering/schema.sql
//	go run ./examples/metering run -Dkafka.bootstrap.servers=localhost:9092 --checkpoint-dir /tmp/metering
//
// An event is {"id":"e1","customer":"ann","units":3,"time":"2026-01-05T10:15:00Z"}.
package main

import (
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

func (u usage) id() string       { return u.ID }
func (u usage) customer() string { return u.Customer }
func (u usage) units() int64     { return u.Units }
func (u usage) time() time.Time  { return u.Time }

// total is a row of the table.
type total struct {
	Customer string
	Hour     time.Time
	Units    int64
}

// dedupe passes on the first event with each id.
type dedupe struct {
	seen   state.Value[bool]
	timers state.Timers
}

func newDedupe(r *state.Registry) *dedupe {
	return &dedupe{seen: state.ValueIn[bool](r, "seen"), timers: state.EventTimers(r)}
}

// Process remembers an id until the end of the event's hour. A copy that arrives after that is too
// late for its window, so it is not counted either.
func (d *dedupe) Process(ctx *stream.Ctx[string, usage], u usage) error {
	if seen, err := d.seen.Get(); seen || err != nil {
		return err
	}
	ctx.Emit(u)
	if err := d.timers.Set(u.Time.Truncate(time.Hour).Add(time.Hour)); err != nil {
		return err
	}
	return d.seen.Set(true)
}

// OnTimer forgets an id.
func (d *dedupe) OnTimer(*stream.Ctx[string, usage], time.Time) error {
	return d.seen.Clear()
}

func hourlyTotals(events stream.Stream[usage]) stream.Stream[total] {
	unique := stream.Process(stream.KeyBy(events, usage.id), "dedupe", newDedupe)
	return stream.Aggregate(stream.KeyBy(unique, usage.customer), "hourly", window.Tumbling(time.Hour), agg.Sum(usage.units),
		func(customer string, hour window.Span, units int64) total {
			return total{customer, hour.StartTime(), units}
		})
}

func (o *options) build(job *stream.Job) {
	job.Checkpoints(checkpoint.Options{Interval: time.Second})
	source := kafka.Source(o.topic, codec.JSON[usage](), kafka.StartAt(kafka.Earliest()))
	events := stream.From(job, "usage", source, watermark.Bounded(5*time.Minute, usage.time).Idle(time.Minute))
	stream.To(hourlyTotals(events), "totals", postgres.Sink[total](o.table))
}

func main() {
	var o options
	runner.Main("metering", o.build, runner.Flags(o.define))
}

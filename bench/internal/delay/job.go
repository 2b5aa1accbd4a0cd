package delay

import (
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// Event is a record or a result.
type Event struct {
	Key string `json:"key"`
	// Due is the Unix time in microseconds at which the event could first exist: the scheduled time of a record, or
	// the end of a window. It is 0 for the records of the preload.
	Due int64  `json:"due"`
	Pad string `json:"pad"`
}

// Job is a job of which the delay is measured. The documentation of bench/runtime/live describes the jobs.
type Job struct {
	Name string
	// Window is the size of the windows of the job "window".
	Window time.Duration
}

// Validate fails if the job is unknown.
func (job Job) Validate() error {
	switch job.Name {
	case "copy", "state", "deep", "window", "pattern", "mixed":
		return nil
	}
	return fmt.Errorf("unknown job %q: want copy, state, deep, window, pattern or mixed", job.Name)
}

// answersEachRecord reports whether the job has exactly one result for each record.
func (job Job) answersEachRecord() bool { return job.Name != "window" && job.Name != "pattern" }

// resultPeriod returns the event time between two results of a job that keeps up.
func (job Job) resultPeriod() time.Duration {
	if job.Name == "window" {
		return job.Window
	}
	return 0
}

// Build defines the graph of a valid job, which reads topic and writes Output(topic).
func (job Job) Build(j *stream.Job, topic string, source []kafka.SourceOption, sink []kafka.SinkOption) {
	due := watermark.Monotonous(func(e Event) time.Time { return time.UnixMicro(e.Due) })
	in := stream.From(j, "in", kafka.Source(topic, codec.JSON[Event](), source...), due)
	out := kafka.KeyedSink(Output(topic), kafka.StringKey(keyOf), codec.JSON[Event](), sink...)
	stream.To(job.operators(in), "out", out)
}

func (job Job) operators(in stream.Stream[Event]) stream.Stream[Event] {
	switch job.Name {
	case "copy":
		return stream.Map(in, func(e Event) Event { return Event{Key: e.Key, Due: e.Due} })
	case "deep":
		for salt := range strings.SplitSeq("abcdefgh", "") {
			in = stream.Process(stream.KeyBy(in, func(e Event) string { return e.Key + salt }), salt, newRemember)
		}
		return in
	case "window":
		return count(in, window.Tumbling(job.Window))
	case "pattern":
		all := func(Event) bool { return true }
		pair := pattern.Begin("first", all).Next("second", all).Within(10 * time.Second)
		return stream.Match(stream.KeyBy(in, keyOf), "pair", pair, func(key string, m pattern.Match[Event]) Event {
			return Event{Key: key, Due: m.Last("second").Due}
		})
	case "mixed":
		stream.To(count(in, window.Sliding(time.Minute, 5*time.Second)), "reports", connector.Discard[Event]())
	}
	return stream.Process(stream.KeyBy(in, keyOf), "state", newRemember)
}

func keyOf(e Event) string { return e.Key }

func count(in stream.Stream[Event], windows window.Assigner) stream.Stream[Event] {
	return stream.Aggregate(stream.KeyBy(in, keyOf), "count", windows, agg.Count[Event](),
		func(key string, w window.Span, _ int64) Event { return Event{Key: key, Due: w.End * 1000} })
}

// remember reads and replaces the state of each record's key.
type remember struct{ last state.Value[string] }

func newRemember(r *state.Registry) *remember { return &remember{state.ValueIn[string](r, "last")} }

func (f *remember) Process(ctx *stream.Ctx[string, Event], e Event) error {
	if _, err := f.last.Get(); err != nil {
		return err
	}
	if e.Due > 0 {
		ctx.Emit(Event{Key: e.Key, Due: e.Due})
	}
	return f.last.Set(e.Pad)
}

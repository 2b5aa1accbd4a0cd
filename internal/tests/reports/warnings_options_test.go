//go:build long

package reports

import (
	"context"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/connector/funcsink"
	"github.com/weirstream/weir/connector/hybrid"
	"github.com/weirstream/weir/connector/jetstream"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/postgres"
	"github.com/weirstream/weir/connector/ratelimit"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/contract/ability"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/stream"
)

// The connectors are only created, and connect to nothing.
func TestOptionsOfConnectorsWithoutEffectAreReported(t *testing.T) {
	type mixed struct {
		Local *time.Time
		Other *codec.Timestamp
	}
	zone, values := file.TimeZone(time.FixedZone("east", 3600)), codec.JSON[event]()
	times := func(opts ...file.CSVOption) any { return file.Source("in", file.CSV[mixed](opts...)) }
	numbers := func(opts ...file.CSVOption) any { return file.Source("in", file.CSV[event](opts...)) }
	lines := func(opts ...file.Option) *file.Files[string] { return file.Source("in", file.Lines(), opts...) }
	remembers, minute := file.Remember(time.Hour), time.Minute
	decode := func(*kafka.Record, func(event, int64)) error { return nil }
	topic := func(opts ...kafka.SinkOption) *kafka.TopicSink[event] { return kafka.Sink("out", values, opts...) }
	write := func(context.Context, []event) error { return nil }
	letters := writeahead.DeadLetter(func(context.Context, *connector.RecordError) error { return nil })
	rows := postgres.LogOptions(letters)
	for i, c := range []struct {
		connector any
		want      string
	}{
		{times(zone), ""},
		{times(file.TimeZone(time.UTC), file.DayFirst()), ""},
		{times(file.DecimalComma()), "file.DecimalComma has no effect"},
		{times(file.Thousands(',')), "file.Thousands has no effect"},
		{numbers(file.DecimalComma(), file.Thousands('.')), ""},
		{numbers(zone), "file.TimeZone has no effect, because no field"},
		{numbers(file.DayFirst()), "file.DayFirst has no effect"},
		{numbers(file.MonthFirst()), "file.MonthFirst has no effect"},
		{lines(remembers), "file.Remember has no effect"},
		{lines(remembers, file.Watch(minute)), ""},
		{ratelimit.Limit(lines(remembers), ratelimit.PerSecond(1)), "file.Remember"},
		{hybrid.Then(hybrid.New(lines(remembers)), lines()), "file.Remember"},
		{kafka.SourceFunc("in", decode, kafka.SkipTombstones()), "kafka.SkipTombstones has no effect"},
		{kafka.SourceFunc("in", decode, kafka.DecodeTombstones()), "kafka.DecodeTombstones has no effect"},
		{kafka.SourceFunc("in", decode), ""},
		{kafka.Source("in", values, kafka.SkipTombstones()), ""},
		{topic(kafka.Witness()), "kafka.Witness has no effect"},
		{topic(kafka.TransactionTimeout(minute)), "kafka.TransactionTimeout has no effect"},
		{topic(kafka.Witness(), kafka.TransactionTimeout(minute), kafka.TwoPhase("out")), ""},
		{kafka.TableSink("out", values, values, kafka.Witness()), "kafka.Witness has no effect without kafka.TwoPhase"},
		{topic(kafka.TransactionTimeout(minute), kafka.DeadLetterTopic("bad")).WriteAhead("out"), ""},
		{topic().WriteAhead("out", letters), "use kafka.DeadLetterTopic"},
		{postgres.Sink[event]("out", rows), "use postgres.DeadLetterTable"},
		{postgres.TableSink[string, event]("out", rows), "use postgres.DeadLetterTable"},
		{postgres.MultiSink[event](nil, rows), "use postgres.DeadLetterTable"},
		{postgres.Sink[event]("out", postgres.DeadLetterTable("bad")), ""},
		{jetstream.Sink("out", "out.a", values, jetstream.LogOptions(letters)), "use jetstream.SkipUnwritable"},
		{jetstream.Sink("out", "out.a", values, jetstream.SkipUnwritable()), ""},
		{funcsink.WriteAhead(values, write, funcsink.BatchDelay(minute)), "funcsink.BatchDelay has no effect"},
		{funcsink.WriteAhead(values, write), ""},
		{funcsink.New(write, funcsink.BatchDelay(minute)), ""},
	} {
		got := ability.Of(c.connector).Warnings
		if c.want == "" && len(got) > 0 || c.want != "" && len(got) != 1 {
			t.Errorf("case %d: got %q, want %q", i, got, c.want)
		} else if c.want != "" {
			wantWarning(t, got[0], c.want)
		}
	}
	warnings := warningsOf(t, func(j *stream.Job) { stream.To(readEvents(j), "out", topic(kafka.Witness())) })
	wantWarning(t, warnings, "warnings_options_test.go:", `sink "out": kafka.Witness has no effect`)
}

// The order of keys shares its declaration with the warnings.
func TestSinksDeclareWhetherTheyNeedTheOrderOfKeys(t *testing.T) {
	values := codec.JSON[event]()
	keyed := kafka.KeyedSink("out", func(e event) []byte { return []byte(e.Key) }, values)
	type wrapper struct{ *kafka.TopicSink[event] }
	for i, sink := range []any{
		keyed, keyed.WriteAhead("out"), wrapper{keyed}, kafka.TableSink("out", values, values),
		kafka.MessageSink("out", values, values), postgres.TableSink[string, event]("out"), postgres.UpsertSink[event]("out"),
	} {
		if !ability.NeedsKeyOrder(sink) {
			t.Errorf("sink %d does not need the order", i)
		}
	}
	for i, sink := range []any{kafka.Sink("out", values), postgres.Sink[event]("out"), wrapper{}} {
		if ability.NeedsKeyOrder(sink) {
			t.Errorf("sink %d needs the order", i)
		}
	}
}

// A check and a standby build the job, but open no connector.
func TestTheBuildRefusesInvalidArgumentsOfFileConnectors(t *testing.T) {
	type row struct{ Text string }
	j := stream.NewJob("test")
	rows := stream.From(j, "in", ratelimit.Limit(file.Source("s3://bucket/in", file.CSV[row]()), ratelimit.PerSecond(1)))
	stream.To(rows, "out", filesink.New(filesink.Local(t.TempDir()), filesink.CSV[row]()))
	_, err := j.Build()
	expect.Error(t, err, `source "in"`, "file.Remote", `sink "out"`, "filesink.KeepFormulas")
}

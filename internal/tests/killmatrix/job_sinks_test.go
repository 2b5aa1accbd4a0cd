//go:build unix && (long || killpoints)

package killmatrix

import (
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/connector/jetstream"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/postgres"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/storage/s3"
	"github.com/weirstream/weir/stream"
)

// smallSegments makes the first checkpoint after an outage consist of several segments and batches.
var smallSegments = []writeahead.Option{writeahead.SegmentBytes(4 << 10), writeahead.MaxBatchBytes(32 << 10)}

// addSinks ends the job's two streams with the sinks that its flags select.
func (j *job) addSinks(ns stream.Stream[numbered], ts stream.Stream[total]) {
	switch j.sink {
	case kafkaExactlyOnce, kafkaTwoPhase, kafkaWriteAhead:
		toTopic(j, ns, "numbered", j.numbered)
		toTopic(j, ts, "totals", j.totals)
	case jetStream, jetStreamCluster:
		// A checkpoint needs several atomic batches.
		opts := []jetstream.SinkOption{jetstream.URL(j.target), jetstream.BatchSize(25), jetstream.LogOptions(smallSegments...)}
		stream.To(ns, "numbered", jetstream.Sink(outStream, "out.numbered", codec.JSON[numbered](), opts...))
		stream.To(ts, "totals", jetstream.Sink(outStream, "out.totals", codec.JSON[total](), opts...))
	case localFiles, s3Files:
		// The files of one sink stay open across checkpoints, and the other sink completes a folder with each window.
		stream.To(ns, "numbered", filesink.New(j.directory("numbered"), filesink.JSONLines[numbered](),
			filesink.RollAge(350*time.Millisecond), filesink.RollSize(8<<10),
			filesink.FolderByTime("20060102-1504"), filesink.SuccessMarkers()))
		stream.To(ts, "totals", filesink.New(j.directory("totals"), filesink.JSONLines[total](),
			filesink.FolderByTime("20060102-150405"), filesink.SuccessMarkers()))
	default:
		rows := stream.Map(ns, func(n numbered) numberedRow {
			return numberedRow{n.Reading.Index, n.Reading.Key, n.Reading.Value, n.Reading.At, n.Number}
		})
		if j.sink == postgresMulti {
			stream.To(rows, "numbered", postgres.MultiSink(numberedTargets(), postgres.URL(j.target), j.logOptions()))
		} else {
			toTable(j, rows, "numbered")
		}
		toTable(j, stream.Map(ts, func(t total) totalRow { return totalRow(t) }), "totals")
	}
}

func toTopic[T any](j *job, s stream.Stream[T], id, topic string) {
	sink := func(opts ...kafka.SinkOption) *kafka.TopicSink[T] {
		if j.transactionTimeout > 0 {
			opts = append(opts, kafka.TransactionTimeout(j.transactionTimeout))
		}
		return kafka.Sink(topic, codec.JSON[T](), append(opts, j.brokers())...)
	}
	markers := kafka.MarkerTopic(markerTopicOf(j.in))
	switch {
	case j.sink == kafkaWriteAhead:
		stream.To(s, id, sink(markers).WriteAhead(topic, smallSegments...))
	case j.atLeastOnce:
		stream.To(s, id, sink(kafka.AtLeastOnce()))
	case j.sink == kafkaTwoPhase:
		stream.To(s, id, sink(kafka.TwoPhase(topic)))
	default:
		stream.To(s, id, sink(kafka.ExactlyOnce(topic), markers))
	}
}

// markerTopicOf gives each campaign its own marker topic, because a failed campaign may leave a transaction open.
func markerTopicOf(input string) string { return input + "-markers" }

// numberedTargets writes each row after its key. The table latest holds only the last number of each key.
func numberedTargets() []postgres.Target[numberedRow] {
	type key struct{ Key int64 }
	type latest struct {
		Key, Number int64
		replaced    bool
	}
	return []postgres.Target[numberedRow]{
		postgres.InsertInto("keys", func(r numberedRow, emit func(key)) { emit(key{r.Key}) }, postgres.IgnoreConflicts()),
		postgres.InsertInto("numbered", func(r numberedRow, emit func(numberedRow)) { emit(r) }),
		postgres.UpsertInto("latest", func(r numberedRow, emit func(latest)) {
			emit(latest{r.Key, r.Number - 1, true})
			emit(latest{r.Key, r.Number, false})
		}, postgres.DeleteWhen(func(l latest) bool { return l.replaced })),
	}
}

func (j *job) logOptions() postgres.Option {
	if j.retain == 0 {
		return postgres.LogOptions(smallSegments...)
	}
	return postgres.LogOptions(append(slices.Clone(smallSegments), writeahead.Retain(j.retain, 1<<30))...)
}

func toTable[T any](j *job, s stream.Stream[T], table string) {
	switch url := postgres.URL(j.target); j.sink {
	case postgresWriteAhead, postgresMulti:
		stream.To(s, table, postgres.Sink[T](table, url, j.logOptions()))
	case postgresTwoPhase:
		stream.To(s, table, postgres.TwoPhaseSink[T](table, url))
	case postgresUpsert:
		stream.To(s, table, postgres.UpsertSink[T](table, url))
	}
}

// directory returns the destination of a file sink. In the target, %s stands for the sink's id.
func (j *job) directory(id string) filesink.Destination {
	where := strings.Replace(j.target, "%s", id, 1)
	if j.sink == s3Files {
		return filesink.Remote(s3.Storage(), where)
	}
	return filesink.Local(where)
}

//go:build long

package starts

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

const pollInterval = 20 * time.Millisecond

// records returns the committed records of a topic.
func (f *destinationJob) records(topic string) (records []*kgo.Record) {
	ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
	defer cancel()
	backoff.Sleep(ctx, pollInterval) // Each call opens a client, and callers poll.
	first, end := f.offsets(topic)
	if first == end {
		return nil
	}
	consumer, err := kgo.NewClient(kgo.SeedBrokers(f.broker), kgo.ConsumeTopics(topic),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	f.must(err)
	defer consumer.Close()
	for next := first; next < end; {
		fetched := consumer.PollFetches(ctx)
		f.must(fetched.Err())
		for _, r := range fetched.Records() {
			next = r.Offset + 1
			if !r.Attrs.IsControl() {
				records = append(records, r)
			}
		}
	}
	return records
}

// offsets returns the first and the last stable offset of a topic.
func (f *destinationJob) offsets(topic string) (first, end int64) {
	starts, _ := f.admin.ListStartOffsets(f.Context(), topic) // A real broker may not know a new topic yet.
	ends, _ := f.admin.ListCommittedOffsets(f.Context(), topic)
	return max(starts[topic][0].Offset, 0), max(ends[topic][0].Offset, 0)
}

func (f *destinationJob) deleteRecords(topic string) {
	var all kadm.Offsets
	_, end := f.offsets(topic)
	all.AddOffset(topic, 0, end, -1)
	deleted, err := f.admin.DeleteRecords(f.Context(), all)
	f.must(err)
	f.must(deleted.Error())
}

// toTopic makes a new topic the destination.
func toTopic(f *destinationJob, writeAhead bool) (topic string) {
	topic = f.newTopic("delete")
	f.build = func(j *stream.Job) {
		if writeAhead {
			stream.To(f.source(j), "out", kafka.Sink(topic, codec.String()).WriteAhead("test"))
		} else {
			stream.To(f.source(j), "out", kafka.Sink(topic, codec.String(), kafka.ExactlyOnce("test")))
		}
	}
	f.read = func() (values []string) {
		for _, r := range f.records(topic) {
			values = append(values, string(r.Value))
		}
		return values
	}
	return topic
}

func testTopic(t *testing.T, writeAhead bool) {
	cases := maps.Clone(streamCases)
	cases["another topic"] = func(f *destinationJob) {
		f.put(f.in, "a")
		f.run(f.TempDir(), has("a"))
		f.put(toTopic(f, writeAhead), "foreign")
		f.run(f.TempDir(), has("a", "foreign"))
	}
	cases["emptied topic"] = func(f *destinationJob) {
		topic := toTopic(f, writeAhead)
		f.put(f.in, "a")
		f.run(f.TempDir(), has("a"))
		f.deleteRecords(topic)
		f.run(f.TempDir(), has("a"))
	}
	cases["many markers of other jobs"] = func(f *destinationJob) {
		_, backup := outdatedBackup(f)
		var others []*kgo.Record
		for range 3000 {
			others = append(others, &kgo.Record{Topic: "weir-markers", Key: []byte("other.out"), Value: []byte("no marker")})
		}
		f.must(f.client.ProduceSync(f.Context(), others...).FirstErr())
		f.refusal(backup, unknownOutput)
	}
	onBrokers(t, inProcessBroker, func(t *testing.T, broker func(*testing.T) string) {
		runDestinationCases(t, cases, broker, func(f *destinationJob) { toTopic(f, writeAhead) })
	})
}

func TestKafkaExactlyOnce(t *testing.T) { testTopic(t, false) }
func TestKafkaWriteAhead(t *testing.T)  { testTopic(t, true) }

func TestStartsThatDoNotDependOnTheSink(t *testing.T) {
	t.Parallel()
	runDestinationCases(t, engineCases, inProcessBroker, func(f *destinationJob) { toTopic(f, false) })
}

func testTableTopic(t *testing.T, writeAhead bool) {
	cases := tableCases(tableRows{
		empty:     func(f *destinationJob) { f.deleteRecords(f.out) },
		insert:    func(f *destinationJob, key string) { f.put(f.out, key) },
		deleteOwn: func(f *destinationJob, key, _ string) { f.putTombstone(f.out, key) },
	})
	cases["another job's table"] = func(f *destinationJob) {
		f.put(f.in, "a")
		f.run(f.TempDir(), has("a"))
		f.name, f.in = f.name+"-other", f.newTopic("compact")
		f.put(f.in, "b")
		dir := f.TempDir()
		f.run(dir, has("a", "b"), runner.WithFresh())
		f.putTombstone(f.out, "b")
		f.refusal(dir, "give the sink another id", runner.WithFreshAgain(2))
		f.sink = "other"
		f.run(dir, has("a", "b"), runner.WithFreshAgain(2))
	}
	cases["two destinations"] = func(f *destinationJob) {
		first, second := f.newTopic("compact"), f.out
		f.build = func(j *stream.Job) {
			rows := f.table(j)
			table.To(rows, "out", kafka.TableSink(first, codec.String(), codec.String()))
			table.To(rows, "out2", kafka.TableSink(second, codec.String(), codec.String()))
		}
		dir := f.TempDir()
		f.put(f.in, "a")
		f.run(dir, has("a"))
		refusal := f.refusal(dir, "refills no destination", runner.WithFresh())
		expect.Error(f.T, errors.New(refusal), first, second)
	}
	onBrokers(t, inProcessBroker, func(t *testing.T, broker func(*testing.T) string) {
		runDestinationCases(t, cases, broker, func(f *destinationJob) {
			// Kafka deletes no records on request in a topic that is only compacted.
			f.in, f.out = f.newTopic("compact"), f.newTopic("compact,delete")
			f.build = func(j *stream.Job) {
				if sink := kafka.TableSink(f.out, codec.String(), codec.String()); writeAhead {
					table.To(f.table(j), f.sink, sink.WriteAhead("test"))
				} else {
					table.To(f.table(j), f.sink, sink)
				}
			}
			f.read = func() []string {
				keys := map[string]bool{}
				for _, r := range f.records(f.out) {
					keys[string(r.Key)] = r.Value != nil
				}
				maps.DeleteFunc(keys, func(_ string, hasRow bool) bool { return !hasRow })
				return slices.Collect(maps.Keys(keys))
			}
		})
	})
}

func TestKafkaTable(t *testing.T)           { testTableTopic(t, false) }
func TestKafkaTableWriteAhead(t *testing.T) { testTableTopic(t, true) }

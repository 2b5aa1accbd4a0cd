//go:build long

package protoschema

import (
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/registry"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/prototest/trippb"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// BenchmarkDecodeSeveralTypes compares each codec of three types with codecs of one type, on the same records.
func BenchmarkDecodeSeveralTypes(b *testing.B) {
	// This stands for a job's buffers. With an empty heap, the collector would run every few milliseconds.
	defer runtime.KeepAlive(make([]byte, 64<<20))
	s := srfake.New()
	defer s.Close()
	r := newClient(b, s.URL())
	avro := must(registry.AvroOneOf[accountEvent](r, registry.RecordNameStrategy()))
	union := must(registry.AvroOneOf[accountEvent](r, registry.Subject("union")))
	json := must(registry.JSONOneOf[accountEvent](r, registry.TopicRecordNameStrategy("json")))
	messages := must(OneOf[tripEvent](r, registry.RecordNameStrategy()))
	avroRecords, jsonRecords := encodeAll(b, avro, accountEvents()...), encodeAll(b, json, accountEvents()...)
	trips := encodeAll(b, messages, tripEvents()...)

	oneAvro := decoding(b, must(registry.Avro[transfer](r)), avroRecords[0], avroRecords[0], avroRecords[0])
	compare(b, "avro", decoding(b, avro, avroRecords...), oneAvro)
	compare(b, "avro union", decoding(b, union, encodeAll(b, union, accountEvents()...)...), oneAvro)
	compare(b, "avro against pointers", decoding(b, avro, avroRecords...),
		decoding(b, must(registry.Avro[*transfer](r)), avroRecords[0], avroRecords[0], avroRecords[0]))
	compare(b, "avro in a job", reading(b, avro, avroRecords...),
		reading(b, must(registry.Avro[transfer](r)), avroRecords[0]))
	compare(b, "json", decoding(b, json, jsonRecords...),
		decoding(b, must(registry.JSON[transfer](r)), jsonRecords[0], jsonRecords[0], jsonRecords[0]))
	compare(b, "protobuf", decoding(b, messages, trips...), decoding(b, must(New(r, &trippb.Trip{})), trips[0]),
		decoding(b, must(New(r, &trippb.Stop{})), trips[1]), decoding(b, must(New(r, &trippb.Ticket{})), trips[2]))
}

// decoding returns a function that decodes each record 10,000 times, and returns the CPU time.
func decoding[T any](b *testing.B, c codec.Codec[T], records ...[]byte) func() time.Duration {
	run := func() time.Duration {
		began := cpuTime(b)
		for range 10_000 {
			for _, src := range records {
				if _, err := c.Decode(src); err != nil {
					b.Fatal(err)
				}
			}
		}
		return cpuTime(b) - began
	}
	run() // It fetches the schemas.
	return run
}

// reading is decoding by a job that only reads a topic with 600,000 copies of the records. The time includes the broker.
func reading[T any](b *testing.B, c codec.Codec[T], records ...[]byte) func() time.Duration {
	broker := must(kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "in")))
	b.Cleanup(broker.Close)
	client := must(kgo.NewClient(kgo.SeedBrokers(broker.ListenAddrs()...)))
	defer client.Close()
	for i := range 600_000 {
		client.Produce(b.Context(), &kgo.Record{Topic: "in", Value: records[i%len(records)]}, nil)
	}
	expect.NoError(b, client.Flush(b.Context()))
	return func() time.Duration {
		began := cpuTime(b)
		expect.NoError(b, runner.Run(b.Context(), "read", func(j *stream.Job) {
			source := kafka.Source("in", c, kafka.Brokers(broker.ListenAddrs()...), kafka.Until(kafka.Latest()))
			stream.To(stream.From(j, "in", source), "out", connector.Discard[T]())
		}, runner.WithParallelism(1)))
		return cpuTime(b) - began
	}
}

// compare alternates between both sides, so that other load on the machine affects them equally.
func compare(b *testing.B, name string, several func() time.Duration, single ...func() time.Duration) {
	b.Run(name, func(b *testing.B) {
		var ofSeveral, ofSingle time.Duration
		for b.Loop() {
			ofSeveral += several()
			for _, run := range single {
				ofSingle += run()
			}
		}
		b.ReportMetric(float64(ofSeveral)/float64(ofSingle), "ratio")
	})
}

// cpuTime includes the work of the garbage collector.
func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	expect.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

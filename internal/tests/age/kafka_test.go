//go:build long && cgo && !race

package age

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/stream"
)

// broker is a Kafka broker on a network in memory, because a socket would stop the simulated clock.
type broker struct {
	address string
	dialer  kgo.Opt
}

// startBroker starts a broker with the topic "out". It keeps its records in files, so that they do not count as memory.
func startBroker(r *rig) broker {
	var network kfake.VirtualNetwork
	cluster, err := kfake.NewCluster(kfake.ListenFn(network.Listen), kfake.Ports(9092), kfake.SeedTopics(1, "out"),
		kfake.DataDir(r.t.TempDir()))
	expect.NoError(r.t, err)
	r.t.Cleanup(cluster.Close)
	return broker{cluster.ListenAddrs()[0], kgo.Dialer(network.DialContext)}
}

// kafkaSource reads a pattern of topics. Each step has its own topic, which is deleted after a lifetime.
func kafkaSource(r *rig) {
	b := startBroker(r)
	client, err := kgo.NewClient(kgo.SeedBrokers(b.address), b.dialer, kgo.ProducerLinger(0))
	expect.NoError(r.t, err)
	r.t.Cleanup(client.Close)
	admin, ctx := kadm.NewClient(client), r.t.Context()
	topicOf := func(step int64) string { return fmt.Sprintf("in-%06d", step) }
	create := func(step int64) {
		_, err := admin.CreateTopic(ctx, 1, 1, nil, topicOf(step))
		expect.NoError(r.t, err)
	}
	create(0)
	r.send = func(first, end int64) {
		var batch []*kgo.Record
		for range end - first {
			batch = append(batch, &kgo.Record{Topic: topicOf(first / *perStep), Value: []byte("{}")})
		}
		expect.NoError(r.t, client.ProduceSync(ctx, batch...).FirstErr())
	}
	r.afterCheckpoint = func() {
		next := r.sent / *perStep
		client.PurgeTopicsFromClient(topicOf(next - 1))
		create(next)
		if next >= lifeSteps {
			_, err := admin.DeleteTopic(ctx, topicOf(next-lifeSteps))
			expect.NoError(r.t, err)
		}
	}
	r.build = func(j *stream.Job) {
		source := kafka.Source("", codec.JSON[record](), kafka.Brokers(b.address), kafka.Client(b.dialer),
			kafka.Pattern("^in-.*"), kafka.DiscoverEvery(stepTime), kafka.Group("age"))
		discard(stream.From(j, "in", source))
	}
}

func (b broker) sink(opts ...kafka.SinkOption) *kafka.TopicSink[record] {
	return kafka.Sink("out", codec.JSON[record](), append(opts, kafka.Brokers(b.address), kafka.Client(b.dialer))...)
}

func kafkaSink(r *rig) {
	b := startBroker(r)
	r.build = func(j *stream.Job) { stream.To(r.generated(j), "out", b.sink(kafka.ExactlyOnce("age"))) }
}

func kafkaSinkWithLog(r *rig) {
	b := startBroker(r)
	r.build = func(j *stream.Job) { stream.To(r.generated(j), "out", b.sink().WriteAhead("age")) }
}

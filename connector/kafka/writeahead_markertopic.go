package kafka

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/kafka/internal/client"
)

// markerPartition holds all markers, so that adding partitions to the topic moves none of them.
const markerPartition = 0

// markerSegmentBytes is the segment.bytes of a marker topic that the sink creates. Brokers do not
// compact the newest segment, which a new job must read completely.
const markerSegmentBytes = "67108864"

// markerTopic is the topic that holds the markers of write-ahead sinks.
type markerTopic struct {
	name   string
	config *client.Config
	admin  *kgo.Client
}

// ensure creates the topic if it does not exist, and checks that it never deletes a marker. It
// waits up to the StartTimeout.
func (m markerTopic) ensure(ctx context.Context, output string) error {
	adm := kadm.NewClient(m.admin)
	return m.explain(m.config.Await(ctx, "checking the Kafka marker topic", func(ctx context.Context) error {
		err := m.checkPolicy(ctx, adm)
		if !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return err
		}
		if err := m.create(ctx, adm, output); err != nil {
			return err
		}
		return m.checkPolicy(ctx, adm)
	}))
}

// create creates the topic with the default replication factor or that of the output topic,
// whichever is higher.
func (m markerTopic) create(ctx context.Context, adm *kadm.Client, output string) error {
	replicas, err := m.replicas(ctx, output)
	if err != nil {
		return err
	}
	settings := map[string]*string{"cleanup.policy": new("compact")}
	// A validation reveals the default. If it fails, the creation reports the cause.
	if defaults, _ := adm.ValidateCreateTopics(ctx, 1, -1, settings, m.name); replicas <= max(1, defaults[m.name].ReplicationFactor) {
		replicas = -1
	}
	settings["segment.bytes"] = new(markerSegmentBytes)
	created, err := adm.CreateTopic(ctx, 1, replicas, settings, m.name)
	if client.IsPermanent(err) && !errors.Is(err, kerr.TopicAlreadyExists) {
		// Some services refuse segment.bytes, and their error codes differ.
		delete(settings, "segment.bytes")
		created, err = adm.CreateTopic(ctx, 1, replicas, settings, m.name)
	}
	if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return fmt.Errorf("create it with cleanup.policy=compact: %w (%s)", err, created.ErrMessage)
	}
	return nil
}

// replicas returns the replication factor of a topic, or 0 if the topic is unknown.
func (m markerTopic) replicas(ctx context.Context, topic string) (int16, error) {
	if topic == "" {
		return 0, nil
	}
	listed, err := kadm.NewClient(m.admin).ListTopics(ctx, topic)
	return int16(len(listed[topic].Partitions[0].Replicas)), err
}

// warnOfFewReplicas warns if the brokers report fewer replicas for the markers than for the output topic.
func (m markerTopic) warnOfFewReplicas(ctx context.Context, log *slog.Logger, output string) {
	have, _ := m.replicas(ctx, m.name)
	if want, _ := m.replicas(ctx, output); 0 < have && have < want {
		log.Warn("the marker topic has fewer replicas than the output, so the loss of a broker can stop the job; add replicas to the marker topic",
			"topic", m.name, "replicas", have, "want", want)
	}
}

func (m markerTopic) checkPolicy(ctx context.Context, adm *kadm.Client) error {
	settings, err := topicSettings(ctx, adm, m.name)
	if err != nil {
		return err
	}
	if policy := settings["cleanup.policy"]; policy != "compact" {
		return connector.Fatal(fmt.Errorf("it has cleanup.policy=%s, so retention would delete markers and output would be repeated; "+
			"set cleanup.policy=compact on the topic, or choose another topic with kafka.MarkerTopic", policy))
	}
	return nil
}

// explain adds the topic to an error, and the ACLs if the brokers deny access. It returns nil for nil.
func (m markerTopic) explain(err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.ClusterAuthorizationFailed) {
		err = fmt.Errorf("%w; allow Read, Write and DescribeConfigs on the topic, and also Create unless the topic exists", err)
	}
	return fmt.Errorf("kafka sink: marker topic %s: %w", m.name, client.MarkFatal(err))
}

// markerPartitioner sends markers to markerPartition even if kafka.Client has set a partitioner
// that ignores the Partition field of records.
type markerPartitioner struct {
	topic  string
	others kgo.Partitioner
}

func (p markerPartitioner) ForTopic(topic string) kgo.TopicPartitioner {
	if topic != p.topic {
		return p.others.ForTopic(topic)
	}
	return kgo.BasicConsistentPartitioner(func(string) func(*kgo.Record, int) int {
		return func(*kgo.Record, int) int { return markerPartition }
	}).ForTopic(topic)
}

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka"
)

// withTopic passes write a new topic of four partitions, and checks its length afterwards.
func withTopic(ctx context.Context, s settings, write func(topic string) (time.Duration, error)) (took time.Duration, err error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(s.servers))
	if err != nil {
		return 0, err
	}
	defer client.Close()
	admin, topic := kadm.NewClient(client), fmt.Sprintf("weir-bench-%d", time.Now().UnixNano())
	if _, err := admin.CreateTopic(ctx, 4, -1, nil, topic); err != nil {
		return 0, err
	}
	defer func() {
		_, deleteErr := admin.DeleteTopic(ctx, topic)
		err = errors.Join(err, deleteErr)
	}()
	if took, err = write(topic); err != nil {
		return 0, err
	}
	ends, err := admin.ListEndOffsets(ctx, topic)
	if err != nil {
		return 0, err
	}
	var offsets int64
	ends.Each(func(o kadm.ListedOffset) { offsets += o.Offset })
	if offsets < s.records { // The offsets also count the commit markers.
		return 0, checkCount(offsets, s)
	}
	return took, nil
}

func twoPhaseKafka(ctx context.Context, s settings, dir string) (time.Duration, error) {
	return withTopic(ctx, s, func(topic string) (time.Duration, error) {
		return runJob(ctx, s, dir, kafka.Sink(topic, codec.JSON[Order](), kafka.Brokers(s.servers), kafka.ExactlyOnce("bench")))
	})
}

func writeAheadKafka(ctx context.Context, s settings, dir string) (time.Duration, error) {
	return withTopic(ctx, s, func(topic string) (time.Duration, error) {
		return runJob(ctx, s, dir, kafka.Sink(topic, codec.JSON[Order](), kafka.Brokers(s.servers)).WriteAhead("bench"))
	})
}

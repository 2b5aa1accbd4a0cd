package main

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/bench/internal/events"
)

const (
	inputPartitions  = 48
	outputPartitions = 12
)

// load creates a topic with n events.
func load(ctx context.Context, client *kgo.Client, topic string, n int, encode func(events.Event) ([]byte, error)) error {
	if err := createTopics(ctx, client, inputPartitions, topic); err != nil {
		return err
	}
	results := kgo.AbortingFirstErrPromise(client)
	for e := range events.Generate(n) {
		value, err := encode(e)
		if err != nil {
			return err
		}
		client.Produce(ctx, &kgo.Record{Topic: topic, Key: []byte(e.User), Value: value}, results.Promise())
	}
	return results.Err()
}

func createTopics(ctx context.Context, client *kgo.Client, partitions int32, topics ...string) error {
	// The events have fixed times in the past. With the default retention of 7 days, the broker would delete results
	// before they are counted.
	keep := map[string]*string{"retention.ms": kadm.StringPtr("-1")}
	for _, topic := range topics {
		if _, err := kadm.NewClient(client).CreateTopic(ctx, partitions, 1, keep, topic); err != nil {
			return fmt.Errorf("create the topic %s: %w", topic, err)
		}
	}
	return nil
}

func deleteTopics(ctx context.Context, client *kgo.Client, topics ...string) error {
	for _, topic := range topics {
		if _, err := kadm.NewClient(client).DeleteTopic(ctx, topic); err != nil {
			return fmt.Errorf("delete the topic %s: %w", topic, err)
		}
	}
	return nil
}

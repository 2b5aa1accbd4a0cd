package main

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTopicsKeepOldEvents(t *testing.T) {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := createTopics(t.Context(), client, 1, "results"); err != nil {
		t.Fatal(err)
	}
	topics, err := kadm.NewClient(client).DescribeTopicConfigs(t.Context(), "results")
	if err != nil {
		t.Fatal(err)
	}
	unlimited := func(c kadm.Config) bool { return c.Key == "retention.ms" && c.MaybeValue() == "-1" }
	if !slices.ContainsFunc(topics[0].Configs, unlimited) {
		t.Error("the topic's retention.ms is not -1")
	}
}

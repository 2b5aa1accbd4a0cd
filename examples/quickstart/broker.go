package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/devbroker"
)

// broker is the Kafka cluster that the quickstart uses, with the topics of the run.
type broker struct {
	servers string
	local   *devbroker.Broker // nil with --bootstrap-servers
	topics  topics
}

// topics holds the topic names of one run.
type topics struct{ clicks, results, late string }

func newTopics(run string) topics {
	return topics{
		clicks:  "quickstart-" + run + "-clicks",
		results: "quickstart-" + run + "-latency",
		late:    "quickstart-" + run + "-late",
	}
}

// keepForever is the retention for records whose event time is far in the past. Time-based retention
// would delete the driver's input at once, and the sink would replace the timestamps of the results.
const keepForever = -time.Millisecond

// openBroker creates the topics on the cluster at servers. If servers is empty, it first starts an
// in-process broker on a loopback port.
func openBroker(ctx context.Context, servers string, retention time.Duration) (*broker, error) {
	b := &broker{servers: servers, topics: newTopics(time.Now().UTC().Format("20060102-150405.000"))}
	if servers == "" {
		local, err := devbroker.Start(devbroker.Config{})
		if err != nil {
			return nil, fmt.Errorf("starting the in-process broker: %w", err)
		}
		b.local, b.servers = local, local.Addr()
	}
	if err := b.createTopics(ctx, retention); err != nil {
		b.close()
		return nil, err
	}
	return b, nil
}

func (b *broker) describe() string {
	if b.local != nil {
		return "in-process Kafka broker at " + b.servers
	}
	return "Kafka at " + b.servers
}

func (b *broker) client(opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(opts, kgo.SeedBrokers(strings.Split(b.servers, ",")...))...)
}

func (b *broker) createTopics(ctx context.Context, retention time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	cl, err := b.client()
	if err != nil {
		return err
	}
	defer cl.Close()
	settings := map[string]*string{"retention.ms": new(fmt.Sprint(retention.Milliseconds()))}
	if retention != keepForever && b.local != nil {
		settings["segment.bytes"] = new("1048576") // The broker frees memory only in whole segments.
	}
	created, err := kadm.NewClient(cl).CreateTopics(ctx, partitions, -1, settings, b.topics.clicks, b.topics.results, b.topics.late)
	if err == nil {
		err = created.Error()
	}
	if err != nil {
		return fmt.Errorf("creating topics at %s: %w; check that Kafka is running at that address", b.servers, err)
	}
	return nil
}

// deleteTopics deletes the topics from an external cluster.
func (b *broker) deleteTopics(ctx context.Context) error {
	if b.local != nil {
		return nil
	}
	cl, err := b.client()
	if err != nil {
		return err
	}
	defer cl.Close()
	deleted, err := kadm.NewClient(cl).DeleteTopics(ctx, b.topics.clicks, b.topics.results, b.topics.late)
	if err == nil {
		err = deleted.Error()
	}
	if err != nil {
		return fmt.Errorf("deleting topics at %s: %w", b.servers, err)
	}
	return nil
}

func (b *broker) close() {
	if b.local != nil {
		_ = b.local.Close() // A broker without a directory has nothing to release.
	}
}

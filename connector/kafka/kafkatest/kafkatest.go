// Package kafkatest runs a Kafka-protocol broker inside a test, so that the test can run a job with
// its real Kafka sources and sinks. It needs no server and no container.
//
// The broker is that of "weir dev": franz-go's kfake, with one node on a free loopback port. It
// keeps its data in memory, supports transactions and consumer groups, and deletes no records
// because of their age. A topic that a client asks for is created with one partition.
package kafkatest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/devbroker"
	"github.com/weirstream/weir/internal/health"
)

// Broker is a broker that runs until its test ends. Its methods fail the test on an error, so call
// them from the test's goroutine.
type Broker struct {
	// Timeout limits each call of Await. Start sets it to 30 seconds.
	Timeout time.Duration

	t      testing.TB
	broker *devbroker.Broker
	client *devbroker.Client
}

// Record is a committed record. A null key or value is "".
type Record struct {
	Key, Value string
	Partition  int
}

// Values returns the values of records, in the same order.
func Values(records []Record) []string {
	values := make([]string, len(records))
	for i, r := range records {
		values[i] = r.Value
	}
	return values
}

// Start starts an empty broker, and stops it in a cleanup function of t. The broker's warnings, and
// the topics that it creates on first use, go to the test's log.
func Start(t testing.TB) *Broker {
	t.Helper()
	b := &Broker{t: t, Timeout: 30 * time.Second}
	var err error
	b.broker, err = devbroker.Start(devbroker.Config{Log: func(line string) { t.Log("kafkatest:", line) }})
	b.check(err)
	t.Cleanup(func() { b.check(b.broker.Close()) })
	b.client, err = devbroker.Dial(t.Context(), b.Addr())
	b.check(err)
	t.Cleanup(b.client.Close)
	return b
}

// Addr returns the broker's address as HOST:PORT, for kafka.Brokers, the configuration key
// kafka.bootstrap.servers or any Kafka client.
func (b *Broker) Addr() string { return b.broker.Addr() }

// CreateTopic creates a topic with 1 to 1000 partitions. It fails the test if the topic exists with
// another number of partitions, so call it before the topic's first use.
func (b *Broker) CreateTopic(topic string, partitions int) {
	b.t.Helper()
	b.check(b.broker.CreateTopic(topic, partitions))
}

// Produce writes one record without a key for each value, and returns when the broker has stored
// them. The records are distributed round-robin over the partitions, and their timestamp is the
// current time. A value may have up to 1,000,000 bytes. To set a key or a timestamp, use ProduceAt.
func (b *Broker) Produce(topic string, values ...string) {
	b.t.Helper()
	b.ProduceAt(topic, time.Time{}, "", values...)
}

// ProduceAt is like Produce, but gives the records a timestamp and a key. Records with a key go to
// the partition that Kafka's Java client and package kafka choose for it. The key "" stands for no
// key, and the zero time for the current time. Any other time must be in the years 1970 to 2261,
// and is truncated to milliseconds.
func (b *Broker) ProduceAt(topic string, at time.Time, key string, values ...string) {
	b.t.Helper()
	var keyBytes []byte
	if key != "" {
		keyBytes = []byte(key)
	}
	records := make([]devbroker.Record, len(values))
	for i, v := range values {
		records[i] = devbroker.Record{Key: keyBytes, Value: []byte(v), Time: at}
	}
	_, err := b.client.Produce(b.t.Context(), topic, records)
	b.check(err)
}

// Read returns the records that a read_committed consumer can read now, ordered by partition and
// offset. It does not wait: an open transaction hides its records and all later records of the
// partition. Read fails the test if the topic does not exist.
func (b *Broker) Read(topic string) []Record {
	b.t.Helper()
	t, err := b.client.Topic(b.t.Context(), topic)
	b.check(err)
	var all []Record
	b.check(b.client.Read(b.t.Context(), t, func(records []devbroker.Record) error {
		all = appendRecords(all, records)
		return nil
	}))
	return all
}

// Await waits until the topic has at least n committed records, counted from its start, and then
// returns the result of Read. It fails the test after the Timeout, and lists the records that it has
// seen.
func (b *Broker) Await(topic string, n int) []Record {
	b.t.Helper()
	b.check(devbroker.CheckTopic(topic))
	ctx, cancel := context.WithTimeout(b.t.Context(), b.Timeout)
	defer cancel()
	var seen []Record
	enough := errors.New("enough records")
	err := b.client.Follow(ctx, topic, func(records []devbroker.Record) error {
		if seen = appendRecords(seen, records); len(seen) >= n {
			return enough
		}
		return nil
	})
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		b.t.Fatalf("kafkatest: topic %s has %s after %v, want %d%s%s",
			topic, humanize.Count(len(seen), "committed record"), b.Timeout, n, b.explain(topic), list(seen))
	case !errors.Is(err, enough):
		b.check(err)
	}
	return b.Read(topic)
}

// explain returns a possible cause of missing records.
func (b *Broker) explain(topic string) string {
	t, err := b.client.Topic(b.t.Context(), topic)
	if err != nil {
		return "; " + err.Error()
	}
	for _, p := range t.Partitions {
		if p.Stable < p.End {
			return "; a transaction is open, and an exactly-once sink commits only after a checkpoint"
		}
	}
	return "; " + health.AheadHint
}

func list(records []Record) string {
	const most = 20
	var s strings.Builder
	for _, r := range records[:min(len(records), most)] {
		fmt.Fprintf(&s, "\n\t%s", printable.Excerpt(r.Value))
	}
	if len(records) > most {
		fmt.Fprintf(&s, "\n\tand %d more", len(records)-most)
	}
	return s.String()
}

func appendRecords(to []Record, records []devbroker.Record) []Record {
	for _, r := range records {
		to = append(to, Record{string(r.Key), string(r.Value), int(r.Partition)})
	}
	return to
}

func (b *Broker) check(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatalf("kafkatest: %v", err)
	}
}

package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	topicSize = 100
	keys      = 10_000
	// firstTime is in the past, in milliseconds since the epoch.
	firstTime = 1_700_000_000_000
)

// visit is a record. Last is true for the last record of each partition.
type visit struct {
	Key  string `json:"key"`
	TS   int64  `json:"ts"`
	Val  int64  `json:"val"`
	Last bool   `json:"last"`
}

// backlog is the input in one number of partitions.
type backlog struct {
	flags
	partitions int
}

// topics returns names that differ for all flags on which the records depend.
func (b backlog) topics() (names []string) {
	for first := 0; first < b.partitions; first += topicSize {
		names = append(names, fmt.Sprintf("backlog-%d-%d-%d-%s-%d", b.partitions, b.records, b.batch, b.span, first))
	}
	return names
}

// load creates and fills the topics, unless they have the records already.
func (b backlog) load(ctx context.Context) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.servers), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ManualFlushing(), kgo.MaxBufferedRecords(b.partitions*b.batch),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.UnknownTopicRetries(-1)) // The broker needs a while to create thousands of partitions.
	if err != nil {
		return err
	}
	defer cl.Close()
	adm := kadm.NewClient(cl)
	existed := false
	for i, topic := range b.topics() {
		_, err := adm.CreateTopic(ctx, int32(min(topicSize, b.partitions-i*topicSize)), 1, nil, topic)
		if errors.Is(err, kerr.TopicAlreadyExists) {
			existed = true
		} else if err != nil {
			return fmt.Errorf("create topic %s: %w", topic, err)
		}
	}
	if existed {
		return b.check(ctx, adm)
	}
	return b.produce(ctx, cl)
}

// check fails unless the topics have all records.
func (b backlog) check(ctx context.Context, adm *kadm.Client) error {
	ends, err := adm.ListEndOffsets(ctx, b.topics()...)
	if err := errors.Join(err, ends.Error()); err != nil {
		return fmt.Errorf("list the ends of the topics: %w", err)
	}
	var found int64
	ends.Each(func(end kadm.ListedOffset) { found += end.Offset })
	if found != int64(b.records) {
		return fmt.Errorf("%s and the following topics have %d of %d records; use a new broker",
			b.topics()[0], found, b.records)
	}
	return nil
}

// produce flushes whenever each partition has the records of one batch.
func (b backlog) produce(ctx context.Context, cl *kgo.Client) error {
	topics := b.topics()
	for first := 0; first < b.records; first += b.partitions * b.batch {
		results := kgo.AbortingFirstErrPromise(cl)
		for i := first; i < min(first+b.partitions*b.batch, b.records); i++ {
			p := i % b.partitions
			record := &kgo.Record{Topic: topics[p/topicSize], Partition: int32(p % topicSize), Value: b.value(i)}
			cl.Produce(ctx, record, results.Promise())
		}
		if err := errors.Join(cl.Flush(ctx), results.Err()); err != nil {
			return fmt.Errorf("write the backlog: %w", err)
		}
	}
	return nil
}

// value returns record i. Knuth's multiplicative hash keeps its key from following the partition.
func (b backlog) value(i int) []byte {
	key := uint32(i) * 2654435761 >> 8 % keys
	at := firstTime + int64(i)*b.span.Milliseconds()/int64(b.records)
	isLast := i >= b.records-b.partitions
	return fmt.Appendf(nil, `{"key":"customer-%022d","ts":%d,"val":%d,"last":%t}`, key, at, i%1024, isLast)
}

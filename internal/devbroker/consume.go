package devbroker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	fetchBytes = 1 << 20
	// followWait is how long the broker holds a fetch that finds no records.
	followWait = 500 * time.Millisecond
)

// Read passes the committed records below the stable offsets of t to emit, partition by partition.
// An error of emit ends the call and is returned.
func (c *Client) Read(ctx context.Context, t Topic, emit func([]Record) error) error {
	for p, bounds := range t.Partitions {
		p := int32(p)
		for next := map[int32]int64{p: bounds.Start}; next[p] < bounds.Stable; {
			from := next[p]
			records, err := c.fetch(ctx, t, next, 0)
			if err != nil {
				return err
			}
			if next[p] == from {
				return fmt.Errorf("reading %s: the broker returned nothing at offset %d of partition %d, which ends at %d", t.Name, from, p, bounds.Stable)
			}
			if err := emit(slices.DeleteFunc(records, func(r Record) bool { return r.Offset >= bounds.Stable })); err != nil {
				return err
			}
		}
	}
	return nil
}

// Follow passes the committed records of a topic to emit, from the start and as they arrive, until
// ctx ends or emit or the broker fails. It waits for a missing topic, and reads new partitions too.
// It never returns nil.
func (c *Client) Follow(ctx context.Context, name string, emit func([]Record) error) error {
	next := map[int32]int64{}
	for {
		t, err := c.Topic(ctx, name)
		if errors.Is(err, ErrNoTopic) && len(next) == 0 {
			select {
			case <-time.After(followWait / 10):
				continue
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
		if err != nil {
			return err
		}
		for p := len(next); p < len(t.Partitions); p++ {
			next[int32(p)] = t.Partitions[p].Start
		}
		records, err := c.fetch(ctx, t, next, followWait)
		if err != nil {
			return err
		}
		if err := emit(records); err != nil {
			return err
		}
	}
}

// fetch returns committed records from the offsets in next, by partition, and advances the offsets.
//
// It sends the request itself, because kgo's consumer does not reveal that it has skipped aborted
// records. If such a record is the last before an open transaction, a caller would never learn that
// it has reached the stable offset.
func (c *Client) fetch(ctx context.Context, t Topic, next map[int32]int64, wait time.Duration) (records []Record, err error) {
	req := kmsg.NewPtrFetchRequest()
	req.IsolationLevel = readCommitted
	req.MinBytes = 1
	req.MaxWaitMillis = int32(wait.Milliseconds())
	req.Topics = []kmsg.FetchRequestTopic{{Topic: t.Name, TopicID: t.id}}
	for p, offset := range next {
		part := kmsg.NewFetchRequestTopicPartition()
		part.Partition = p
		part.FetchOffset = offset
		part.PartitionMaxBytes = fetchBytes
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, part)
	}
	var resp *kmsg.FetchResponse
	err = c.request(ctx, func(ctx context.Context) (err error) {
		if resp, err = req.RequestWith(ctx, c.broker()); err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	if err != nil {
		return nil, err
	}
	for _, topic := range resp.Topics {
		for _, part := range topic.Partitions {
			p := part.Partition
			options := kgo.ProcessFetchPartitionOpts{Topic: t.Name, Partition: p, Offset: next[p], IsolationLevel: kgo.ReadCommitted()}
			fetched, offset := kgo.ProcessFetchPartition(options, &part, kgo.DefaultDecompressor(), nil)
			if fetched.Err != nil {
				return nil, fmt.Errorf("reading partition %d of %s at offset %d: %w", p, t.Name, next[p], fetched.Err)
			}
			for _, r := range fetched.Records {
				records = append(records, Record{Key: r.Key, Value: r.Value, Partition: p, Offset: r.Offset, Time: r.Timestamp})
			}
			next[p] = offset
		}
	}
	return records, nil
}

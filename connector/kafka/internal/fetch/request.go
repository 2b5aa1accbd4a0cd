package fetch

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// request is a fetch of a Direct. It runs on a goroutine of its own.
type request struct {
	broker   *kgo.Broker
	unpacker *unpacker
	fetch    *kmsg.FetchRequest
	// from holds the offsets in fetch.
	from       map[partition]int64
	unverified []directPartition
	// room is the memory for batches that are decompressed ahead of their decoding.
	room int64
}

// answer is the result of a request.
type answer struct {
	leader  int32
	batches []*Batches
	err     error
}

func (r *request) send(ctx context.Context) ([]*Batches, error) {
	if err := r.verify(ctx); err != nil {
		return nil, err
	}
	resp, err := r.fetch.RequestWith(ctx, r.broker)
	if err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, err
	}
	names := map[[16]byte]string{}
	for _, t := range r.fetch.Topics {
		names[t.TopicID] = t.Topic
	}
	var (
		all                []*Batches
		hasBytes, advanced bool
	)
	for _, t := range resp.Topics {
		if t.Topic == "" {
			t.Topic = names[t.TopicID]
		}
		for i := range t.Partitions {
			p := &t.Partitions[i]
			b, err := r.parse(t.Topic, p)
			if err != nil {
				return nil, fmt.Errorf("%s[%d]: %w", t.Topic, p.Partition, err)
			}
			all, hasBytes, advanced = append(all, b), hasBytes || len(p.RecordBatches) > 0, advanced || !b.Done()
		}
	}
	if hasBytes && !advanced {
		return nil, errors.New("a response has no complete batch")
	}
	return all, nil
}

func (r *request) parse(topic string, p *kmsg.FetchResponseTopicPartition) (*Batches, error) {
	from, asked := r.from[partition{topic, p.Partition}]
	switch {
	case p.ErrorCode != 0:
		return nil, kerr.ErrorForCode(p.ErrorCode)
	case !asked:
		return nil, errors.New("the request did not name the partition")
	case r.fetch.Version >= 11 && p.PreferredReadReplica >= 0:
		return nil, errors.New("the leader refers to another replica")
	}
	b, err := parseBatches(p, from, r.fetch.IsolationLevel == 1, r.unpacker)
	if err != nil {
		return nil, err
	}
	b.Topic = topic
	r.room, err = b.unpackAhead(r.room)
	return b, err
}

// verify fails unless the leader confirms that it has the records before each unverified position.
func (r *request) verify(ctx context.Context) error {
	if len(r.unverified) == 0 {
		return nil
	}
	req, open := kmsg.NewPtrOffsetForLeaderEpochRequest(), map[partition]int64{}
	req.ReplicaID = -1
	for i, p := range r.unverified {
		if i == 0 || p.Topic != r.unverified[i-1].Topic {
			req.Topics = append(req.Topics, kmsg.OffsetForLeaderEpochRequestTopic{Topic: p.Topic})
		}
		topic := &req.Topics[len(req.Topics)-1]
		topic.Partitions = append(topic.Partitions, kmsg.OffsetForLeaderEpochRequestTopicPartition{Partition: p.Partition, CurrentLeaderEpoch: p.leaderEpoch, LeaderEpoch: p.Epoch})
		open[partition{p.Topic, p.Partition}] = p.Next
	}
	resp, err := req.RequestWith(ctx, r.broker)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if part := (partition{t.Topic, p.Partition}); p.ErrorCode == 0 && p.EndOffset >= open[part] {
				delete(open, part)
			}
		}
	}
	for p, next := range open {
		return fmt.Errorf("%s[%d]: the leader does not confirm the records before offset %d", p.topic, p.number, next)
	}
	return nil
}

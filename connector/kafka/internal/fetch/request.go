package fetch

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// request is a fetch of a Direct. It runs on a goroutine of its own.
type request struct {
	leader   int32
	broker   *kgo.Broker
	unpacker *unpacker
	fetch    *kmsg.FetchRequest
	// at is a time before the request is sent.
	at time.Time
	// from and topicIDs describe all partitions of the request, also those that fetch omits in a session.
	topicIDs   map[string][16]byte
	from       map[partition]int64
	unverified []directPartition
	// room is the memory for batches that are decompressed ahead of their decoding.
	room int64
}

// answer is the result of a request.
type answer struct {
	request   *request
	sessionID int32
	throttled bool
	batches   []*Batches
	err       error
}

func (r *request) inSession() bool   { return r.fetch.SessionEpoch >= 0 }
func (r *request) incremental() bool { return r.fetch.SessionEpoch > 0 }

func (r *request) send(ctx context.Context) answer {
	if err := r.verify(ctx); err != nil {
		return answer{request: r, err: err}
	}
	resp, err := r.fetch.RequestWith(ctx, r.broker)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	switch {
	case r.incremental() && isSessionLost(err):
		return answer{request: r}
	case err != nil:
		return answer{request: r, err: err}
	}
	batches, err := r.parseAll(resp)
	return answer{r, resp.SessionID, resp.ThrottleMillis > 0, batches, err}
}

func (r *request) parseAll(resp *kmsg.FetchResponse) ([]*Batches, error) {
	names := map[[16]byte]string{}
	for topic, id := range r.topicIDs {
		names[id] = topic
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
			all = append(all, b)
			hasBytes = hasBytes || len(p.RecordBatches) > 0
			advanced = advanced || !b.Done()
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

package kafka

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/connector/kafka/internal/client"
)

// Witness makes each transaction of a sink with [TwoPhase] write a proof of its commit that outlives the transaction: a
// consumer group offset, committed inside the transaction itself. The group id is the transactional
// id, the offset is the producer epoch, and the offset's metadata is the producer id.
//
// The brokers no longer report the outcome of a transaction once its id has been initialized by
// another client or used for another transaction. Recovery then reads the proof before it fails
// with connector.ErrTransactionUnknown. The proof is kept for offsets.retention.minutes (7 days by
// default) and needs the READ permission on the group and on the topic.
//
// The option is off by default, because it costs each transaction one request, or two with the
// first transaction protocol, while the barrier waits. Without TwoPhase it has no effect, and the job warns;
// the markers of ExactlyOnce already prove each commit.
func Witness() SinkOption {
	return sinkOption(func(c *sinkConfig) { c.witness = true })
}

// writeCommitProof adds the proof to a transaction that is flushed and has written to a topic.
func (e *txnClient) writeCommitProof(ctx context.Context, t Transaction) error {
	ctx, cancel := e.config.WithStartTimeout(ctx)
	defer cancel()
	cl, err := e.client(ctx, t.EndTxn)
	if err != nil {
		return err
	}
	if t.EndTxn < endTxnV2 {
		add := kmsg.NewPtrAddOffsetsToTxnRequest()
		add.TransactionalID, add.Group = t.ID, t.ID
		add.ProducerID, add.ProducerEpoch = t.ProducerID, t.Epoch
		err := e.retryRequest(ctx, "writing the kafka.Witness offset of a transaction", func(ctx context.Context) error {
			resp, err := add.RequestWith(ctx, cl)
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.ErrorCode)
		})
		if err != nil {
			return fmt.Errorf("kafka sink: add the group of kafka.Witness to transaction %s: %w", t.ID, client.MarkFatal(err))
		}
	}
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.TransactionalID, req.Group = t.ID, t.ID
	req.ProducerID, req.ProducerEpoch = t.ProducerID, t.Epoch
	part := kmsg.NewTxnOffsetCommitRequestTopicPartition()
	part.Offset, part.Metadata = int64(t.Epoch), new(strconv.FormatInt(t.ProducerID, 10))
	topic := kmsg.NewTxnOffsetCommitRequestTopic()
	topic.Topic = t.Topics[0]
	topic.Partitions = append(topic.Partitions, part)
	req.Topics = append(req.Topics, topic)
	err = e.retryRequest(ctx, "writing the kafka.Witness offset of a transaction", func(ctx context.Context) error {
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return err
		}
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return errors.New("the response lacks the requested partition")
		}
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	})
	if err != nil {
		return fmt.Errorf("kafka sink: write the kafka.Witness offset of transaction %s: %w", t.ID, client.MarkFatal(err))
	}
	return nil
}

// noIdentity is Kafka's value for an absent producer id and epoch.
var noIdentity = producerIdentity{-1, -1}

// proves reports whether i, read from the proof under t's transactional id, shows that t was
// committed. The proof may come from t or from a later transaction: an id is reused only after a
// completed checkpoint no longer lists its transaction, which therefore was committed.
func (i producerIdentity) proves(t Transaction) bool {
	return i.id == t.ProducerID && i.epoch >= t.Epoch
}

// hasCommitProof reports whether a proof shows that t was committed. It returns false if there is
// no proof or the proof cannot be read.
func (e *txnClient) hasCommitProof(ctx context.Context, t Transaction) bool {
	if len(t.Topics) == 0 || t.HasCopy() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, client.RequestTimeout)
	defer cancel()
	// Do not require stable offsets: the next transaction of the id may be open.
	req := kmsg.NewPtrOffsetFetchRequest()
	topic := kmsg.NewOffsetFetchRequestGroupTopic()
	topic.Topic, topic.Partitions = t.Topics[0], []int32{0}
	group := kmsg.NewOffsetFetchRequestGroup()
	group.Group = t.ID
	group.Topics = append(group.Topics, topic)
	req.Groups = append(req.Groups, group)
	found := noIdentity
	err := e.retryRequest(ctx, "reading the kafka.Witness offset of a transaction", func(ctx context.Context) error {
		return e.query(ctx, func(cl *kgo.Client) error {
			resp, err := req.RequestWith(ctx, cl)
			if err != nil {
				return err
			}
			found, err = parseCommitProof(resp)
			return err
		})
	})
	return err == nil && found.proves(t)
}

func parseCommitProof(resp *kmsg.OffsetFetchResponse) (producerIdentity, error) {
	if len(resp.Groups) != 1 || len(resp.Groups[0].Topics) != 1 || len(resp.Groups[0].Topics[0].Partitions) != 1 {
		return noIdentity, nil
	}
	g := resp.Groups[0]
	p := g.Topics[0].Partitions[0]
	for _, code := range []int16{g.ErrorCode, p.ErrorCode} {
		if err := kerr.ErrorForCode(code); err != nil {
			return noIdentity, err
		}
	}
	if p.Metadata == nil || p.Offset < 0 || p.Offset > math.MaxInt16 {
		return noIdentity, nil
	}
	id, err := strconv.ParseInt(*p.Metadata, 10, 64)
	if err != nil {
		return noIdentity, nil //nolint:nilerr // not a mark of ours
	}
	return producerIdentity{id, int16(p.Offset)}, nil
}

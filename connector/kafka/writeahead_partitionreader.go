package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/connector/kafka/internal/client"
)

// partitionReader reads a partition from its leader. It sends its own fetch requests, because the
// library's consumer does not report the offsets that it skips, and so cannot show that it has
// reached an offset.
//
// It reads uncommitted records and the control records that hold their outcomes. A read_committed
// fetch would stop at the open transaction of any other sink. If that sink belongs to the same job,
// it would end its transaction only after this reader has finished.
type partitionReader struct {
	config *client.Config
	admin  *kgo.Client
	split  Split
	leader int32
	// start and end are the partition's first offset and its high watermark.
	start, end int64
}

// locatePartitions returns a reader for each of the partitions that exists, and so none for a
// deleted topic. It does not retry. The high watermarks come from ListOffsets, which a new leader
// refuses until its high watermark has caught up; a fetch could report an older value.
func locatePartitions(ctx context.Context, c *client.Config, admin *kgo.Client, topic string, wanted func(partition int32) bool) (readers []partitionReader, err error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	resp, err := req.RequestWith(ctx, admin)
	if err != nil {
		return nil, err
	}
	for _, t := range resp.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return nil, err
		}
		for _, p := range t.Partitions {
			if !wanted(p.Partition) {
				continue
			}
			if p.Leader < 0 {
				return nil, fmt.Errorf("partition %d: %w", p.Partition, kerr.LeaderNotAvailable)
			}
			readers = append(readers, partitionReader{config: c, admin: admin, leader: p.Leader, split: Split{Topic: topic, TopicID: t.TopicID, Partition: p.Partition}})
		}
	}
	if len(readers) == 0 {
		return nil, nil
	}
	adm := kadm.NewClient(admin)
	starts, startsErr := adm.ListStartOffsets(ctx, topic)
	ends, endsErr := adm.ListEndOffsets(ctx, topic)
	for i := range readers {
		r := &readers[i]
		if r.start, err = r.offset(starts, startsErr); err != nil {
			return nil, err
		}
		if r.end, err = r.offset(ends, endsErr); err != nil {
			return nil, err
		}
	}
	return readers, nil
}

// offset returns the partition's entry of a listing. Errors of other partitions do not matter.
func (r *partitionReader) offset(listed kadm.ListedOffsets, err error) (int64, error) {
	if o, ok := listed.Lookup(r.split.Topic, r.split.Partition); ok {
		return o.Offset, o.Err
	}
	return 0, cmp.Or(err, listed.Error(), error(kerr.UnknownTopicOrPartition))
}

// scan passes the data and control records from an offset to visit, until visit returns false or
// the high watermark is reached.
func (r *partitionReader) scan(ctx context.Context, from int64, visit func(*kgo.Record) bool) error {
	for from < r.end {
		p, err := r.fetch(ctx, from)
		if err != nil {
			return err
		}
		if p.HighWatermark < r.end {
			return fmt.Errorf("its high watermark has gone back from %d to %d, as after a change of its leader", r.end, p.HighWatermark)
		}
		fetched, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{
			Offset: from, IsolationLevel: kgo.ReadUncommitted(), KeepControlRecords: true, Topic: r.split.Topic, Partition: r.split.Partition,
		}, p, kgo.DefaultDecompressor(), nil)
		if fetched.Err != nil {
			return fetched.Err
		}
		if next <= from {
			return fmt.Errorf("the fetch at offset %d has returned no complete batch", from)
		}
		for _, record := range fetched.Records {
			if !visit(record) {
				return nil
			}
		}
		from = next
	}
	return nil
}

// commitControlKey is the key of a control record that commits a transaction: version 0 and type 1.
const commitControlKey = "\x00\x00\x00\x01"

// outcomeAt returns the outcome of the record that a producer has written at an offset. The outcome
// is unknown if the offset no longer holds that record, as after retention or compaction.
func (r *partitionReader) outcomeAt(ctx context.Context, offset int64, writer producerIdentity) (became txnOutcome, err error) {
	if offset < r.start {
		return outcomeUnknown, nil
	}
	err = r.scan(ctx, offset, func(record *kgo.Record) bool {
		switch {
		case record.Offset == offset && !record.Attrs.IsControl() && writer == producerIdentity{record.ProducerID, record.ProducerEpoch}:
			became = outcomeOpen
		case became != outcomeOpen || !record.Attrs.IsControl() || record.ProducerID != writer.id:
		case string(record.Key) == commitControlKey:
			became = outcomeCommitted
		default:
			became = outcomeAborted
		}
		return became == outcomeOpen
	})
	return became, err
}

// fetch reads the partition from an offset. It repeats the request if a busy or throttling broker
// omits the partition or its records. Compaction keeps the last batch of a partition, so an empty
// response below the high watermark never means that there are no more records.
func (r *partitionReader) fetch(ctx context.Context, from int64) (p *kmsg.FetchResponseTopicPartition, err error) {
	var refusal error
	err = r.config.Await(ctx, "reading the Kafka topic "+r.split.Topic, func(ctx context.Context) error {
		req := (&sourceConfig{readUncommitted: true}).scanRequest(1)
		req.Topics = append(req.Topics, scanTopic(r.split, from))
		if from < r.end {
			req.MinBytes, req.MaxWaitMillis = 1, 500
		}
		resp, err := req.RequestWith(ctx, r.admin.Broker(int(r.leader)))
		if err != nil {
			return err
		}
		if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
			return err
		}
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return errors.New("the response lacks the requested partition")
		}
		// The same leader would refuse again, so the caller must locate the partition from scratch.
		p = &resp.Topics[0].Partitions[0]
		if refusal = kerr.ErrorForCode(p.ErrorCode); refusal == nil && len(p.RecordBatches) == 0 && from < min(r.end, p.HighWatermark) {
			return fmt.Errorf("the broker has returned no records at offset %d, below the high watermark %d; it may be overloaded or throttle the client", from, p.HighWatermark)
		}
		return nil
	})
	return p, cmp.Or(err, refusal)
}

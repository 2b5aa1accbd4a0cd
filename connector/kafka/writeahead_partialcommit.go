package kafka

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/kafka/internal/client"
	"github.com/weirstream/weir/connector/writeahead"
)

// lastOffsets holds the offset of the last record of a transaction, by topic and partition.
type lastOffsets map[string]map[int32]int64

// add notes acknowledged records.
func (o lastOffsets) add(records []kgo.Record) {
	var in map[int32]int64
	for i := range records {
		r := &records[i]
		if i == 0 || r.Topic != records[i-1].Topic {
			if in = o[r.Topic]; in == nil {
				in = map[int32]int64{}
				o[r.Topic] = in
			}
		}
		if r.Offset >= in[r.Partition] {
			in[r.Partition] = r.Offset
		}
	}
}

// checkLastBatch returns a fatal error if the newest marker of the key and the records of its batch
// have different outcomes. The caller has initialized the transactional id.
//
// The outcomes differ if the brokers have left a committed transaction open in some partitions (see
// hangingCheck), and the transaction was aborted there before the repair was complete. The coordinator
// keeps no trace of that, so only the partitions can show it. No process publishes after a failed check,
// so the marker remains the newest until an operator writes another one.
func (s *publishSession) checkLastBatch(ctx context.Context, search markerSearch) error {
	if search.newest == nil || !search.newest.Attrs.IsTransactional() {
		return nil
	}
	batch, err := decodeMarker(search.newest.Value)
	if err != nil {
		return nil //nolint:nilerr // The record is not committed, because markerTopic.read has decoded the committed record.
	}
	var committed, discarded kadm.TopicsSet
	for topic, offsets := range batch.Offsets {
		err := s.sortByOutcome(ctx, topic, offsets, producerIdentity{search.newest.ProducerID, search.newest.ProducerEpoch}, &committed, &discarded)
		switch {
		case err == nil:
		case !errors.Is(err, kerr.TopicAuthorizationFailed):
			return fmt.Errorf("kafka sink: check the last published records in topic %s: %w", topic, err)
		case !s.hanging.disabled: // A disabled check has already warned.
			s.ctx.Logger().Warn("the sink cannot check that its last records in a topic were committed together with their marker; allow Read on the topic", "topic", topic, "error", err)
		}
	}
	if search.newest == search.committed {
		committed.Add(s.markers.name, markerPartition)
	} else {
		discarded.Add(s.markers.name, markerPartition)
	}
	if len(committed) == 0 || len(discarded) == 0 {
		return nil
	}
	// The partitions were read at different times, so the commit of another process can look partial.
	id := writeAheadID(s.config.prefix, s.key)
	d, err := s.txnClient.describe(ctx, id)
	if err != nil {
		return fmt.Errorf("kafka sink: describe transaction %s: %w", id, client.MarkFatal(err))
	}
	if (producerIdentity{d.ProducerID, d.ProducerEpoch}) != s.identity {
		return fmt.Errorf("kafka sink: another process of the job has used the transactional id %s while this process read the marker; nothing is lost", id)
	}
	return connector.Fatal(fmt.Errorf("kafka sink: transaction %s was committed only in part, as can happen from Kafka 4.3.0 on if a partition has no leader at the commit: "+
		"it is committed in %s, but not in %s. The sink has kept the write-ahead log. Write a record with the key %s to partition %d of topic %s, and start the job again. "+
		"With %s, the sink publishes the batch again, which repeats its committed records. With %s, the sink continues without the other records, which a read_uncommitted consumer can still read",
		id, strings.Join(partitionNames(committed), ", "), strings.Join(partitionNames(discarded), ", "), s.key, markerPartition, s.markers.name,
		describeMarkerValue(batch.Previous), describeMarkerValue(batch.Marker)))
}

// sortByOutcome adds each partition of a topic to committed or discarded, according to the outcome
// of the writer's record at its offset. It omits a partition that no longer holds the record.
func (s *publishSession) sortByOutcome(ctx context.Context, topic string, offsets map[int32]int64, writer producerIdentity, committed, discarded *kadm.TopicsSet) error {
	var readers []partitionReader
	err := s.config.Await(ctx, "looking up a Kafka topic", func(ctx context.Context) (err error) {
		readers, err = locatePartitions(ctx, &s.config.Config, s.targets.admin, topic, func(p int32) bool { _, ok := offsets[p]; return ok })
		return err
	})
	if err != nil {
		return err
	}
	for _, r := range readers {
		switch became, err := r.outcomeAt(ctx, offsets[r.split.Partition], writer); {
		case err != nil:
			return fmt.Errorf("partition %d: %w", r.split.Partition, err)
		case became == outcomeCommitted:
			committed.Add(topic, r.split.Partition)
		case became != outcomeUnknown:
			discarded.Add(topic, r.split.Partition)
		}
	}
	return nil
}

// describeMarkerValue tells an operator which value sets the marker to m.
func describeMarkerValue(m writeahead.Marker) string {
	if m == 0 {
		return "a null value (a tombstone)"
	}
	return fmt.Sprintf(`the value {"version":%d,"marker":%d}`, markerVersion, m)
}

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

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/writeahead"
)

// firstMarkerWindow is the number of offsets at the end of the topic that are searched first.
const firstMarkerWindow = 1024

// markerReader reads the marker partition from its leader. It sends its own fetch requests, because
// the library's consumer does not report the offsets that it skips, and so cannot show that it has
// reached an offset.
//
// It reads uncommitted records and finds the outcome of each transaction in the control records. A
// read_committed fetch would stop at the open transaction of any other sink. If that sink belongs to
// the same job, it would end its transaction only after this reader has finished.
type markerReader struct {
	markerTopic
	split  Split
	leader int32
	// start and end are the partition's first offset and its high watermark.
	start, end int64
}

// read returns the marker under a key, or 0 if there is none. The result reflects every transaction
// that had ended before the call.
func (m markerTopic) read(ctx context.Context, key writeahead.Key) (writeahead.Marker, error) {
	r := markerReader{markerTopic: m}
	if err := m.config.await(ctx, "looking up the Kafka marker topic", r.locate); err != nil {
		return 0, m.explain(err)
	}
	if r.start == r.end {
		// A missing Read permission must show at the first start, not at the first recovery.
		_, err := r.fetch(ctx, r.end)
		return 0, m.explain(err)
	}
	// The marker of a running job is near the end, so the search goes backwards in growing windows.
	for from, window := r.end, int64(firstMarkerWindow); from > r.start; window *= 8 {
		from = max(r.start, r.end-window)
		found, err := r.last(ctx, key.String(), from)
		if err != nil {
			return 0, m.explain(err)
		}
		if found == nil {
			continue
		}
		marker, err := decodeMarker(found.Value)
		if err != nil {
			err = connector.Fatal(fmt.Errorf("the record at offset %d is not a valid marker: %w; run the version of Weir that wrote it, or write the key's previous value to the topic again", found.Offset, err))
		}
		return marker, m.explain(err)
	}
	return 0, nil
}

// locate finds the partition's leader and offsets. The high watermark comes from ListOffsets, which
// a new leader refuses until its high watermark has caught up; a fetch could report an older value.
func (r *markerReader) locate(ctx context.Context) (err error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &r.name}}
	resp, err := req.RequestWith(ctx, r.admin)
	if err != nil {
		return err
	}
	r.leader = -1
	for _, t := range resp.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			return err
		}
		for _, p := range t.Partitions {
			if p.Partition == markerPartition {
				r.leader, r.split = p.Leader, Split{Topic: r.name, TopicID: t.TopicID, Partition: markerPartition}
			}
		}
	}
	if r.leader < 0 {
		return kerr.LeaderNotAvailable
	}
	adm := kadm.NewClient(r.admin)
	if r.start, err = r.offset(adm.ListStartOffsets(ctx, r.name)); err != nil {
		return err
	}
	r.end, err = r.offset(adm.ListEndOffsets(ctx, r.name))
	return err
}

// offset returns the marker partition's entry of a listing. Errors of other partitions do not matter.
func (r *markerReader) offset(listed kadm.ListedOffsets, err error) (int64, error) {
	if o, ok := listed.Lookup(r.name, markerPartition); ok {
		return o.Offset, o.Err
	}
	return 0, cmp.Or(err, listed.Error(), error(kerr.UnknownTopicOrPartition))
}

// last returns the last committed record with a key from an offset to the end, or nil.
func (r *markerReader) last(ctx context.Context, key string, from int64) (*kgo.Record, error) {
	search := committedSearch{key: key, open: map[int64]*kgo.Record{}}
	for from < r.end {
		p, err := r.fetch(ctx, from)
		if err != nil {
			return nil, err
		}
		if p.HighWatermark < r.end {
			return nil, fmt.Errorf("its high watermark has gone back from %d to %d, as after a change of its leader", r.end, p.HighWatermark)
		}
		fetched, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{
			Offset: from, IsolationLevel: kgo.ReadUncommitted(), KeepControlRecords: true, Topic: r.name, Partition: markerPartition,
		}, p, kgo.DefaultDecompressor(), nil)
		if fetched.Err != nil {
			return nil, fetched.Err
		}
		if next <= from {
			return nil, fmt.Errorf("the fetch at offset %d has returned no complete batch", from)
		}
		for _, record := range fetched.Records {
			search.add(record)
		}
		from = next
	}
	return search.found, nil
}

// committedSearch finds the last committed record with a key among data and control records.
type committedSearch struct {
	key   string
	found *kgo.Record
	// open holds the last record with the key in each transaction that has not ended, by producer id.
	open map[int64]*kgo.Record
}

// commitControlKey is the key of a control record that commits a transaction: version 0 and type 1.
const commitControlKey = "\x00\x00\x00\x01"

func (s *committedSearch) add(r *kgo.Record) {
	switch {
	case r.Attrs.IsControl():
		last := s.open[r.ProducerID]
		delete(s.open, r.ProducerID)
		if last != nil && string(r.Key) == commitControlKey && (s.found == nil || last.Offset > s.found.Offset) {
			s.found = last
		}
	case string(r.Key) != s.key:
	case r.Attrs.IsTransactional():
		s.open[r.ProducerID] = r
	default:
		s.found = r
	}
}

// fetch reads the partition from an offset. It repeats the request if a busy or throttling broker
// omits the partition or its records. Compaction keeps the last batch of a partition, so an empty
// response below the high watermark never means that there are no more records.
func (r *markerReader) fetch(ctx context.Context, from int64) (p *kmsg.FetchResponseTopicPartition, err error) {
	var refusal error
	err = r.config.await(ctx, "reading the Kafka marker topic", func(ctx context.Context) error {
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

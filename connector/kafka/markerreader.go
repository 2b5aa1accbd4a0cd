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
	"github.com/weirstream/weir/internal/backoff"
)

// firstMarkerWindow is the number of offsets at the end of the topic that are searched first.
const firstMarkerWindow = 1024

// markerReader reads the marker partition from its leader. It sends its own fetch requests, because
// the library's consumer does not report the offsets that it skips, and so cannot show that it has
// reached an offset.
type markerReader struct {
	markerTopic
	split  Split
	leader int32
	// start and end are the partition's first offset and its high watermark.
	start, end int64
	// committed is the zero configuration, which builds and parses read_committed fetches.
	committed sourceConfig
}

// read returns the marker under a key, or 0 if there is none. The result reflects every transaction
// that had ended before the call.
func (m markerTopic) read(ctx context.Context, key writeahead.Key) (writeahead.Marker, error) {
	r := markerReader{markerTopic: m}
	if err := m.config.await(ctx, "looking up the Kafka marker topic", r.locate); err != nil {
		return 0, m.explain(err)
	}
	if err := r.awaitStable(ctx); err != nil {
		return 0, m.explain(err)
	}
	if r.start == r.end {
		// A missing Read permission must show at the first start, not at the first recovery.
		_, err := r.fetch(ctx, r.end)
		return 0, m.explain(err)
	}
	// The marker of a running job is near the end, so the search goes backwards in growing windows.
	for to, window := r.end, int64(firstMarkerWindow); to > r.start; to, window = to-window, 8*window {
		found, err := r.last(ctx, key.String(), max(r.start, to-window), to)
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

// awaitStable waits until no transaction is open before the end. A read_committed fetch stops at
// such a transaction, and the newest marker may come after it.
func (r *markerReader) awaitStable(ctx context.Context) error {
	report := connector.NewRetry(ctx, "waiting for an open transaction in the Kafka marker topic")
	defer report.Succeeded()
	for pause := backoff.New(minPause, r.config.maxPause); ; {
		var stable int64
		err := r.config.await(ctx, "looking up the Kafka marker topic", func(ctx context.Context) (err error) {
			stable, err = r.offset(kadm.NewClient(r.admin).ListCommittedOffsets(ctx, r.name))
			return err
		})
		if err != nil || stable >= r.end {
			return err
		}
		blocked := fmt.Errorf("a transaction of another producer is open at offset %d of topic %s; start the job that owns it, or wait for its transaction timeout", stable, r.name)
		report.Failed(r.config.addresses(), blocked)
		if !pause.Wait(ctx) {
			return fmt.Errorf("%w: %w", context.Cause(ctx), blocked)
		}
	}
}

// last returns the last committed record with a key in the offsets [from, to), or nil.
func (r *markerReader) last(ctx context.Context, key string, from, to int64) (found *kgo.Record, err error) {
	for from < to {
		p, err := r.fetch(ctx, from)
		if err != nil {
			return nil, err
		}
		if p.LastStableOffset < r.end {
			return nil, fmt.Errorf("its last stable offset has gone back from %d to %d, as after a change of its leader", r.end, p.LastStableOffset)
		}
		if len(p.RecordBatches) == 0 {
			break // Compaction has removed all batches from here to the last stable offset.
		}
		fetched, next := r.committed.parseFetch(r.split, from, p)
		if fetched.Err != nil {
			return nil, fetched.Err
		}
		if next <= from {
			return nil, fmt.Errorf("the fetch at offset %d has returned no complete batch", from)
		}
		for _, record := range fetched.Records {
			if record.Offset < to && string(record.Key) == key {
				found = record
			}
		}
		from = next
	}
	return found, nil
}

// fetch reads the partition from an offset. A broker that throttles the client omits the partition
// from its response, so the request is then repeated.
func (r *markerReader) fetch(ctx context.Context, from int64) (p *kmsg.FetchResponseTopicPartition, err error) {
	var refusal error
	err = r.config.await(ctx, "reading the Kafka marker topic", func(ctx context.Context) error {
		req := r.committed.scanRequest(1)
		req.Topics = append(req.Topics, scanTopic(r.split, from))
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
		if refusal = kerr.ErrorForCode(p.ErrorCode); refusal == nil && len(p.RecordBatches) == 0 && resp.ThrottleMillis > 0 {
			return errors.New("the broker throttles the client")
		}
		return nil
	})
	return p, cmp.Or(err, refusal)
}

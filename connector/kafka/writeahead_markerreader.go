package kafka

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/base/newer"
)

// firstMarkerWindow is the number of offsets at the end of the topic that are searched first.
const firstMarkerWindow = 1024

// read returns the marker under a key, or 0 if there is none, and the search that has found it. The
// result reflects every transaction that had ended before the call.
func (m markerTopic) read(ctx context.Context, key markerKey) (writeahead.Marker, markerSearch, error) {
	search, err := m.search(ctx, key.String())
	if err != nil || search.committed == nil {
		return 0, search, m.explain(err)
	}
	value, err := decodeMarker(search.committed.Value)
	if err != nil {
		err = connector.Fatal(fmt.Errorf("the record at offset %d is not a valid marker: %w", search.committed.Offset, newer.OrAdvise(err, "write the key's previous value to the topic again")))
	}
	return value.Marker, search, m.explain(err)
}

// locate returns a reader of the partition that holds the markers.
func (m markerTopic) locate(ctx context.Context) (*partitionReader, error) {
	var readers []partitionReader
	err := m.config.Await(ctx, "looking up the Kafka marker topic", func(ctx context.Context) (err error) {
		readers, err = locatePartitions(ctx, m.config, m.admin, m.name, func(p int32) bool { return p == markerPartition })
		if err == nil && len(readers) == 0 {
			return kerr.UnknownTopicOrPartition
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return &readers[0], nil
}

func (m markerTopic) search(ctx context.Context, key string) (search markerSearch, err error) {
	r, err := m.locate(ctx)
	if err != nil {
		return search, err
	}
	if r.start == r.end {
		// A missing Read permission must show at the first start, not at the first recovery.
		_, err := r.fetch(ctx, r.end)
		return search, err
	}
	// The marker of a running job is near the end, so the search goes backwards in growing windows.
	for from, window := r.end, int64(firstMarkerWindow); from > r.start && search.committed == nil && err == nil; window *= 8 {
		from = max(r.start, r.end-window)
		search = markerSearch{key: key, open: map[int64]*kgo.Record{}}
		err = r.scan(ctx, from, search.add)
	}
	return search, err
}

// markerSearch finds the last records with a key among data and control records.
type markerSearch struct {
	key string
	// committed is the last committed record, and newest is the last record with any outcome. Each is
	// nil if there is no such record.
	committed, newest *kgo.Record
	// open holds the last record with the key in each transaction that has not ended, by producer id.
	open map[int64]*kgo.Record
}

// add always returns true, so that a scan continues to the end.
func (s *markerSearch) add(r *kgo.Record) bool {
	switch {
	case r.Attrs.IsControl():
		last := s.open[r.ProducerID]
		delete(s.open, r.ProducerID)
		if last == nil || string(r.Key) != commitControlKey {
			break
		}
		// A record outside the transaction, such as an operator's, may have followed last before the commit.
		if s.committed == nil || last.Offset > s.committed.Offset {
			s.committed = last
		}
	case string(r.Key) != s.key:
	case r.Attrs.IsTransactional():
		s.open[r.ProducerID], s.newest = r, r
	default:
		s.committed, s.newest = r, r
	}
	return true
}

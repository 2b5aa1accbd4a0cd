package kafka

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/connector/kafka/internal/client"
	"github.com/weirstream/weir/connector/kafka/internal/fetch"
	"github.com/weirstream/weir/internal/base/backoff"
)

// timeSearch finds the first record of a partition whose event time is not before a time.
//
// The brokers search only timestamps. A sink gives an old record a timestamp after its event time, so their answer can
// be too early: a source would start with records before its start time, or stop without records before its stop time.
// The search therefore reads on from that answer. In a topic without such records, the first record ends it.
type timeSearch struct {
	millis int64
	// next is the first offset that may be the result. end is the result if no record is late enough.
	next, end int64
}

// timeSearches holds the searches that a position has begun.
type timeSearches map[partition]*timeSearch

const (
	// concurrentSearches bounds the fetches in flight, and thereby their memory.
	concurrentSearches = 8
	// maxSearchRefusals is how often in a row a partition's leader may refuse a fetch, as it does during an election.
	maxSearchRefusals = 100
)

// finishSearches moves the found splits to the results of their searches. A search may read a whole partition, so the
// StartTimeout bounds only its single requests.
func (d discoverer) finishSearches(ctx context.Context, found *discovery) error {
	for _, searches := range []timeSearches{found.startSearches, found.stopSearches} {
		for _, topic := range topicsOf(slices.Collect(maps.Keys(searches))) {
			if err := d.searchTopic(ctx, topic, searches); err != nil {
				return fmt.Errorf("search topic %s for a position by time: %w", topic, err)
			}
		}
	}
	for i := range found.found {
		s := &found.found[i]
		if search := found.stopSearches[s.partition()]; search != nil {
			s.Stop = search.next
		}
		if search := found.startSearches[s.partition()]; search != nil {
			s.Next = search.next
		}
	}
	return nil
}

// searchTopic completes the searches in the partitions of one topic.
func (d discoverer) searchTopic(ctx context.Context, topic string, searches timeSearches) error {
	readers, err := d.locate(ctx, topic, func(number int32) bool { return searches[partition{topic, number}] != nil })
	if err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrentSearches)
	for _, reader := range readers {
		group.Go(func() error { return d.search(ctx, reader, searches[reader.split.partition()]) })
	}
	return group.Wait()
}

func (d discoverer) locate(ctx context.Context, topic string, wanted func(int32) bool) (readers []partitionReader, err error) {
	err = d.config.Await(ctx, "looking up the Kafka topic "+topic, func(ctx context.Context) (err error) {
		readers, err = locatePartitions(ctx, &d.config.Config, d.client, topic, wanted)
		return err
	})
	return readers, err
}

// search completes one search. It follows the partition to a new leader, and past records that retention deletes.
func (d discoverer) search(ctx context.Context, reader partitionReader, s *timeSearch) error {
	for refusals := 0; ; refusals++ {
		from := max(s.next, reader.start)
		err := s.scan(ctx, &reader, from)
		if s.next > from {
			refusals = 0
		}
		moved := kerr.IsRetriable(err) || errors.Is(err, kerr.OffsetOutOfRange)
		if !moved || refusals == maxSearchRefusals {
			return err
		}
		if !backoff.Sleep(ctx, client.RetryPause) {
			return ctx.Err()
		}
		split := reader.split
		readers, err := d.locate(ctx, split.Topic, func(number int32) bool { return number == split.Partition })
		if err != nil || len(readers) == 0 { // The next discovery notices a deleted topic.
			return err
		}
		reader = readers[0]
	}
}

// scan reads from an offset, and advances s.next. Unless it fails, s.next is then the result.
func (s *timeSearch) scan(ctx context.Context, reader *partitionReader, from int64) error {
	result := s.end
	err := reader.scan(ctx, from, func(r *kgo.Record) bool {
		switch {
		case r.Offset >= s.end:
			return false
		case r.Attrs.IsControl(): // Its timestamp is the time of a commit.
		case fetch.EventTime(r) >= s.millis:
			result = r.Offset
			return false
		}
		s.next = r.Offset + 1
		return true
	})
	if err == nil {
		s.next = result
	}
	return err
}

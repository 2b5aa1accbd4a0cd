package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/jobcontext"
)

const (
	// metadataCache is how long the enumerator's client answers from its cache.
	metadataCache = 10 * time.Millisecond
	// metadataLag is how old the metadata that a discovery sees may be. It covers that
	// cache and the time that a change takes to reach all brokers.
	metadataLag = 70 * time.Millisecond
)

// The defaults of DiscoverEvery. A pattern keeps the slow one, because it lists all topics of the cluster.
const (
	quickDiscovery = 500 * time.Millisecond
	slowDiscovery  = 5 * time.Second
)

// discoveryInterval returns the time between discoveries, or 0 if there is only one. ctx is that of the enumerator.
func (c *sourceConfig) discoveryInterval(ctx context.Context) time.Duration {
	switch {
	case c.stop != nil:
		return 0
	case c.discovery != nil:
		return max(0, *c.discovery)
	case c.pattern == nil && jobcontext.From(ctx).FeedsEventTime:
		return quickDiscovery
	}
	return slowDiscovery
}

// discovery is the result of one round of partition discovery.
type discovery struct {
	topics map[string]kadm.TopicDetail
	// found holds the splits of the new partitions, with resolved offsets.
	found []Split
	// truncated names the partitions of a table that have lost their oldest records.
	truncated []string
	// gaps names the partitions that may have lost records after the start time.
	gaps []string
	// expired names the partitions that have lost the start offsets of an earlier attempt.
	expired []string
	// repeats is true if the splits have the offsets of an earlier attempt, and the user should be warned of that.
	repeats bool
	// startSearches and stopSearches must be finished before the offsets of the splits are final.
	startSearches, stopSearches timeSearches
	// done reports a complete discovery to the engine. It is nil if a topic could not be described.
	done func()
}

// discoverer finds new partitions. It holds no state of its own.
type discoverer struct {
	config *sourceConfig
	client *kgo.Client
	adm    *kadm.Client
	// rounds is nil unless event time depends on discovery.
	rounds *connector.Discovery
	// first is nil unless an earlier attempt of this process has resolved the start position.
	first firstSplits
	rule  jobcontext.RestartRule
}

// discoverAtStart repeats discover until all topics exist, up to the StartTimeout.
func (d discoverer) discoverAtStart(ctx context.Context, known map[partition]Identity, started bool) (*discovery, error) {
	var found *discovery
	err := d.config.Await(ctx, "discovering Kafka partitions", func(ctx context.Context) (err error) {
		found, err = d.discover(ctx, known, started)
		return err
	})
	if err == nil && d.first == nil { // The offsets of an earlier attempt are final.
		err = d.finishSearches(ctx, found)
	}
	if err != nil || started {
		return found, err
	}
	// This follows the searches, because a record that they pass over shows that nothing later is deleted.
	err = d.config.Await(ctx, "checking the start position in Kafka", func(ctx context.Context) (err error) {
		found.gaps, err = d.gaps(ctx, found)
		return err
	})
	return found, err
}

// discover lists the partitions of the source's topics and resolves the offsets of the new
// partitions.
func (d discoverer) discover(ctx context.Context, known map[partition]Identity, started bool) (*discovery, error) {
	done := d.rounds.Begin()
	if d.rounds != nil && !backoff.Sleep(ctx, metadataLag) {
		return nil, ctx.Err()
	}
	topics, complete, err := d.list(ctx)
	if err != nil {
		return nil, err
	}
	found := &discovery{topics: topics, startSearches: timeSearches{}, stopSearches: timeSearches{}}
	if complete {
		found.done = done
	}
	var parts []partition
	for _, t := range topics {
		for _, p := range t.Partitions {
			id := partition{t.Topic, p.Partition}
			if k, ok := known[id]; !ok || isRecreated(k.TopicID, t.ID) {
				parts = append(parts, id)
			}
		}
	}
	slices.SortFunc(parts, comparePartitions)
	found.found, err = d.splits(ctx, found, parts, started)
	if err == nil && !started && d.first != nil {
		err = d.reuseFirst(ctx, found)
	}
	if err == nil && !started && d.config.table {
		found.truncated, err = d.truncated(ctx, found.found)
	}
	return found, err
}

// splits creates the splits of new partitions.
func (d discoverer) splits(ctx context.Context, found *discovery, parts []partition, started bool) ([]Split, error) {
	r := resolver{adm: d.adm, readCommitted: !d.config.readUncommitted, searches: found.startSearches}
	from := d.config.start
	if started || d.first != nil {
		from = Earliest() // Otherwise records written before the discovery would be lost.
	}
	starts, err := r.resolve(ctx, from, parts)
	if err != nil {
		return nil, fmt.Errorf("resolve the start position (%s): %w", from, err)
	}
	var stops map[partition]int64
	if d.config.stop != nil {
		r.searches = found.stopSearches
		if stops, err = r.resolve(ctx, *d.config.stop, parts); err != nil {
			return nil, fmt.Errorf("resolve the stop position (%s): %w", d.config.stop, err)
		}
	}
	splits := make([]Split, 0, len(parts))
	for _, p := range parts {
		s := Split{Topic: p.topic, TopicID: found.topics[p.topic].ID, Partition: p.number, Next: starts[p], Stop: NoStop, LeaderEpoch: -1}
		if d.config.table {
			s.table.currentAt = unread
		}
		if stops != nil {
			s.Stop = stops[p]
		}
		splits = append(splits, s)
	}
	return splits, nil
}

// list returns the topics that the source is to read. complete is false if a topic
// that matches the pattern is not available yet.
func (d discoverer) list(ctx context.Context) (topics map[string]kadm.TopicDetail, complete bool, err error) {
	topics, complete = map[string]kadm.TopicDetail{}, true
	if len(d.config.topics) > 0 {
		listed, err := d.adm.ListTopics(ctx, d.config.topics...)
		if err != nil {
			return nil, false, err
		}
		var missing []string
		for _, name := range d.config.topics {
			t, ok := listed[name]
			switch {
			case !ok || errors.Is(t.Err, kerr.UnknownTopicOrPartition):
				missing = append(missing, name)
			case t.Err != nil:
				return nil, false, fmt.Errorf("topic %s: %w", name, t.Err)
			default:
				topics[name] = t
			}
		}
		if len(missing) > 0 {
			return nil, false, d.config.MissingTopics(missing...)
		}
	}
	if d.config.pattern != nil {
		listed, err := d.adm.ListTopics(ctx)
		if err != nil {
			return nil, false, err
		}
		for name, t := range listed {
			switch {
			case !d.config.pattern.MatchString(name):
			case t.Err == nil:
				topics[name] = t
			case kerr.IsRetriable(t.Err):
				complete = false
			}
		}
	}
	return topics, complete, nil
}

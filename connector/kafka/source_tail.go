package kafka

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/base/amortize"
)

// tail implements connector.Tail for the reader of an unbounded source.
type tail struct{ *reader }

// unreachedEnds holds the high watermarks that no reader has reached yet. All readers of the source share it.
type unreachedEnds struct {
	mu      sync.Mutex
	offsets map[partition]int64
	// goals has the progress of each reader that has been asked.
	goals map[*reader]*amortize.Goal
}

func (u *unreachedEnds) String() string {
	const few = 3
	u.mu.Lock()
	defer u.mu.Unlock()
	var texts []string
	for p, end := range u.offsets {
		texts = append(texts, fmt.Sprintf("%s up to offset %d", p, end))
	}
	slices.Sort(texts)
	if len(texts) > few {
		texts = append(texts[:few], "further partitions")
	}
	return strings.Join(texts, ", ") + " (an open transaction, or a partition that is not discovered yet, delays that)"
}

// End lists the partitions again, because the source may not have discovered all of them. The last stable offsets
// would leave out the committed records that follow an open transaction.
func (t tail) End(ctx context.Context) (any, error) {
	parts, err := t.partitions(ctx)
	if err != nil {
		return nil, err
	}
	ends, failure := t.probe.listEnds(ctx, parts, false)
	if failure != nil {
		return nil, fmt.Errorf("%s: %w", failure.address, failure.err)
	}
	maps.DeleteFunc(ends, func(_ partition, end int64) bool { return end == 0 })
	return &unreachedEnds{offsets: ends, goals: map[*reader]*amortize.Goal{}}, nil
}

// partitions returns the partitions of the topics that discoverer.list selects. Unlike a discovery, it cannot leave
// any to a later round, so it neither uses the client's cache nor skips a topic that is not available yet.
func (t tail) partitions(ctx context.Context) (parts []progress, err error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	c, req := t.probe.config, kmsg.NewPtrMetadataRequest()
	if c.pattern == nil { // Otherwise the request is for all topics.
		for _, name := range c.topics {
			req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
		}
	}
	resp, err := req.RequestWith(ctx, t.probe.client)
	if err != nil {
		return nil, c.Explain(probeTimeout, err)
	}
	for _, topic := range resp.Topics {
		if topic.Topic == nil || !c.reads(*topic.Topic) {
			continue
		}
		name, err := *topic.Topic, kerr.ErrorForCode(topic.ErrorCode)
		switch named := c.named[name]; {
		case named && errors.Is(err, kerr.UnknownTopicOrPartition):
			return nil, c.MissingTopics(name)
		case err != nil && (named || kerr.IsRetriable(err)):
			return nil, c.Explain(probeTimeout, fmt.Errorf("topic %s: %w", name, err))
		case err == nil && (named || !topic.IsInternal):
			for _, p := range topic.Partitions {
				parts = append(parts, progress{Split: Split{Topic: name, Partition: p.Partition}})
			}
		}
	}
	return parts, nil
}

func (t tail) Reached(end any) bool {
	u := end.(*unreachedEnds)
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.goals[t.reader] == nil {
		u.goals[t.reader] = new(amortize.Goal)
	}
	goal := u.goals[t.reader]
	isBehind := func(id string) bool {
		s := t.positions[id]
		return s != nil && (t.probe.passed(*s) < u.offsets[s.partition()] || t.table.isReloading())
	}
	if goal.NeedsPass(len(t.positions), t.assignments, isBehind) {
		for id, s := range t.positions {
			if isBehind(id) {
				goal.Behind(id)
			} else {
				delete(u.offsets, s.partition())
			}
		}
	}
	return len(u.offsets) == 0
}

package kafka

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
)

// tail implements jobcontext.Tail for the reader of an unbounded source.
type tail struct{ *reader }

// unreachedEnds holds the high watermarks that no reader has reached yet. All readers of the source share it.
type unreachedEnds struct {
	mu      sync.Mutex
	offsets map[partition]int64
}

func (u *unreachedEnds) String() string {
	const few = 3
	u.mu.Lock()
	defer u.mu.Unlock()
	var texts []string
	for p, end := range u.offsets {
		texts = append(texts, fmt.Sprintf("%s up to offset %d", p, end))
	}
	if slices.Sort(texts); len(texts) > few {
		texts = append(texts[:few], "further partitions")
	}
	return strings.Join(texts, ", ") + " (an open transaction, or a partition that is not discovered yet, delays that)"
}

// End lists the partitions again, because the source may not have discovered all of them. The last stable offsets
// would leave out the committed records that follow an open transaction.
func (t tail) End(ctx context.Context) (any, error) {
	listing, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	topics, _, err := discoverer{config: t.probe.config, adm: kadm.NewClient(t.probe.client)}.list(listing)
	if err != nil {
		return nil, t.probe.config.Explain(probeTimeout, err)
	}
	var parts []progress
	for _, topic := range topics {
		for number := range topic.Partitions {
			parts = append(parts, progress{Split: Split{Topic: topic.Topic, Partition: number}})
		}
	}
	ends, failure := t.probe.listEnds(ctx, parts, false)
	if failure != nil {
		return nil, fmt.Errorf("%s: %w", failure.address, failure.err)
	}
	maps.DeleteFunc(ends, func(_ partition, end int64) bool { return end == 0 })
	return &unreachedEnds{offsets: ends}, nil
}

func (t tail) Reached(end any) bool {
	splits, _ := t.splitReader.Snapshot(0) // It cannot fail.
	u := end.(*unreachedEnds)
	u.mu.Lock()
	defer u.mu.Unlock()
	t.probe.mu.Lock()
	defer t.probe.mu.Unlock()
	for _, s := range splits {
		if t.probe.passedLocked(s) >= u.offsets[s.partition()] {
			delete(u.offsets, s.partition())
		}
	}
	return len(u.offsets) == 0
}

func (tail) Settled() bool { return true }

package kafka

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/internal/jobcontext"
)

// firstSplits holds the splits of a job's first discovery. The engine keeps it for the later attempts of the process,
// which begin at the same offsets if no snapshot has them yet.
type firstSplits map[Identity]Split

// resolvedStart returns the engine's memory of the source's firstSplits. The name separates the Kafka sources that a
// program has wrapped in one source.
func (c *sourceConfig) resolvedStart(ctx context.Context) jobcontext.ResolvedStarts {
	name := fmt.Sprint("kafka ", c.topics, c.pattern, c.start.identity())
	return jobcontext.From(ctx).Resolved.Within(name)
}

// moves reports whether resolving the position again could skip records.
func (p Position) moves() bool {
	if p.kind == specific {
		return p.fallback != nil && p.fallback.moves()
	}
	return p.kind != earliest
}

// keepStart protects the splits of the job's first discovery against a restart and a crash.
func (e *enumerator) keepStart(splits []Split) {
	ctx := e.ctx.Context()
	if e.discoverer.first == nil {
		first := firstSplits{}
		for _, s := range splits {
			first[Identity{s.Topic, s.TopicID, s.Partition}] = s
		}
		e.config.resolvedStart(ctx).Keep(first)
	}
	if e.config.start.moves() {
		jobcontext.From(ctx).CheckpointStart()
	}
}

// reuseFirst gives the splits, which begin at their oldest records, the offsets of an earlier attempt. A partition
// that is new since then stays at its oldest record, as it would have in that attempt.
//
// It returns the partitions whose start offsets have been deleted. These also begin at their oldest records: a job
// without checkpoints may restart after 30 days, and must not fail because its topic retains only 7.
func (d discoverer) reuseFirst(ctx context.Context, splits []Split) (expired []string, err error) {
	deleted := map[partition]*Split{}
	var parts []partition
	for i := range splits {
		s := &splits[i]
		first, ok := d.first[Identity{s.Topic, s.TopicID, s.Partition}]
		if !ok {
			continue
		}
		s.Stop = first.Stop
		switch {
		case d.config.start.kind == earliest:
		case first.Next >= s.Next:
			s.Next = first.Next
		default:
			deleted[s.partition()] = s
			parts = append(parts, s.partition())
		}
	}
	r := resolver{d.adm, !d.config.readUncommitted}
	current, err := r.resolve(ctx, d.config.start, parts)
	if err != nil {
		return nil, fmt.Errorf("resolve the start position (%s): %w", d.config.start, err)
	}
	for _, p := range parts {
		if s := deleted[p]; current[p] < s.Next {
			s.Next = current[p] // The position itself names a missing offset, so OnMissingOffset applies.
		} else {
			expired = append(expired, p.String())
		}
	}
	return expired, nil
}

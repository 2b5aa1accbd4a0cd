package kafka

import (
	"context"
	"fmt"
	"slices"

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
		e.renewsReturned = e.discoverer.rule != jobcontext.KeepStart
		jobcontext.From(ctx).CheckpointStart()
	}
}

// endsAtLatest reports whether the position, or its last fallback, is Latest.
func (p Position) endsAtLatest() bool {
	if p.fallback != nil {
		return p.fallback.endsAtLatest()
	}
	return p.kind == latest
}

// committedOffsets returns the offsets that the group of a Committed position has for some of the partitions. It does
// not resolve the fallback of that position. It sends no request for another kind of position.
func (r resolver) committedOffsets(ctx context.Context, pos Position, parts []partition) (map[partition]int64, error) {
	switch {
	case pos.kind == committed:
		return r.ofGroup(ctx, pos.group, parts)
	case pos.fallback == nil:
		return map[partition]int64{}, nil
	}
	unnamed := slices.DeleteFunc(slices.Clone(parts), func(p partition) bool {
		_, named := pos.offsets[p.topic][p.number]
		return named
	})
	return r.committedOffsets(ctx, *pos.fallback, unnamed)
}

// restartOffsets returns the offsets to which the job's rule advances the splits in a restart. It omits the partitions
// that return to their first offsets.
func (d discoverer) restartOffsets(ctx context.Context, splits []Split) (map[partition]int64, error) {
	if d.rule == jobcontext.KeepStart {
		return nil, nil
	}
	r := resolver{adm: d.adm, readCommitted: !d.config.readUncommitted}
	offsets, err := r.committedOffsets(ctx, d.config.start, partitionsOf(splits))
	if err != nil {
		return nil, fmt.Errorf("resolve the start position (%s): %w", d.config.start, err)
	}
	return offsets, nil
}

// repeatsInput reports whether a restart with these restartOffsets deserves jobcontext.RepeatedInputWarning. A program
// that commits offsets has none for a quiet partition, so one offset shows that it tracks its progress.
func (d discoverer) repeatsInput(offsets map[partition]int64) bool {
	return d.rule == jobcontext.KeepStartOrCommitted && d.config.start.endsAtLatest() && len(offsets) == 0
}

// reuseFirst gives the found splits, which begin at their oldest records, the offsets of an earlier attempt, or their
// restartOffsets. A partition that is new since then stays at its oldest record, as it would have in that attempt.
//
// It notes the partitions whose start offsets have been deleted. These also begin at their oldest records: a job
// without checkpoints may restart after 30 days, and must not fail because its topic retains only 7.
func (d discoverer) reuseFirst(ctx context.Context, found *discovery) error {
	later, err := d.restartOffsets(ctx, found.found)
	if err != nil {
		return err
	}
	found.repeats = d.repeatsInput(later)
	var deleted []*Split
	var parts []partition
	for i := range found.found {
		s := &found.found[i]
		start, ok := d.first[Identity{s.Topic, s.TopicID, s.Partition}]
		if !ok {
			start = *s
		}
		start.advanceTo(later[s.partition()])
		s.Stop = start.Stop
		switch {
		case d.config.start.kind == earliest:
		case start.Next >= s.Next:
			s.Next = start.Next
		default:
			deleted = append(deleted, s)
			parts = append(parts, s.partition())
		}
	}
	r := resolver{adm: d.adm, readCommitted: !d.config.readUncommitted}
	current, err := r.resolve(ctx, d.config.start, parts)
	if err != nil {
		return fmt.Errorf("resolve the start position (%s): %w", d.config.start, err)
	}
	for _, s := range deleted {
		if p := s.partition(); current[p] < s.Next {
			s.Next = current[p] // The position itself names a missing offset, so OnMissingOffset applies.
		} else {
			found.expired = append(found.expired, p.String())
		}
	}
	return nil
}

// restartRegion applies the job's rule to the splits of a failed reader, which have returned with their first offsets.
// The new reader gets no splits until that is done.
func (e *enumerator) restartRegion(splits []Split, subtask int) {
	e.restarting[subtask]++
	lookUp := func(ctx context.Context) (any, error) {
		var offsets map[partition]int64
		err := e.config.Await(ctx, "resolving the start position", func(ctx context.Context) (err error) {
			offsets, err = e.discoverer.restartOffsets(ctx, splits)
			return err
		})
		return offsets, err
	}
	e.ctx.CallAsync(lookUp, func(result any, err error) error {
		offsets, _ := result.(map[partition]int64)
		if err != nil { // An error would fail the other regions too, whereas a reader waits for the brokers.
			e.ctx.Logger().Warn("kafka source could not look up its offsets for a restart, so it repeats its input "+
				"since the job started; enable checkpoints with --checkpoint-dir to resume where the job was",
				"error", err)
		} else if e.discoverer.repeatsInput(offsets) {
			e.ctx.Logger().Warn(jobcontext.RepeatedInputWarning)
		}
		for i, s := range e.unassigned {
			e.unassigned[i].advanceTo(offsets[s.partition()])
		}
		e.restarting[subtask]--
		return e.assignTo(subtask)
	}, 0, 0)
}

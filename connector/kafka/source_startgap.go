package kafka

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// gaps returns the partitions that begin at a time, and may have lost records after that time. A broker does not keep
// the times of deleted records, so only a remaining record before the start time proves that nothing is missing.
func (d discoverer) gaps(ctx context.Context, found *discovery) ([]string, error) {
	timed, err := resolver{adm: d.adm}.startingInThePast(ctx, d.config.start, found.found)
	if err != nil {
		return nil, err
	}
	if d.first != nil { // An earlier attempt has checked the offsets that still exist.
		timed = slices.DeleteFunc(timed, func(s Split) bool { return !slices.Contains(found.expired, s.partition().String()) })
	}
	return d.truncated(ctx, timed)
}

// truncated returns the splits that begin at the oldest record of a partition whose earlier records were deleted,
// other than by compaction.
func (d discoverer) truncated(ctx context.Context, splits []Split) (names []string, err error) {
	oldest, err := resolver{adm: d.adm}.resolve(ctx, Earliest(), partitionsOf(splits))
	if err != nil {
		return nil, fmt.Errorf("list the earliest offsets: %w", err)
	}
	compacted := map[string]bool{}
	for _, s := range splits {
		if s.Next == 0 || s.Next > oldest[s.partition()] {
			continue
		}
		if _, known := compacted[s.Topic]; !known {
			policy, err := cleanupPolicyOf(ctx, d.adm, s.Topic)
			if err != nil {
				return nil, err
			}
			compacted[s.Topic] = policy.onlyCompacts
		}
		if !compacted[s.Topic] {
			names = append(names, s.partition().String())
		}
	}
	return names, nil
}

// startingInThePast returns the splits for which a position or its fallback is a time that has passed.
func (r resolver) startingInThePast(ctx context.Context, pos Position, splits []Split) ([]Split, error) {
	last := pos
	for last.fallback != nil {
		last = *last.fallback
	}
	if last.kind != timestamp || last.millis > time.Now().UnixMilli() {
		return nil, nil
	}
	splits = slices.Clone(splits)
	for ; pos.fallback != nil; pos = *pos.fallback {
		var ofGroup map[partition]int64
		if pos.kind == committed {
			var err error
			if ofGroup, err = r.ofGroup(ctx, pos.group, partitionsOf(splits)); err != nil {
				return nil, err
			}
		}
		splits = slices.DeleteFunc(splits, func(s Split) bool {
			_, isCommitted := ofGroup[s.partition()]
			_, isSpecific := pos.offsets[s.Topic][s.Partition]
			return isCommitted || isSpecific
		})
	}
	return splits, nil
}

// checkGaps refuses a start time that may leave a gap, unless the source accepts missing offsets.
func (e *enumerator) checkGaps(gaps []string) error {
	if len(gaps) == 0 {
		return nil
	}
	if e.config.missing != FailOnMissing {
		e.ctx.Logger().Warn("kafka may have deleted records after the start time; the source begins at the oldest records, as kafka.OnMissingOffset allows",
			"position", e.config.start.identity(), "partitions", gaps)
		return nil
	}
	return invalid(fmt.Sprintf("kafka source: cannot start at %s: Kafka has deleted all earlier records of %s, and perhaps later ones, which would leave a gap; "+
		"start with --fresh at a time after the oldest record, or accept the gap with kafka.OnMissingOffset(kafka.GoToEarliest)",
		e.config.start.identity(), strings.Join(gaps, ", ")))
}

package kafka

import (
	"context"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/health"
)

// This file finds out whether a running table has been behind for so long that it may have missed a tombstone.

// Up to these lags a table counts as current, whatever the retention is. A shorter lag may stem from the rounds of the
// probe, or from a load.
const (
	minRunningLag = 5 * time.Second
	minLoadLag    = time.Minute
)

// endSample is the high watermark of a partition at a time. Its offset may be unknownOffset.
type endSample struct {
	offset int64
	at     time.Time
}

// lastEnd returns the newest sample of a partition.
func (p *probe) lastEnd(part partition) endSample {
	p.mu.Lock()
	defer p.mu.Unlock()
	if pr := p.partitions[part]; pr != nil && !pr.endAt.IsZero() {
		return endSample{pr.end, pr.endAt}
	}
	return endSample{offset: unknownOffset}
}

// initialEnd returns the end of a partition's load, or unknownOffset.
func (p *probe) initialEnd(part partition) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if end, ok := p.initialEnds[part]; ok {
		return end
	}
	return unknownOffset
}

// readableOf returns the offset up to which a partition may be read, or unknownOffset.
func (p *probe) readableOf(part partition) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if pr := p.partitions[part]; pr != nil {
		return pr.readable
	}
	return unknownOffset
}

// advance moves the tableSplit of a partition as far as that needs no request. It returns the offset up to which the
// partition is read. It uses no timestamps of records, because those of an initial load can have any age.
func (t *tableReader) advance(p *tablePartition, now time.Time) (passed int64) {
	passed = t.probe.passed(p.Split)
	least := minLoadLag
	if p.wasCurrent {
		least = minRunningLag
	}
	if lag := now.UnixMilli() - p.table.currentAt; !p.doubtful && lag <= max(t.policies[p.Topic].retention, least.Milliseconds()) {
		p.table.checkedTo = passed
	}
	if p.doubtful || p.table.checkedTo < passed {
		return passed
	}
	if p.goal.offset == unknownOffset && !p.wasCurrent {
		p.goal.offset = t.probe.initialEnd(p.partition())
	}
	reached := p.reach(p.goal, passed)
	if reached || p.lacksNextGoal() {
		p.goal = t.probe.lastEnd(p.partition())
		p.reach(p.goal, passed)
	}
	return passed
}

// reach notes that the partition was current at the time of a sample, if it has passed its end.
func (p *tablePartition) reach(end endSample, passed int64) bool {
	if end.offset == unknownOffset || passed < end.offset {
		return false
	}
	p.table.currentAt, p.wasCurrent = max(p.table.currentAt, end.at.UnixMilli()), true
	return true
}

// lacksNextGoal reports whether a partition that has been current has no sample of its end to reach next.
func (p *tablePartition) lacksNextGoal() bool { return p.wasCurrent && p.goal.offset == unknownOffset }

// lateRange is a range of offsets that the table has read later than the retention allows.
type lateRange struct {
	of       *tablePartition
	from, to int64
	policy   cleanupPolicy
}

// check runs in each round of the probe.
func (t *tableReader) check(ctx context.Context, now time.Time) {
	for topic, ranges := range t.lateRanges(now) {
		readers, err := locatePartitions(ctx, &t.probe.config.Config, t.probe.client, topic, func(number int32) bool { return ranges[number].of != nil })
		if err != nil {
			continue // The probe reports an outage, and its next round tries again.
		}
		for _, reader := range readers {
			late := ranges[reader.split.Partition]
			if lacks, err := reader.lacksOldOffset(ctx, late.policy, late.from, late.to, now); err == nil {
				t.applyScan(ctx, late, lacks)
			}
		}
	}
}

// lateRanges advances all partitions. It returns the ranges that need a scan, by topic and partition.
func (t *tableReader) lateRanges(now time.Time) map[string]map[int32]lateRange {
	t.mu.Lock()
	defer t.mu.Unlock()
	ranges := map[string]map[int32]lateRange{}
	for _, p := range t.partitions {
		passed, policy := t.advance(p, now), t.policies[p.Topic]
		if p.table.reload != noReload {
			t.wake() // The probe may have found that the rest has no records.
		}
		if p.doubtful || p.table.checkedTo >= passed {
			continue
		}
		if ranges[p.Topic] == nil {
			ranges[p.Topic] = map[int32]lateRange{}
		}
		ranges[p.Topic][p.Partition] = lateRange{of: p, from: p.table.checkedTo, to: passed, policy: policy}
	}
	return ranges
}

// applyScan applies the result of a scan.
func (t *tableReader) applyScan(ctx context.Context, late lateRange, lacks bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := late.of
	if !lacks {
		p.table.checkedTo = max(p.table.checkedTo, late.to)
		// A table that keeps up has always read further offsets when the next round begins.
		reached := p.reach(p.goal, late.to)
		if reached || p.lacksNextGoal() {
			p.goal = t.probe.lastEnd(p.partition())
		}
		return
	}
	p.doubtful = true
	switch {
	case p.wasCurrent:
		t.failure = fmt.Errorf("kafka source: the table has lagged behind %s by more than delete.retention.ms, and compaction may have removed unread tombstones; "+
			"a restart reloads it", p.partition())
	case t.probe.config.missing == FailOnMissing: // A reload would take as long as this load, and so would restart the job forever.
		t.failure = invalid(fmt.Sprintf("kafka source: the load of the table from %s takes longer than delete.retention.ms, so compaction may have removed unread tombstones; "+
			"raise that setting of the topic, or accept the gap with kafka.OnMissingOffset(kafka.GoToEarliest)", p.partition()))
	default:
		health.WarnOnce(ctx, "the table may keep deleted rows of topic "+p.Topic+"; the source continues after a gap, as kafka.OnMissingOffset allows")
	}
	t.wake()
}

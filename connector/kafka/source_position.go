package kafka

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/connector"
)

// Position specifies where a source starts or stops reading. It is resolved to offsets once, when
// the job first starts. The zero value is Earliest.
type Position struct {
	kind     positionKind
	group    string
	millis   int64
	offsets  map[string]map[int32]int64
	fallback *Position
}

type positionKind int

const (
	earliest positionKind = iota
	latest
	committed
	timestamp
	specific
)

// Earliest returns the position of the oldest available record.
func Earliest() Position { return Position{kind: earliest} }

// Latest returns the position after the last record. Unless the source has ReadUncommitted, that is
// the last stable offset.
func Latest() Position { return Position{kind: latest} }

// Timestamp returns the position of the first record whose timestamp is t or later. If a partition
// has no such record, the position is Latest. The header [HeaderEventTime] takes the place of a
// record's timestamp. The brokers cannot search it, so the source reads past such records itself.
//
// As a start position it ends the job if retention has deleted all earlier records of a partition, because later
// ones may be missing too; see OnMissingOffset.
func Timestamp(t time.Time) Position { return Position{kind: timestamp, millis: t.UnixMilli()} }

// Committed returns the position that a consumer group has committed. The fallback applies to
// partitions without a committed offset. Without a fallback, such partitions end the job.
//
// In a job without a checkpoint interval, a restart takes the group's offsets where they are later than the job's first
// position. It does not resolve the fallback again.
func Committed(group string, fallback ...Position) Position {
	return Position{kind: committed, group: group, fallback: first(fallback)}
}

// Specific returns a position with explicit offsets by topic and partition. The fallback applies to
// other partitions. Without a fallback, such partitions end the job.
func Specific(offsets map[string]map[int32]int64, fallback ...Position) Position {
	return Position{kind: specific, offsets: offsets, fallback: first(fallback)}
}

func first(ps []Position) *Position {
	if len(ps) == 0 {
		return nil
	}
	return &ps[0]
}

// String returns a human-readable description of the position.
func (p Position) String() string {
	switch p.kind {
	case earliest:
		return "earliest"
	case latest:
		return "latest"
	case timestamp:
		return "the first record from " + time.UnixMilli(p.millis).UTC().Format(time.RFC3339Nano)
	case committed:
		return "the offsets committed by group " + p.group
	default:
		return "specific offsets"
	}
}

// resolver turns positions into offsets.
type resolver struct {
	adm           *kadm.Client
	readCommitted bool
	// searches receives the partitions whose offset for a time is only the brokers' answer. It may be nil.
	searches timeSearches
}

// resolve returns the offset of each partition.
func (r resolver) resolve(ctx context.Context, pos Position, parts []partition) (map[partition]int64, error) {
	if len(parts) == 0 {
		return nil, nil
	}
	switch pos.kind {
	case earliest:
		return r.list(ctx, parts, r.adm.ListStartOffsets)
	case latest:
		return r.end(ctx, parts)
	case timestamp:
		return r.after(ctx, pos.millis, parts)
	case committed:
		return r.committed(ctx, pos, parts)
	default:
		return r.specific(ctx, pos, parts)
	}
}

type listing func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error)

func (r resolver) list(ctx context.Context, parts []partition, list listing) (map[partition]int64, error) {
	listed, err := list(ctx, topicsOf(parts)...)
	if err != nil {
		return nil, err
	}
	offsets := make(map[partition]int64, len(parts))
	for _, p := range parts {
		o, ok := listed.Lookup(p.topic, p.number)
		if !ok {
			return nil, fmt.Errorf("no offset was listed for %s", p)
		}
		if o.Err != nil {
			return nil, fmt.Errorf("offset of %s: %w", p, o.Err)
		}
		offsets[p] = o.Offset
	}
	return offsets, nil
}

func (r resolver) end(ctx context.Context, parts []partition) (map[partition]int64, error) {
	if r.readCommitted {
		return r.list(ctx, parts, r.adm.ListCommittedOffsets)
	}
	return r.list(ctx, parts, r.adm.ListEndOffsets)
}

// after returns the offsets of the first records at or after a timestamp. It lists the end offsets
// first, so that a record written between the two requests is not skipped.
func (r resolver) after(ctx context.Context, millis int64, parts []partition) (map[partition]int64, error) {
	ends, err := r.end(ctx, parts)
	if err != nil {
		return nil, err
	}
	found := map[partition]bool{}
	offsets, err := r.list(ctx, parts, func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
		listed, err := r.adm.ListOffsetsAfterMilli(ctx, max(0, millis), topics...)
		listed.Each(func(o kadm.ListedOffset) {
			if o.Timestamp >= 0 {
				found[partition{o.Topic, o.Partition}] = true
			}
		})
		return listed, err
	})
	if err != nil {
		return nil, err
	}
	for p := range offsets {
		if !found[p] {
			offsets[p] = ends[p]
		} else if r.searches != nil && offsets[p] < ends[p] {
			r.searches[p] = &timeSearch{millis: millis, next: offsets[p], end: ends[p]}
		}
	}
	return offsets, nil
}

func (r resolver) committed(ctx context.Context, pos Position, parts []partition) (map[partition]int64, error) {
	offsets, err := r.ofGroup(ctx, pos.group, parts)
	if err != nil {
		return nil, err
	}
	return r.orFallback(ctx, pos, parts, offsets)
}

// ofGroup returns the offsets that a group has committed for some of the partitions.
func (r resolver) ofGroup(ctx context.Context, group string, parts []partition) (map[partition]int64, error) {
	fetched, err := r.adm.FetchOffsets(ctx, group)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return nil, fmt.Errorf("offsets of group %s: %w", group, err)
	}
	offsets := make(map[partition]int64, len(parts))
	for _, p := range parts {
		o, ok := fetched.Lookup(p.topic, p.number)
		if ok && o.Err != nil {
			return nil, fmt.Errorf("offset of group %s for %s: %w", group, p, o.Err)
		}
		if ok && o.At >= 0 {
			offsets[p] = o.At
		}
	}
	return offsets, nil
}

func (r resolver) specific(ctx context.Context, pos Position, parts []partition) (map[partition]int64, error) {
	offsets := make(map[partition]int64, len(parts))
	for _, p := range parts {
		if o, ok := pos.offsets[p.topic][p.number]; ok {
			offsets[p] = o
		}
	}
	return r.orFallback(ctx, pos, parts, offsets)
}

// orFallback resolves the partitions that are missing in offsets with the position's fallback.
func (r resolver) orFallback(ctx context.Context, pos Position, parts []partition, offsets map[partition]int64) (map[partition]int64, error) {
	var lacking []partition
	for _, p := range parts {
		if _, ok := offsets[p]; !ok {
			lacking = append(lacking, p)
		}
	}
	if len(lacking) == 0 {
		return offsets, nil
	}
	if pos.fallback == nil {
		return nil, &noOffsetError{pos, lacking}
	}
	more, err := r.resolve(ctx, *pos.fallback, lacking)
	if err != nil {
		return nil, err
	}
	maps.Copy(offsets, more)
	return offsets, nil
}

// noOffsetError reports that a position has no offset for some partitions.
type noOffsetError struct {
	pos   Position
	parts []partition
}

// Is reports whether target is connector.ErrFatal. The user has to change the position.
func (e *noOffsetError) Is(target error) bool { return target == connector.ErrFatal }

func (e *noOffsetError) Error() string {
	names := make([]string, len(e.parts))
	for i, p := range e.parts {
		names[i] = p.String()
	}
	return fmt.Sprintf("%s: no offset for %s; pass a fallback such as kafka.Earliest()", e.pos, strings.Join(names, ", "))
}

// partition identifies a partition of a topic.
type partition struct {
	topic  string
	number int32
}

func (p partition) String() string { return fmt.Sprintf("%s[%d]", p.topic, p.number) }

func topicsOf(parts []partition) []string {
	topics, seen := make([]string, 0, 1), map[string]bool{}
	for _, p := range parts {
		if !seen[p.topic] {
			seen[p.topic] = true
			topics = append(topics, p.topic)
		}
	}
	return topics
}

func setOf(topics []string) map[string]bool {
	set := make(map[string]bool, len(topics))
	for _, topic := range topics {
		set[topic] = true
	}
	return set
}

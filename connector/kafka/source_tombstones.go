package kafka

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// This file decides whether a table may have missed a tombstone. That needs two things: the table was not current for
// longer than delete.retention.ms, and offsets are missing that may be older than that.

// neverCompacted is the tombstone retention of a topic without compaction.
const neverCompacted = math.MaxInt64

// cleanupPolicy is how a topic removes records.
type cleanupPolicy struct {
	// onlyCompacts is true if the topic is known to remove only records that later records have replaced, and tombstones.
	onlyCompacts bool
	// retention is the number of milliseconds for which compaction keeps tombstones.
	retention int64
}

// defaultTombstoneRetention is Kafka's default of delete.retention.ms.
const defaultTombstoneRetention = 24 * time.Hour

// cleanupPolicyOf returns only the errors that may pass. After any other, such as a missing permission, it assumes that
// the topic may be compacted, with the default retention of tombstones.
func cleanupPolicyOf(ctx context.Context, adm *kadm.Client, topic string) (cleanupPolicy, error) {
	settings, err := topicSettings(ctx, adm, topic)
	if err != nil && (kerr.IsRetriable(err) || ctx.Err() != nil || isNetworkError(err)) {
		return cleanupPolicy{}, fmt.Errorf("read the cleanup.policy of topic %s: %w", topic, err)
	}
	p := cleanupPolicy{onlyCompacts: settings["cleanup.policy"] == "compact", retention: defaultTombstoneRetention.Milliseconds()}
	if policy, isKnown := settings["cleanup.policy"]; isKnown && !strings.Contains(policy, "compact") {
		p.retention = neverCompacted
	} else if retention, err := strconv.ParseInt(settings["delete.retention.ms"], 10, 64); err == nil {
		p.retention = retention
	}
	return p, nil
}

func isNetworkError(err error) bool {
	_, isNet := errors.AsType[net.Error](err)
	return isNet || errors.Is(err, io.EOF)
}

// lacksOldOffset reports whether compaction has removed an offset in [from, to) that may have been an expired tombstone.
// It reads up to the first record that is younger than the retention, because all later ones were written after that.
func (r *partitionReader) lacksOldOffset(ctx context.Context, p cleanupPolicy, from, to int64, now time.Time) (bool, error) {
	to = min(to, r.end)
	if !p.onlyCompacts { // What retention has deleted is a matter of OnMissingOffset.
		from = max(from, r.start)
	}
	if from >= to || from < r.start {
		return from < to, nil
	}
	err := r.scan(ctx, from, func(record *kgo.Record) bool {
		switch {
		case record.Offset > from:
			return false
		case record.Timestamp.UnixMilli() > now.UnixMilli()-p.retention:
			from = to
		default:
			from++
		}
		return from < to
	})
	return from < to, err
}

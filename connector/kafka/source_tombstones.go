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

	"github.com/weirstream/weir/internal/base/health"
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
	// unknown is the error with which the brokers have refused to describe the topic.
	unknown error
}

// cleanupPolicyOf returns only the errors that may pass. After any other, such as a missing permission, the policy is
// unknown.
func cleanupPolicyOf(ctx context.Context, adm *kadm.Client, topic string) (cleanupPolicy, error) {
	settings, err := topicSettings(ctx, adm, topic)
	if err != nil && (kerr.IsRetriable(err) || ctx.Err() != nil || isNetworkError(err)) {
		return cleanupPolicy{}, fmt.Errorf("read the cleanup.policy of topic %s: %w", topic, err)
	}
	p := cleanupPolicy{onlyCompacts: settings["cleanup.policy"] == "compact", retention: neverCompacted, unknown: err}
	if !strings.Contains(settings["cleanup.policy"], "compact") {
		return p, nil
	}
	if retention, err := strconv.ParseInt(settings["delete.retention.ms"], 10, 64); err == nil {
		p.retention = retention
	} else {
		p.unknown = fmt.Errorf("delete.retention.ms: %w", err)
	}
	return p, nil
}

func isNetworkError(err error) bool {
	_, isNet := errors.AsType[net.Error](err)
	return isNet || errors.Is(err, io.EOF)
}

// warnIfUnknown is called for a table that has been behind.
func (p cleanupPolicy) warnIfUnknown(ctx context.Context, topic string) {
	if p.unknown != nil {
		health.WarnOnce(ctx, fmt.Sprintf("the source cannot check whether the table has missed deletions; "+
			"allow DescribeConfigs on the topic %s: %v", topic, p.unknown))
	}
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

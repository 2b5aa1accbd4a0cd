package kafka

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// defaultBatchBytes is the client library's limit, and that of the oldest brokers.
	defaultBatchBytes = 1000012
	// batchOverhead is what the client library counts for a batch without records.
	batchOverhead = 65
	// firstRecordPrefix is the size of the attributes, the timestamp delta and the offset delta in the first record of a
	// batch. Each is a zero byte.
	firstRecordPrefix = 3
	// maxTimestamp is the largest timestamp, in ms, that the client library can encode.
	maxTimestamp = math.MaxInt64 / int64(time.Millisecond)
	// clockMargin is the difference between our clock and a broker's that is allowed for.
	clockMargin = time.Minute
	unlimited   = math.MaxInt64
)

// limits describe which records a topic accepts.
type limits struct {
	// maxBytes bounds a batch, and thereby a record. sizeSetting names its origin.
	maxBytes    int
	sizeSetting string
	compacted   bool
	// maxAhead and maxAge bound, in ms, how far a timestamp may be from the broker's clock.
	maxAhead, maxAge int64
	// retention is the age of a timestamp, in ms, from which the topic accepts a record only to delete it.
	retention int64
}

// parseLimits returns the limits of a topic with these settings. It uses defaults for
// the settings that are missing.
func parseLimits(settings map[string]string, kafka4 bool) limits {
	l := limits{
		maxBytes: defaultBatchBytes, sizeSetting: "the default for a topic whose max.message.bytes the job cannot read",
		compacted: strings.Contains(settings["cleanup.policy"], "compact"), maxAhead: unlimited, maxAge: unlimited,
		retention: parseRetention(settings),
	}
	number := func(key string) (int64, bool) {
		n, err := strconv.ParseInt(settings[key], 10, 64)
		return n, err == nil && n >= 0
	}
	if n, ok := number("max.message.bytes"); ok {
		l.maxBytes, l.sizeSetting = int(min(n, math.MaxInt32)), "the topic's max.message.bytes"
	}
	if n, ok := number("segment.bytes"); ok && n < int64(l.maxBytes) {
		l.maxBytes, l.sizeSetting = int(n), "the topic's segment.bytes"
	}
	if settings["message.timestamp.type"] == "LogAppendTime" {
		return l
	}
	// Kafka 3.6 split this setting in two, and Kafka 4.0 removed it.
	if n, ok := number("message.timestamp.difference.max.ms"); ok {
		l.maxAhead, l.maxAge = n, n
	} else if kafka4 {
		l.maxAhead = time.Hour.Milliseconds()
	}
	if n, ok := number("message.timestamp.after.max.ms"); ok && (kafka4 || n != unlimited) {
		l.maxAhead = n
	}
	if n, ok := number("message.timestamp.before.max.ms"); ok && n != unlimited {
		l.maxAge = n
	}
	return l
}

// timestampFor returns the timestamp that a record with this event time gets. All times are in ms.
func (l *limits) timestampFor(eventTime, now int64) int64 {
	if eventTime > now {
		allowed := l.maxAhead - min(l.maxAhead/2, clockMargin.Milliseconds())
		if eventTime > maxTimestamp || eventTime-now > allowed {
			return now
		}
		return eventTime
	}
	// Half of the retention remains for consumers, and half of maxAge for the way to the broker. Old records get this
	// bound instead of the time of writing, which would put them after the newer records that keep their event times.
	oldest := now - min(l.retention, l.maxAge)/2
	return max(eventTime, oldest)
}

// batchSize returns the size of an uncompressed batch that holds only this record.
func batchSize(r *kgo.Record) int {
	return batchOverhead + fieldSize(firstRecordPrefix+contentSize(r))
}

// contentSize returns the number of bytes that appendContent appends.
func contentSize(r *kgo.Record) int {
	n := fieldSize(len(r.Key)) + fieldSize(len(r.Value)) + kbin.VarlongLen(int64(len(r.Headers)))
	for _, h := range r.Headers {
		n += fieldSize(len(h.Key)) + fieldSize(len(h.Value))
	}
	return n
}

// fieldSize returns the size of so many bytes together with their length.
func fieldSize(n int) int { return kbin.VarlongLen(int64(n)) + n }

// String describes the size limit and its origin, for error messages.
func (l limits) String() string { return fmt.Sprintf("%d bytes (%s)", l.maxBytes, l.sizeSetting) }

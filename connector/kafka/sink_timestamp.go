package kafka

import (
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// checkRecord returns why a topic cannot accept a record, and then leaves the record unchanged. Otherwise it replaces
// a timestamp for which the topic would refuse the record or soon delete it, and keeps the event time in a header.
//
// It may be called again for a record that has waited in a log. The timestamp then advances, and the header stays.
func (t *target) checkRecord(r *kgo.Record, now int64, outcome *checkCounts) error {
	if t.missing != nil || r.Timestamp.IsZero() {
		return t.check(r)
	}
	original := r.Timestamp.UnixMilli()
	timestamp := t.limits.timestampFor(original, now)
	if timestamp == original {
		return t.check(r)
	}
	retimed := *r
	retimed.Timestamp = time.UnixMilli(timestamp)
	first := !slices.ContainsFunc(r.Headers, isEventTimeHeader)
	if first {
		retimed.Headers = t.headers.withEventTime(r.Headers, original)
	}
	if err := t.check(&retimed); err != nil {
		return err
	}
	*r = retimed
	if first {
		outcome.retimed++
	}
	return nil
}

func isEventTimeHeader(h kgo.RecordHeader) bool { return h.Key == HeaderEventTime }

// eventTimeOf returns the event time of a sink's record in ms, also after checkRecord has replaced its timestamp. It
// returns connector.NoTimestamp if the record has none.
func eventTimeOf(r *kgo.Record) int64 {
	if i := slices.IndexFunc(r.Headers, isEventTimeHeader); i >= 0 {
		if original, err := strconv.ParseInt(string(r.Headers[i].Value), 10, 64); err == nil {
			return original
		}
	}
	return timestampOf(r)
}

// headerBlocks allocates the headers of replaced timestamps in blocks, because a backfill replaces the timestamp of
// every record. It uses each part of a block once, so the records may stay in flight for any time.
type headerBlocks struct {
	headers []kgo.RecordHeader
	digits  []byte
}

// withEventTime returns a copy of headers that ends with HeaderEventTime.
func (b *headerBlocks) withEventTime(headers []kgo.RecordHeader, millis int64) []kgo.RecordHeader {
	const blockRecords, maxDigits = 256, 20
	if cap(b.digits) < maxDigits {
		b.digits = make([]byte, 0, blockRecords*maxDigits)
	}
	value := strconv.AppendInt(b.digits, millis, 10)
	b.digits = value[len(value):]

	n := len(headers) + 1
	if len(b.headers) < n {
		b.headers = make([]kgo.RecordHeader, max(n, blockRecords))
	}
	extended := b.headers[:n:n]
	b.headers = b.headers[n:]
	copy(extended, headers)
	extended[n-1] = kgo.RecordHeader{Key: HeaderEventTime, Value: slices.Clip(value)}
	return extended
}

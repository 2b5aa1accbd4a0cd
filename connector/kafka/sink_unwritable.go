package kafka

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/badrecord"
	"github.com/weirstream/weir/internal/jobcontext"
)

// The headers that a sink adds to records.
const (
	// HeaderEventTime holds the event time, as decimal milliseconds since 1970. It is on dead letters,
	// and on records whose timestamp the sink has replaced; see [Sink]. Sources prefer it to the
	// timestamp. Only the sink sets it, and drops a header of this name that an element brings along.
	HeaderEventTime = "weir.event-time"
	// HeaderError holds the reason why a dead letter could not be written.
	HeaderError = "weir.error"
	// HeaderTopic holds the topic that a dead letter was meant for.
	HeaderTopic = "weir.topic"
	// HeaderTruncated marks a dead letter that was cut to fit into the dead-letter
	// topic. It holds the original length of the value as a decimal number.
	HeaderTruncated = "weir.truncated"
)

// SkipUnwritable drops records that can never be written, instead of ending the job. Such
// a record is too large, has no key although its topic is compacted, names a topic or a
// partition that does not exist, or cannot be encoded. The job logs a warning and counts
// the records as "recordsSkipped".
//
// The sink checks each record against the settings that it has read from the topic. If
// the brokers refuse a record that has passed this check, the job ends regardless.
func SkipUnwritable() SinkOption {
	return sinkOption(func(c *sinkConfig) { c.skipUnwritable, c.deadLetterTopic = true, "" })
}

// DeadLetterTopic is SkipUnwritable, but also writes each of these records to another
// topic, with the delivery of the sink: with ExactlyOnce or WriteAhead, in the same
// transaction. They are also counted as "recordsDeadLettered". The topic must exist and must
// not be compacted. The key bad-records.ID.topic sets or overrides this option.
//
// A dead letter has the key, value and headers of the record, the time of writing as its
// timestamp, and the headers weir.error, weir.topic and weir.event-time; see [HeaderError]. If the
// element could not be encoded, the value is a text with all its data, such as {ID:7 Price:&NaN}. A
// dead letter that exceeds the limit of the dead-letter topic is cut and has the header weir.truncated.
func DeadLetterTopic(topic string) SinkOption {
	return sinkOption(func(c *sinkConfig) {
		c.skipUnwritable, c.deadLetterTopic = true, topic
		if topic == "" || topic == c.topic {
			c.Err = invalid("kafka sink: kafka.DeadLetterTopic needs a topic name that differs from the sink's topic")
		}
	})
}

// maxHeaderText bounds the text of a header of a dead letter, and the key of a truncated one.
const maxHeaderText = 512

// checkChunk prepares the records of a chunk for their topics. It replaces timestamps that a topic
// would refuse or soon delete, and applies the sink's policy to records that cannot be written.
// element returns the element and the event time of a record. It is nil in a committer, which can set
// a record aside exactly once only in its own transaction.
func (o *output) checkChunk(c *chunk, element func(i int) (any, int64)) error {
	o.targets.batch++
	now, failures := time.Now().UnixMilli(), c.failures
	var t *target
	var kept int
	var outcome checkCounts
	for i := range c.records {
		r := &c.records[i]
		var cause error
		if len(failures) > 0 && failures[0].index == i {
			cause, failures = failures[0].err, failures[1:]
		} else {
			if t == nil || t.name != r.Topic || r.Partition >= t.partitions {
				var err error
				if t, err = o.targets.get(r.Topic, r.Partition); err != nil {
					return err
				}
			}
			cause = t.checkRecord(r, now, &outcome)
		}
		if cause != nil && element != nil && !errors.Is(cause, ErrSkip) {
			e := &connector.RecordError{Key: string(r.Key), Err: fmt.Errorf("topic %q: %w", r.Topic, cause)}
			e.Record, e.EventTime = element(i)
			if handled, err := badrecord.Divert(o.ctx.Context(), e, o.deadLetters != nil); err != nil {
				return err
			} else if handled {
				continue
			}
		}
		if cause != nil {
			if keep, err := o.reject(r, cause, &outcome); err != nil {
				return err
			} else if !keep {
				continue
			}
		}
		if kept != i {
			c.records[kept] = *r
		}
		kept++
	}
	clear(c.records[kept:])
	c.records = c.records[:kept]
	outcome.report(o.ctx)
	if outcome.skipped > 0 {
		return jobcontext.From(o.ctx.Context()).BadRecords.CheckLimit(0)
	}
	return nil
}

// checkCounts counts the records of a batch that checkChunk has dropped or changed.
type checkCounts struct {
	skipped, deadLettered, retimed int64
	// record and cause describe the first skipped record.
	record string
	cause  error
}

func (s *checkCounts) report(ctx connector.Counter) {
	if s.skipped > 0 {
		connector.ReportSkipped(ctx, s.skipped, s.record, s.cause)
	}
	if s.deadLettered > 0 {
		ctx.Count(connector.DeadLetteredCounter, s.deadLettered)
	}
	if s.retimed > 0 {
		ctx.Count("timestampsReplaced", s.retimed)
	}
}

// reject applies the sink's policy to a record that cannot be written. It returns true if
// it has turned the record into a dead letter.
func (o *output) reject(r *kgo.Record, cause error, outcome *checkCounts) (keep bool, err error) {
	onPurpose := errors.Is(cause, ErrSkip)
	if !onPurpose && !o.config.skipUnwritable {
		const remedy = "to continue without such records, use kafka.SkipUnwritable or kafka.DeadLetterTopic"
		keys, setting := jobcontext.From(o.ctx.Context()).BadRecords, jobcontext.DirSetting
		if keys.InCommitter {
			setting = jobcontext.TopicSetting
		}
		cause = keys.WithRemedy(fmt.Errorf("%w; %s", cause, remedy), setting)
		if o.config.writeAhead {
			return false, recordError(r, fmt.Errorf("topic %q: %w", r.Topic, cause))
		}
		return false, connector.Fatal(fmt.Errorf("kafka sink: cannot write the record with %s: %w", describe(r), cause))
	}
	if ctx := o.ctx.Context(); !onPurpose && badrecord.SetsAside(ctx, cause, o.deadLetters != nil) {
		// A committer with SkipUnwritable sets the record aside at least once, instead of dropping it.
		e := recordError(r, fmt.Errorf("topic %q: %w", r.Topic, cause))
		return false, connector.SetAside(ctx, connector.BadRecord{Data: r.Value, Key: e.Key, EventTime: e.EventTime, Err: e.Err})
	}
	keep = !onPurpose && o.deadLetters != nil
	outcome.skipped++
	if outcome.skipped == 1 {
		outcome.record, outcome.cause = describe(r), cause
		if keep {
			outcome.cause = fmt.Errorf("%w; the record is in the dead-letter topic %s", cause, o.deadLetters.name)
		}
	}
	if !keep {
		return false, nil
	}
	letter := deadLetter(r, cause, o.deadLetters)
	if err := o.deadLetters.check(&letter); err != nil {
		return false, connector.Fatal(fmt.Errorf("kafka sink: cannot write the record with %s to the dead-letter topic %s: %w", describe(r), letter.Topic, err))
	}
	*r = letter
	outcome.deadLettered++
	return true, nil
}

// deadLetter returns the record that replaces r in the dead-letter topic.
func deadLetter(r *kgo.Record, cause error, to *target) kgo.Record {
	own := []kgo.RecordHeader{
		{Key: HeaderError, Value: head([]byte(cause.Error()), maxHeaderText)},
		{Key: HeaderTopic, Value: head([]byte(r.Topic), maxHeaderText)},
	}
	if eventTime := eventTimeOf(r); eventTime != connector.NoTimestamp {
		own = append(own, kgo.RecordHeader{Key: HeaderEventTime, Value: strconv.AppendInt(nil, eventTime, 10)})
	}
	// A record from a write-ahead log may have the header already.
	inherited := slices.DeleteFunc(slices.Clone(r.Headers), isEventTimeHeader)
	letter := kgo.Record{Topic: to.name, Partition: -1, Key: r.Key, Value: r.Value, Headers: slices.Concat(inherited, own)}
	if batchSize(&letter) <= to.limits.maxBytes {
		return letter
	}
	own = append(own, kgo.RecordHeader{Key: HeaderTruncated, Value: strconv.AppendInt(nil, int64(len(r.Value)), 10)})
	letter.Value, letter.Headers = nil, slices.Concat(inherited, own)
	if batchSize(&letter) > to.limits.maxBytes {
		letter.Key, letter.Headers = head(r.Key, maxHeaderText), own
	}
	letter.Value = r.Value
	if excess := batchSize(&letter) - to.limits.maxBytes; excess > 0 {
		letter.Value = head(r.Value, max(0, len(r.Value)-excess))
	}
	return letter
}

// head returns the first n bytes of b, or all of b.
func head(b []byte, n int) []byte { return b[:min(n, len(b))] }

// recordError returns the error of a write-ahead sink for a record that cannot be written.
func recordError(r *kgo.Record, cause error) *connector.RecordError {
	return &connector.RecordError{Key: string(r.Key), EventTime: eventTimeOf(r), Err: cause}
}

// describe identifies a record in messages.
func describe(r *kgo.Record) string {
	const maxKey = 64
	key, eventTime := "no key", "no event time"
	if r.Key != nil {
		key = fmt.Sprintf("key %q", head(r.Key, maxKey))
	}
	if millis := eventTimeOf(r); millis != connector.NoTimestamp {
		eventTime = "event time " + time.UnixMilli(millis).UTC().Format(time.RFC3339Nano)
	}
	return fmt.Sprintf("%s and %s for topic %q", key, eventTime, r.Topic)
}

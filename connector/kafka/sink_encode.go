package kafka

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/badrecord"
	"github.com/weirstream/weir/internal/gotype/dump"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// Encoder converts an element into a record. On entry, r has the sink's topic, the event time as
// its timestamp (zero if there is none) and Partition -1, which selects the partition by key, or
// arbitrarily if there is no key. The encoder sets the key, value and headers, and may change the
// other fields. It must not modify the slices afterwards. A nil value is written as a tombstone.
// The sink treats the timestamp as [Sink] treats an event time, and drops the header [HeaderEventTime].
//
// If the encoder returns ErrSkip, nothing is written. An error that wraps codec.ErrUnavailable
// fails the attempt, so that the element is encoded again after a restart. Any other error means
// that the element can never be written: it ends the job, unless the sink has SkipUnwritable or
// DeadLetterTopic, or the key bad-records.ID.dir is set.
type Encoder[T any] func(v T, r *Record) error

// ErrSkip is returned by an Encoder to drop an element. Dropped elements are counted as
// "recordsSkipped".
var ErrSkip = errors.New("skip this element")

// encoder converts the elements of one subtask into records. It has either value or record, which
// receive the address of an element and return a panic as an error.
type encoder struct {
	elements *erased.Type
	// value sets the key of r and appends the value to buf.
	value func(v erased.Ref, r *kgo.Record, buf []byte) (grown []byte, isTombstone bool, err error)
	// record calls the user's Encoder.
	record func(v erased.Ref, r *Record) error
	ends   []int
}

// newEncoder returns the encoder of a sink, with its codec bound to the context of a subtask.
//
//go:noinline
func newEncoder[T any](ctx context.Context, s *TopicSink[T]) *encoder {
	e, fn := &encoder{elements: erased.Of[T]()}, s.fn
	if s.newFn != nil {
		fn = s.newFn(ctx)
	}
	if fn != nil {
		e.record = func(v erased.Ref, r *Record) (err error) {
			defer badrecord.Recover(&err)
			return fn(*erased.As[T](v), r)
		}
		return e
	}
	key := s.key
	tombstone := s.tombstone
	values := bindCodec(ctx, s.values)
	e.value = func(v erased.Ref, r *kgo.Record, buf []byte) (grown []byte, isTombstone bool, err error) {
		defer badrecord.Recover(&err)
		if key != nil {
			r.Key = key(*erased.As[T](v))
		}
		if tombstone != nil && tombstone(*erased.As[T](v)) {
			return nil, true, nil
		}
		grown, err = values.Append(buf, *erased.As[T](v))
		return grown, false, err
	}
	return e
}

// batch fills an empty chunk with one record for each element. The record of an element that cannot
// be encoded is listed in the chunk's failures. With a dead-letter topic, its value is the printed element.
func (e *encoder) batch(into *chunk, c *sinkConfig, vals []opaque, times []int64) error {
	if e.record != nil {
		return e.encodeRecords(into, c, vals, times)
	}
	return e.encodeValues(into, c, vals, times)
}

// at returns the address of an element.
func (e *encoder) at(vals []opaque, i int) erased.Ref {
	return e.elements.At(erased.SliceOf(vals), i)
}

// encodeFailure is an element that was not encoded.
type encodeFailure struct {
	index int
	err   error
}

// noteFailure marks the last record of a chunk as not encoded. It returns an error instead
// if the element is not the cause, so that no policy may skip the element.
func (c *chunk) noteFailure(err error) error {
	index := len(c.records) - 1
	if !errors.Is(err, ErrSkip) {
		if errors.Is(err, codec.ErrUnavailable) || errors.Is(err, connector.ErrFatal) {
			return fmt.Errorf("kafka sink: encode a record for topic %s: %w", c.records[index].Topic, err)
		}
		err = fmt.Errorf("it cannot be encoded: %w", err)
	}
	c.failures = append(c.failures, encodeFailure{index, err})
	return nil
}

// noValue is the end of a record's value in encoder.ends if the value is nil.
const noValue = -1

func (e *encoder) encodeValues(into *chunk, c *sinkConfig, vals []opaque, times []int64) error {
	buf, ends := into.values, e.ends[:0]
	if buf == nil {
		buf = []byte{} // A slice of a nil buffer would turn an empty value into a tombstone.
	}
	raw := isByteSlice(e.elements.Reflect)
	for i := range vals {
		v, r := e.at(vals, i), into.add()
		r.Topic = c.topic
		r.Partition = -1
		r.Timestamp = timeOf(times[i])
		grown, isTombstone, err := e.value(v, r, buf)
		switch {
		case isTombstone:
			ends = append(ends, noValue)
			continue
		case err != nil:
			if err := into.noteFailure(err); err != nil {
				return err
			}
			if c.deadLetterTopic != "" {
				buf = appendElement(buf, e.elements.Value(v))
			}
		case len(grown) > len(buf):
			buf = grown
		case raw && v.Reflect(e.elements.Reflect).Elem().IsNil():
			ends = append(ends, noValue)
			continue
		}
		ends = append(ends, len(buf))
	}
	into.values, e.ends = buf, ends
	from := 0
	for i, end := range ends {
		if end != noValue {
			into.records[i].Value, from = buf[from:end:end], end
		}
	}
	return nil
}

func isByteSlice(t reflect.Type) bool {
	return t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8
}

var errNoTopic = errors.New("the record has no topic; pass a topic to the sink or set it in the encoder")

func (e *encoder) encodeRecords(into *chunk, c *sinkConfig, vals []opaque, times []int64) error {
	var r Record
	for i := range vals {
		r = Record{Topic: c.topic, Partition: -1, Timestamp: timeOf(times[i])}
		v := e.at(vals, i)
		err := e.record(v, &r)
		k := into.add()
		k.Topic = r.Topic
		k.Partition = r.Partition
		k.Key = r.Key
		k.Value = r.Value
		k.Timestamp = r.Timestamp
		for _, h := range r.Headers {
			// A header that was copied from an input record would override this record's own event time.
			if h.Key != HeaderEventTime {
				k.Headers = append(k.Headers, kgo.RecordHeader{Key: h.Key, Value: h.Value})
			}
		}
		switch {
		case err == nil && r.Topic != "":
			continue
		case err == nil:
			err = errNoTopic
		case c.deadLetterTopic != "" && !errors.Is(err, ErrSkip):
			k.Value = appendElement(nil, e.elements.Value(v))
		}
		if err := into.noteFailure(err); err != nil {
			return err
		}
	}
	return nil
}

// timeOf converts an event time to a Kafka timestamp. For a missing or negative event time it
// returns the zero time, which the client replaces with the time of writing.
func timeOf(millis int64) time.Time {
	if millis < 0 || millis == connector.NoTimestamp {
		return time.Time{}
	}
	return time.UnixMilli(millis)
}

// partitioner uses a record's Partition field. If the field is negative, it uses the client's
// default: the key hash of Kafka's Java client, or sticky partitioning for records without a key.
type partitioner struct{ usual kgo.Partitioner }

func newPartitioner() kgo.Partitioner {
	return partitioner{kgo.UniformBytesPartitioner(64<<10, true, true, nil)}
}

func (p partitioner) ForTopic(topic string) kgo.TopicPartitioner {
	return topicPartitioner{p.usual.ForTopic(topic).(kgo.TopicBackupPartitioner)}
}

type topicPartitioner struct{ kgo.TopicBackupPartitioner }

func (p topicPartitioner) RequiresConsistency(r *kgo.Record) bool {
	return r.Partition >= 0 || p.TopicBackupPartitioner.RequiresConsistency(r)
}

func (p topicPartitioner) PartitionByBackup(r *kgo.Record, n int, backup kgo.TopicBackupIter) int {
	if r.Partition >= 0 {
		return int(r.Partition)
	}
	return p.TopicBackupPartitioner.PartitionByBackup(r, n, backup)
}

// appendElement appends the dead letter of an element that cannot be encoded. A string needs no
// quotes, because the value of a record may hold any bytes.
func appendElement(dst []byte, element any) []byte {
	if v := reflect.ValueOf(element); v.Kind() == reflect.String {
		return append(dst, v.String()...)
	}
	return append(dst, dump.Value(element)...)
}

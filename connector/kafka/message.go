package kafka

import (
	"bytes"
	"context"
	"fmt"
	"reflect"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/contract/ability"
)

// Message is a record with a decoded key and value, and with its headers. [MessageSource] reads messages, and
// [MessageSink] writes them. State stores a Message if it can store K and V. The record's event time travels beside the
// message, as for any element of a stream.
type Message[K, V any] struct {
	_     struct{}
	Key   K
	Value V
	// Headers are in the record's order. A name can occur several times, and a nil value differs from an empty one.
	// Other operators may hold the same slice, so clone it before you change or add a header.
	Headers []Header
	// NoKey is true if the record has no key, which differs from an empty key. The sink heeds it only while Key is
	// the zero value, so setting Key is enough to give such a message a key.
	NoKey bool
	// Tombstone is true if the record has no value. The source then leaves Value zero, and the sink ignores Value.
	Tombstone bool
}

// MessageSource is like [Source], but keeps the key and the headers of each record. Pass codec.Bytes for a key or value
// that the job only passes on. A record without a key or value becomes a message with NoKey or Tombstone, without a
// call of the codec. [SkipTombstones] drops tombstones instead, and [DecodeTombstones] is refused.
//
// The codecs of package registry take a schema's id from the headers __key_schema_id and __value_schema_id. Such a
// header describes only the encoded bytes, so the message has it only if that part is read with codec.Bytes.
//
//go:noinline
func MessageSource[K, V any](
	topic string, keys codec.Codec[K], values codec.Codec[V], opts ...SourceOption,
) *TopicSource[Message[K, V]] {
	s := &TopicSource[Message[K, V]]{config: newSourceConfig(topic, opts)}
	s.config.checkForMessages(keys != nil && values != nil)
	s.decode = func(counter connector.Counter) decoding {
		keys, values := bindCodec(counter.Context(), keys), bindCodec(counter.Context(), values)
		key := newMessagePart(keys, keySchemaHeader)
		value := newMessagePart(values, valueSchemaHeader)
		headers := newHeaderCopier(keys, values)
		return decoding{copies: true, one: func(r *kgo.Record, into elementBatch, end int64) (err error) {
			m := Message[K, V]{NoKey: r.Key == nil, Tombstone: r.Value == nil}
			if m.Tombstone && s.config.tombstones == skipTombstones {
				return skipTombstones.reject(r, counter)
			}
			if m.Key, err = decodePart(keys, key, r.Headers, r.Key); err != nil {
				return fmt.Errorf("key: %w", err)
			}
			if m.Value, err = decodePart(values, value, r.Headers, r.Value); err != nil {
				return err
			}
			m.Headers = headers.fromRecord(r.Headers)
			batchOf[Message[K, V]](into).Append(m, millis(r), end)
			return nil
		}}
	}
	return s
}

func (c *sourceConfig) checkForMessages(hasCodecs bool) {
	switch {
	case !hasCodecs:
		c.err = invalid("kafka source: a codec is nil; pass a codec for the keys, such as codec.Bytes(), " +
			"and one for the values")
	case c.tombstones == decodeTombstones:
		c.err = invalid("kafka source: kafka.MessageSource marks a tombstone in the field Tombstone; " +
			"remove kafka.DecodeTombstones")
	}
}

// messagePart holds what one subtask needs, besides the codec, to decode the keys or the values of messages.
type messagePart struct {
	// header may hold the schema id. It is empty unless the codec uses a registry.
	header string
	buffer []byte
}

func newMessagePart(c formatted, header string) *messagePart {
	p := new(messagePart)
	if usesRegistry(c) {
		p.header = header
	}
	return p
}

// decodePart returns the zero value if data is nil.
func decodePart[T any](c codec.Codec[T], p *messagePart, headers []kgo.RecordHeader, data []byte) (v T, err error) {
	if data == nil {
		return v, nil
	}
	if p.header != "" {
		data = withSchemaID(&p.buffer, headers, p.header, data)
	}
	return c.Decode(data)
}

// MessageSink is like [KeyedSink], but writes the key and the headers of each message. It writes no key for a message
// with NoKey, and no value for one with Tombstone. A nil byte slice that is encoded as zero bytes, as by codec.Bytes,
// has the same effect.
//
// The sink omits the headers __key_schema_id and __value_schema_id, which would misdescribe a newly encoded key or
// value. It writes such a header only for a part that passes unchanged through codec.Bytes. It also omits a
// message's [HeaderEventTime], because the record has the event time of the element.
//
//go:noinline
func MessageSink[K, V any](
	topic string, keys codec.Codec[K], values codec.Codec[V], opts ...SinkOption,
) *TopicSink[Message[K, V]] {
	s := &TopicSink[Message[K, V]]{config: newSinkConfig(topic, opts)}
	s.abilities = ability.WithKeyOrder(s.config.declare(s), true)
	if topic == "" || keys == nil || values == nil {
		s.config.Err = invalid("kafka sink: kafka.MessageSink needs a topic, a codec for the keys " +
			"and one for the values")
	}
	s.newFn = func(ctx context.Context) Encoder[Message[K, V]] {
		keys, values := bindCodec(ctx, keys), bindCodec(ctx, values)
		headers := newHeaderCopier(keys, values)
		var buffer []byte
		return func(m Message[K, V], r *Record) (err error) {
			r.Headers = headers.fromMessage(m.Headers)
			if !m.NoKey || !reflectValue(m.Key).IsZero() {
				if r.Key, err = encodePart(keys, &buffer, m.Key); err != nil {
					return fmt.Errorf("key: %w", err)
				}
			}
			if !m.Tombstone {
				r.Value, err = encodePart(values, &buffer, m.Value)
			}
			return err
		}
	}
	return s
}

// encodePart returns the encoding of v in memory of its own. The result is nil only for a nil byte slice.
func encodePart[T any](c codec.Codec[T], buffer *[]byte, v T) ([]byte, error) {
	data, err := c.Append((*buffer)[:0], v)
	if err != nil {
		return nil, err
	}
	if len(data) > 0 {
		*buffer = data
		return bytes.Clone(data), nil
	}
	if isByteSlice(reflect.TypeFor[T]()) && reflectValue(v).IsNil() {
		return nil, nil
	}
	return []byte{}, nil
}

// reflectValue is valid also for a nil interface. Its copy of v escapes to the heap, so that the caller's does not.
func reflectValue[T any](v T) reflect.Value { return reflect.ValueOf(&v).Elem() }

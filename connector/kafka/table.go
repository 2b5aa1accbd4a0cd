package kafka

import (
	"context"
	"reflect"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/connectjson"
	"github.com/weirstream/weir/internal/contract/ability"
)

// TableSource returns a source for table.From that reads a compacted topic. A record sets the row of
// its key, and a tombstone or the null of JSON deletes it. A record without a key, a JSON or Avro key with a
// column that K lacks, and a row with Debezium's placeholder for an unavailable value are undecodable.
// The options are those of [Source], except for the two about tombstones, and [UnavailableValue].
//
// If a key has records in several partitions, as after the topic has grown, the later timestamp wins. The source reads
// the topic again if compaction may have removed unread tombstones, and if V has gained a field. See "Kafka topics" in
// docs/reference/tables.md.
//
// The source also reads the rows of Debezium's ExtractNewRecordState. A row whose __deleted is true is a
// deletion, unless V has a field for that member. JSON with a schema is read as by [DebeziumSource], if
// its type is a struct without a field for the member payload.
func TableSource[K comparable, V any](topic string, keys codec.Codec[K], values codec.Codec[V], opts ...SourceOption) *TopicSource[connector.Upsert[K, V]] {
	return newTableSource(topic, keys != nil && values != nil, values, opts, func(ctx context.Context, unavailable placeholders) upsertDecoder[K, V] {
		key, value := newKeyDecoder(ctx, keys, false), newValueDecoder(ctx, values, false, unavailable)
		return func(r *kgo.Record) (u connector.Upsert[K, V], err error) {
			record := value.unwrap(r.Value)
			if u.Key, err = key.decodeKey(r); err != nil || value.isNull(record.Payload) {
				return u, err
			}
			row, suspect, err := value.decode(r, record)
			switch {
			// The other columns of a deletion need not fit. Decoding comes first, because it fetches the schema.
			case value.marksDeletion(value.withID(r, record.Payload)):
				return u, nil
			case err == nil && suspect:
				err = unavailable.checkRow(&row) // Debezium's ExtractNewRecordState passes it on.
			}
			u.Value = &row
			return u, err
		}
	})
}

// upsertDecoder decodes the records of one subtask.
type upsertDecoder[K comparable, V any] func(*kgo.Record) (connector.Upsert[K, V], error)

func newTableSource[K comparable, V any](topic string, hasCodecs bool, values formatted, opts []SourceOption,
	newDecoder func(context.Context, placeholders) upsertDecoder[K, V]) *TopicSource[connector.Upsert[K, V]] {
	s := &TopicSource[connector.Upsert[K, V]]{config: newSourceConfig(topic, opts)}
	s.config.asTable(hasCodecs)
	s.config.decimalFields = decimalFields(values, reflect.TypeFor[V]())
	s.decode = func(c connector.Counter) decoding {
		decode := newDecoder(c.Context(), newPlaceholders(s.config.placeholders))
		return decoding{copies: true, one: func(r *kgo.Record, into elementBatch, end int64) error {
			u, err := decode(r)
			if err == nil {
				batchOf[connector.Upsert[K, V]](into).Append(u, millis(r), end)
			}
			return err
		}}
	}
	return s
}

func (c *sourceConfig) asTable(hasCodecs bool) {
	c.table = true
	switch {
	case !hasCodecs:
		c.err = invalid("kafka source: a codec is nil; pass a codec for the keys and one for the values")
	case c.tombstones != failTombstones:
		c.err = invalid("kafka source: a tombstone deletes a row of a table; remove kafka.SkipTombstones and kafka.DecodeTombstones")
	}
}

// partDecoder decodes the keys or the values of records.
type partDecoder[T any] struct {
	codec codec.Codec[T]
	// header may hold the schema id. It is empty unless the codec uses a registry.
	header string
	buffer []byte
	connectPart
	// unavailable is empty for keys.
	unavailable placeholders
}

// newPartDecoder returns a decoder for the part whose schema id is in the header.
func newPartDecoder[T any](ctx context.Context, c codec.Codec[T], header string, fromDebezium bool) *partDecoder[T] {
	d := &partDecoder[T]{codec: bindCodec(ctx, c)}
	if usesRegistry(c) {
		d.header = header
	}
	isJSON := c.Format().ID == codec.JSON[struct{}]().Format().ID
	d.connectPart = newConnectPart(ctx, d.codec, reflect.TypeFor[T](), isJSON, header == keySchemaHeader, fromDebezium)
	return d
}

func newValueDecoder[T any](ctx context.Context, c codec.Codec[T], fromDebezium bool, unavailable placeholders) *partDecoder[T] {
	d := newPartDecoder(ctx, c, valueSchemaHeader, fromDebezium)
	d.unavailable = unavailable
	return d
}

func bindCodec[T any](ctx context.Context, c codec.Codec[T]) codec.Codec[T] {
	if b, ok := c.(codec.ContextBinder[T]); ok {
		return b.WithContext(ctx)
	}
	return c
}

func (d *partDecoder[T]) isJSON() bool { return d.json != nil }

// isNull reports whether data is absent or the null of JSON, which would decode as the zero value.
func (d *partDecoder[T]) isNull(data []byte) bool {
	if data == nil {
		return true
	}
	return d.isJSON() && string(data) == "null"
}

// withID adds the schema id of a header to data.
func (d *partDecoder[T]) withID(r *kgo.Record, data []byte) []byte {
	if d.header == "" {
		return data
	}
	return withSchemaID(&d.buffer, r.Headers, d.header, data)
}

// decode decodes a part of r. If suspect is true, the caller must check the result for a placeholder.
func (d *partDecoder[T]) decode(r *kgo.Record, part connectjson.Record) (v T, suspect bool, _ error) {
	var check func([]byte) error
	if suspect = d.unavailable.mayOccurIn(part.Payload); suspect {
		check = d.unavailable.checkJSON // A conversion would hide the placeholder.
	}
	data, err := d.convert(part, check)
	if err != nil {
		return v, false, err
	}
	if v, err = d.codec.Decode(d.withID(r, data)); err != nil {
		return v, false, d.explain(part, err)
	}
	d.sample(part)
	return v, suspect, nil
}

// TableSink returns a sink for table.To that writes each row under its key, and a tombstone for a
// deletion. The topic should be compacted. The options are those of [Sink], but the default delivery is
// ExactlyOnce("weir-table-" + topic), which needs checkpoints.
func TableSink[K comparable, V any](topic string, keys codec.Codec[K], values codec.Codec[V], opts ...SinkOption) *TopicSink[connector.Upsert[K, V]] {
	s := &TopicSink[connector.Upsert[K, V]]{config: newSinkConfig(topic, opts)}
	if s.config.deliveryOption == "" {
		s.config.delivery, s.config.prefix = connector.ExactlyOnce, "weir-table-"+topic
	}
	s.abilities = ability.WithWrites(ability.WithKeyOrder(s.config.declare(s), true), ability.Upserts)
	if topic == "" || keys == nil || values == nil {
		s.config.Err = invalid("kafka sink: kafka.TableSink needs a topic, a codec for the keys and one for the values")
	}
	s.newFn = func(ctx context.Context) Encoder[connector.Upsert[K, V]] {
		keys, values := bindCodec(ctx, keys), bindCodec(ctx, values)
		return func(u connector.Upsert[K, V], r *Record) (err error) {
			// An empty encoding must not become nil, which is no key or a tombstone.
			if r.Key, err = keys.Append([]byte{}, u.Key); err == nil && u.Value != nil {
				r.Value, err = values.Append([]byte{}, *u.Value)
			}
			return err
		}
	}
	return s
}

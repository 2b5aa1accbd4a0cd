package kafka

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/gotype/jsonfields"
)

// Debezium is the part of a Debezium change event that [DebeziumSource] reads. It omits the member
// before, which may lack columns.
type Debezium[V any] struct {
	// Op is "r" for a row of the snapshot, "c" for an insertion, "u" for an update and "d" for a deletion.
	Op string `json:"op" avro:"op"`
	// After is the row after the change.
	After *V `json:"after" avro:"after"`
}

// DebeziumSource returns a source for table.From that reads the change events of one database table:
//
//	kafka.DebeziumSource("orders", codec.JSON[Key](), codec.JSON[kafka.Debezium[Order]]())
//
// K is a struct with the columns of the primary key. For Avro, pass codecs of registry.Avro. The options
// are those of [TableSource].
//
// With codec.JSON, keys and values may have the schema of schemas.enable=true. The source then converts a
// decimal for a string or a number, a date or a timestamp for a time.Time, a time of day or an interval for
// a time.Duration, and a JSON column for a struct, a map or a slice. A field that accepts
// the raw form, such as a []byte for a decimal or an int64 for a time, receives that form.
// The source finds out what an unmarshaler accepts by calling it with sample values.
//
// The key kafka.debezium.decimal-form selects whether a string in a row gets the digits of a decimal or its Base64.
// Without the key, a job keeps the form of its restored state, and a new job gets digits.
//
// These records are undecodable: a record without a key, a JSON or Avro key with a column that K lacks, a key
// whose field would differ from the same field of a row, such as a string for a decimal, a value
// that is not a change event, a truncation, and a row in which a field of V holds Debezium's placeholder
// for an unavailable value; see [UnavailableValue].
func DebeziumSource[K comparable, V any](topic string, keys codec.Codec[K], values codec.Codec[Debezium[V]], opts ...SourceOption) *TopicSource[connector.Upsert[K, V]] {
	return newTableSource(topic, keys != nil && values != nil, values, opts, func(ctx context.Context, unavailable placeholders) upsertDecoder[K, V] {
		return newDebeziumDecoder(ctx, keys, values, unavailable).decode
	})
}

type debeziumDecoder[K comparable, V any] struct {
	key   *keyDecoder[K]
	value *partDecoder[Debezium[V]]
}

func newDebeziumDecoder[K comparable, V any](ctx context.Context, keys codec.Codec[K], values codec.Codec[Debezium[V]], unavailable placeholders) *debeziumDecoder[K, V] {
	return &debeziumDecoder[K, V]{newKeyDecoder(ctx, keys, true), newValueDecoder(ctx, values, true, unavailable)}
}

func (d *debeziumDecoder[K, V]) decode(r *kgo.Record) (u connector.Upsert[K, V], err error) {
	// The value comes first, because a truncation has no key.
	if u.Value, err = d.decodeRow(r); err != nil {
		return u, err
	}
	u.Key, err = d.key.decodeKey(r)
	return u, err
}

// setsRow reports whether an op of Debezium is a creation, a read of its snapshot, or an update.
func setsRow(op string) bool { return op == "c" || op == "r" || op == "u" }

// decodeRow returns nil for a deletion.
func (d *debeziumDecoder[K, V]) decodeRow(r *kgo.Record) (*V, error) {
	record := d.value.unwrap(r.Value)
	if d.value.isNull(record.Payload) {
		return nil, nil
	}
	event, suspect, err := d.value.decode(r, record)
	switch {
	case fillsNoField(err):
		return nil, envelopeError("")
	case err != nil:
		return nil, fmt.Errorf("read the Debezium envelope: %w", err)
	case event.Op == "d":
		return nil, nil
	case event.After == nil || !setsRow(event.Op):
		return nil, envelopeError(event.Op)
	case suspect:
		return event.After, d.value.unavailable.checkRow(event.After)
	}
	return event.After, nil
}

// fillsNoField reports whether codec.JSON has refused a document because none of its members matches a field.
func fillsNoField(err error) bool {
	mistake, ok := errors.AsType[*jsonfields.MistakeError](err)
	return ok && mistake.Unmatched
}

func envelopeError(op string) error {
	switch op {
	case "":
		return errors.New(`the value is not a Debezium envelope, because it has no "op"; read a topic of plain rows with kafka.TableSource`)
	case "c", "r", "u":
		return fmt.Errorf(`the Debezium envelope has the "op" %q, but no row in "after"; check the connector's transformations`, op)
	case "t":
		return errors.New("the database table was truncated, and the event does not list the deleted rows; write a new snapshot to an empty topic and start with --fresh")
	}
	return fmt.Errorf(`the Debezium envelope has the "op" %s; only c, r, u and d change a row`, printable.Excerpt(op))
}

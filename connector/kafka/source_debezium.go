package kafka

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/printable"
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
// K is a struct with the columns of the primary key. With codec.JSON, keys and values may have the
// wrapper of schemas.enable=true. For Avro, pass codecs of registry.Avro. The options are those of
// [TableSource].
//
// These records are undecodable: a record without a key, a JSON key with a column that K lacks, a value
// that is not a change event, a truncation, and a row in which a field of V holds Debezium's default
// placeholder for an unavailable value.
func DebeziumSource[K comparable, V any](topic string, keys codec.Codec[K], values codec.Codec[Debezium[V]], opts ...SourceOption) *TopicSource[connector.Upsert[K, V]] {
	return newTableSource(topic, keys != nil && values != nil, opts, func(ctx context.Context) upsertDecoder[K, V] {
		return newDebeziumDecoder(ctx, keys, values).decode
	})
}

type debeziumDecoder[K comparable, V any] struct {
	key      *keyDecoder[K]
	value    *partDecoder[Debezium[V]]
	wrappers codec.Codec[schemaWrapper]
}

func newDebeziumDecoder[K comparable, V any](ctx context.Context, keys codec.Codec[K], values codec.Codec[Debezium[V]]) *debeziumDecoder[K, V] {
	return &debeziumDecoder[K, V]{
		key: newKeyDecoder(ctx, keys, true), value: newPartDecoder(ctx, values, valueSchemaHeader),
		wrappers: codec.JSON[schemaWrapper](),
	}
}

func (d *debeziumDecoder[K, V]) decode(r *kgo.Record) (u connector.Upsert[K, V], err error) {
	// The value comes first, because a truncation has no key.
	if u.Value, err = d.decodeRow(r); err != nil {
		return u, err
	}
	data := r.Key
	if d.key.isJSON() {
		data = unwrap(d.wrappers, data)
	}
	u.Key, err = d.key.decodeKey(r, data)
	return u, err
}

// decodeRow returns nil for a deletion.
func (d *debeziumDecoder[K, V]) decodeRow(r *kgo.Record) (*V, error) {
	data := r.Value
	if d.value.isJSON() {
		data = unwrap(d.wrappers, data)
	}
	if d.value.isNull(data) {
		return nil, nil
	}
	event, err := d.value.decode(r, data)
	switch {
	case err != nil:
		return nil, fmt.Errorf("read the Debezium envelope: %w", err)
	case event.Op == "d":
		return nil, nil
	case event.After == nil || event.Op != "c" && event.Op != "r" && event.Op != "u":
		return nil, envelopeError(event.Op)
	case holdsPlaceholder(data, event.After):
		return nil, errPlaceholder
	}
	return event.After, nil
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

// schemaWrapper is what Kafka Connect's JSON converter writes with schemas.enable=true.
type schemaWrapper struct {
	Schema  *struct{}       `json:"schema"`
	Payload json.RawMessage `json:"payload"`
}

// unwrap returns the payload of a schemaWrapper, and any other data unchanged.
func unwrap(wrappers codec.Codec[schemaWrapper], data []byte) []byte {
	first := bytes.TrimLeft(data, "{ \t\r\n")
	if !bytes.HasPrefix(first, []byte(`"schema"`)) && !bytes.HasPrefix(first, []byte(`"payload"`)) {
		return data
	}
	w, err := wrappers.Decode(data)
	// A column of a key may be named payload.
	if err != nil || len(w.Payload) == 0 || w.Schema == nil && w.Payload[0] != '{' && w.Payload[0] != 'n' {
		return data
	}
	return w.Payload
}

// Debezium writes the placeholder for a large value that an update has not changed. The form depends on
// the column: bytes are in Base64 or hex, an array of UUIDs has the placeholder's hash, and an array of numbers
// has one element for each byte.
const (
	placeholder       = "__debezium_unavailable_value"
	placeholderBase64 = "X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ=="
	placeholderHex    = "5f5f646562657a69756d5f756e617661696c61626c655f76616c7565"
	placeholderUUID   = "b68a35a7-17ad-35b3-af2a-ae46edb4545a"
	// These two are the first ten numbers, in JSON and in Avro.
	placeholderNumbers = "[95,95,100,101,98,101,122,105,117,109,"
	placeholderVarints = "\xbe\x01\xbe\x01\xc8\x01\xca\x01\xc4\x01\xca\x01\xf4\x01\xd2\x01\xea\x01\xda\x01"
	// These three are the first four floating-point numbers, in JSON and, without the leading zeros, in Avro.
	placeholderDecimals = "[95.0,95.0,100.0,101.0,"
	placeholderFloats   = "\xbe\x42\x00\x00\xbe\x42\x00\x00\xc8\x42\x00\x00\xca\x42"
	placeholderDoubles  = "\xc0\x57\x40\x00\x00\x00\x00\x00\xc0\x57\x40\x00\x00\x00\x00\x00\x00\x59\x40\x00\x00\x00\x00\x00\x40\x59\x40"
)

var errPlaceholder = errors.New("the row holds the placeholder " + placeholder + " in place of a large value that the update has not changed; " +
	"run ALTER TABLE … REPLICA IDENTITY FULL in PostgreSQL, or remove the column's field from the row type")

func containsAny(data []byte, texts ...string) bool {
	return slices.ContainsFunc(texts, func(s string) bool { return bytes.Contains(data, []byte(s)) })
}

// holdsPlaceholder reports whether the placeholder is the value of a field of row, which stems from data.
func holdsPlaceholder(data []byte, row any) bool {
	if !containsAny(data, placeholder, placeholderBase64, placeholderHex, placeholderUUID,
		placeholderNumbers, placeholderVarints, placeholderDecimals, placeholderFloats, placeholderDoubles) {
		return false
	}
	const hstore = `"{\"` + placeholder + `\":`
	fields, err := json.Marshal(row)
	return err != nil || containsAny(fields, `"`+placeholder+`"`, `"`+placeholderBase64+`"`, `"`+placeholderHex+`"`,
		`["`+placeholderUUID+`"]`, placeholderNumbers, hstore)
}

package kafka

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/badrecord"
	"github.com/weirstream/weir/connector/kafka/internal/fetch"
	"github.com/weirstream/weir/connector/splitreader"
	"github.com/weirstream/weir/internal/base/printable"
)

// Decoder converts a record into any number of elements. It calls emit for each element, with a
// timestamp in Unix milliseconds or connector.NoTimestamp; Record.Millis returns the timestamp of
// the record. Each subtask calls the decoder from one goroutine.
//
// If the decoder returns an error, the record is undecodable and the elements already emitted for
// it are dropped. An error that wraps codec.ErrUnavailable fails the attempt instead.
type Decoder[T any] func(r *Record, emit func(v T, millis int64)) error

// Millis returns the record's timestamp in Unix milliseconds, or connector.NoTimestamp if the
// record has no timestamp.
func (r *Record) Millis() int64 {
	if r.Timestamp.IsZero() {
		return connector.NoTimestamp
	}
	return r.Timestamp.UnixMilli()
}

// The headers in which Confluent's serializers can put the id of a schema.
const (
	keySchemaHeader   = "__key_schema_id"
	valueSchemaHeader = "__value_schema_id"
)

// ValueWithSchemaID returns the value as the codecs of package registry decode it. If the record has
// the header __value_schema_id and its value is not nil, the result is a copy of the value that
// begins with the header's schema id. Otherwise, or if the value already begins with that id, the
// result is Value. Call it in a [Decoder]; [Source] and [WithUndecodable] read the header themselves.
func (r *Record) ValueWithSchemaID() []byte {
	return withSchemaID(new([]byte), r.Headers, valueSchemaHeader, r.Value)
}

// KeyWithSchemaID is like [Record.ValueWithSchemaID], for the key and the header __key_schema_id.
func (r *Record) KeyWithSchemaID() []byte {
	return withSchemaID(new([]byte), r.Headers, keySchemaHeader, r.Key)
}

// withSchemaID returns data, or joins the last header of a name and data in the buffer. Data that begins
// with the header's schema id is complete: a program has copied the header from another record.
func withSchemaID[H Header | kgo.RecordHeader](buffer *[]byte, headers []H, name string, data []byte) []byte {
	for _, header := range slices.Backward(headers) {
		h := Header(header)
		if h.Key != name || len(h.Value) == 0 || data == nil {
			continue
		}
		size := schemaIDSize(h.Value[0])
		if len(h.Value) < size {
			data = nil // The data must not complete a truncated id, which the codec has to refuse.
		} else if bytes.HasPrefix(data, h.Value[:size]) {
			return data
		}
		*buffer = append(append((*buffer)[:0], h.Value...), data...)
		return *buffer
	}
	return data
}

// schemaIDSize returns the size of a schema id, including its magic byte.
func schemaIDSize(magic byte) int {
	const numberSize, guidSize = 5, 17
	if magic == 0 {
		return numberSize
	}
	return guidSize
}

// formatted is a codec of any type.
type formatted interface{ Format() codec.Format }

// usesRegistry reports whether a codec has a format of package registry.
func usesRegistry(c formatted) bool {
	return c != nil && slices.Contains([]string{"registry-avro", "registry-json", "registry-protobuf"}, c.Format().ID)
}

// Decoded is the result of decoding a record: a value, or the record and its error.
type Decoded[T any] struct {
	Value T
	// Err is the decoding error, or empty on success. If Err is set, Value is the zero value and
	// Record holds the raw record and its position.
	Err    string
	Record Record
}

// WithUndecodable returns a decoder for SourceFunc that emits undecodable records as Decoded
// elements with Err set. A process function can send them to a side output, with the same
// exactly-once guarantee as other elements.
func WithUndecodable[T any](values codec.Codec[T]) Decoder[Decoded[T]] {
	readsHeader := usesRegistry(values)
	return func(r *Record, emit func(Decoded[T], int64)) error {
		value := r.Value
		if readsHeader {
			value = r.ValueWithSchemaID()
		}
		v, err := values.Decode(value)
		if errors.Is(err, codec.ErrUnavailable) || errors.Is(err, badrecord.ErrSkippedType) {
			return err
		}
		if err != nil {
			emit(Decoded[T]{Err: err.Error(), Record: *r}, r.Millis())
			return nil //nolint:nilerr // the record carries the error
		}
		emit(Decoded[T]{Value: v}, r.Millis())
		return nil
	}
}

// UndecodableError reports a record that a source cannot decode.
type UndecodableError struct {
	Topic     string
	Partition int32
	Offset    int64
	Err       error
}

func (e *UndecodableError) Error() string {
	return fmt.Sprintf("cannot decode record %s[%d] at offset %d: %v; to skip such records, use kafka.SkipUndecodable or kafka.OnUndecodable", e.Topic, e.Partition, e.Offset, printable.Cause(e.Err))
}

// Unwrap returns the decoder's error.
func (e *UndecodableError) Unwrap() error { return e.Err }

// errTombstone is the decoding error of a nil value under the default policy.
var errTombstone = errors.New("the value is nil (a tombstone); kafka.SkipTombstones drops such records, kafka.DecodeTombstones passes nil to the codec")

var errTombstoneSkipped = errors.New("the value is nil (a tombstone), and the source has kafka.SkipTombstones")

// recordName identifies a record in messages.
func recordName(r *kgo.Record) string {
	return fmt.Sprintf("%s[%d] at offset %d", r.Topic, r.Partition, r.Offset)
}

// decoding holds the decode functions of a source. Only they know the type of the elements.
type decoding struct {
	// one appends the elements of a record to a batch. end is the offset after the record.
	one func(r *kgo.Record, into elementBatch, end int64) error
	// many is splitreader.DecodeTogether. It is nil if the codec cannot decode several values in one call.
	// Nil values are passed to many only if tombstones is true, and otherwise to the field one.
	many       func(into elementBatch, values [][]byte, w *splitreader.PanicWarning) (bool, error)
	tombstones bool
	// copies is true if elements do not alias records, so that fetch buffers may be reused.
	copies bool
}

// decodeValues decodes the values of records with a codec. A codec.Viewer decodes without copying.
// Its elements alias the fetch buffer, so copies is false and the client does not reuse the buffer.
//
//go:noinline
func decodeValues[T any](values codec.Codec[T], tombstones tombstonePolicy, counter connector.Counter) decoding {
	if b, ok := values.(codec.ContextBinder[T]); ok {
		values = b.WithContext(counter.Context())
	}
	d, nilTombstones := newValueDecoding(values, tombstones)
	readsHeader := usesRegistry(values)
	if v, ok := values.(codec.Viewer[T]); ok && !readsHeader {
		values, d.copies = v.View(), false
	}
	if c, ok := values.(codec.BatchDecoder[T]); ok && !readsHeader {
		d.many = func(into elementBatch, values [][]byte, w *splitreader.PanicWarning) (bool, error) {
			return splitreader.DecodeTogether(c, batchOf[T](into), values, w)
		}
	}
	var buffer []byte
	d.one = func(r *kgo.Record, into elementBatch, end int64) (err error) {
		var v T
		if value := r.Value; value != nil || d.tombstones {
			if readsHeader {
				value = withSchemaID(&buffer, r.Headers, valueSchemaHeader, value)
			}
			if v, err = values.Decode(value); err != nil {
				return err
			}
		} else if !nilTombstones {
			return tombstones.reject(r, counter)
		}
		batchOf[T](into).Append(v, millis(r), end)
		return nil
	}
	return d
}

// newValueDecoding returns a decoding without its functions. nilTombstones is true if a tombstone
// becomes the zero value without a call of the codec.
func newValueDecoding(values formatted, tombstones tombstonePolicy) (d decoding, nilTombstones bool) {
	// codec.Bytes decodes nil as an empty slice, which would turn a tombstone into a value.
	nilTombstones = tombstones == decodeTombstones && values != nil && values.Format().ID == codec.Bytes().Format().ID
	return decoding{tombstones: tombstones == decodeTombstones && !nilTombstones, copies: true}, nilTombstones
}

// reject skips a tombstone or returns its error.
func (p tombstonePolicy) reject(r *kgo.Record, counter connector.Counter) error {
	if p == failTombstones {
		return errTombstone
	}
	counter.Count("tombstonesSkipped", 1)
	connector.ReportSkipped(counter, 1, recordName(r), errTombstoneSkipped)
	return nil
}

// decodeRecords decodes records with the user's Decoder.
//
//go:noinline
func decodeRecords[T any](fn Decoder[T]) decoding {
	var (
		record Record
		batch  *splitreader.Batch[T]
		behind int64
	)
	emit := func(v T, millis int64) { batch.Append(v, millis, behind) }
	return decoding{one: func(r *kgo.Record, into elementBatch, end int64) error {
		batch, behind = batchOf[T](into), end
		record.fill(r)
		return fn(&record, emit)
	}}
}

func (r *Record) fill(k *kgo.Record) {
	*r = Record{
		Topic: k.Topic, Partition: k.Partition, Offset: k.Offset,
		Key: k.Key, Value: k.Value,
	}
	if ms := millis(k); ms != connector.NoTimestamp {
		r.Timestamp = time.UnixMilli(ms)
	}
	for _, h := range k.Headers {
		r.Headers = append(r.Headers, Header{h.Key, h.Value})
	}
}

// detach copies the key, value and headers out of the fetch buffer, which is reused.
func (r *Record) detach() {
	r.Key, r.Value = bytes.Clone(r.Key), bytes.Clone(r.Value)
	for i, h := range r.Headers {
		r.Headers[i] = Header{strings.Clone(h.Key), bytes.Clone(h.Value)}
	}
}

// millis returns a record's event time, or connector.NoTimestamp.
func millis(r *kgo.Record) int64 { return fetch.EventTime(r) }

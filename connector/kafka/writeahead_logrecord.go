package kafka

import (
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/encoding/varint"
)

// logRecordCodec encodes a record for the write-ahead log; see docs/internals/format/kafka-write-ahead.md. The
// timestamp is not included, because the log stores it as the event time of the entry.
type logRecordCodec struct{}

// SeparateMarker makes the sink refuse writeahead.Retain: each partition loses records independently.
func (logRecordCodec) SeparateMarker() {}

// DeadLetterOption makes the job warn of writeahead.DeadLetter, and names its replacement.
func (logRecordCodec) DeadLetterOption() string { return "kafka.DeadLetterTopic" }

func (logRecordCodec) Format() codec.Format { return codec.Format{ID: "weir.kafka.record", Version: 1} }

// checkRecordFormat returns a fatal error unless logRecordCodec has written a log in this format.
func checkRecordFormat(f codec.Format) error {
	if own := (logRecordCodec{}).Format(); f.ID != own.ID || f.Version != own.Version {
		return connector.Fatal(fmt.Errorf("kafka sink: the write-ahead log holds records in format %s version %d, but the sink reads %s version %d; "+
			"run the previous version of the job until it has published the log, and suspend it", f.ID, f.Version, own.ID, own.Version))
	}
	return nil
}

func (logRecordCodec) Append(dst []byte, r *kgo.Record) ([]byte, error) {
	return appendLogRecord(dst, r), nil
}

func appendLogRecord(dst []byte, r *kgo.Record) []byte {
	return appendContent(appendDestination(dst, r.Topic, r.Partition), r)
}

func appendDestination(dst []byte, topic string, partition int32) []byte {
	return binary.AppendVarint(varint.AppendString(dst, topic), int64(partition))
}

// appendContent appends the key, the value and the headers, as they end a record in Kafka's protocol.
func appendContent(dst []byte, r *kgo.Record) []byte {
	dst = appendNullable(appendNullable(dst, r.Key), r.Value)
	dst = binary.AppendVarint(dst, int64(len(r.Headers)))
	for _, h := range r.Headers {
		dst = appendNullable(varint.AppendString(dst, h.Key), h.Value)
	}
	return dst
}

func (logRecordCodec) Decode(src []byte) (*kgo.Record, error) {
	r := new(kgo.Record)
	return r, new(logRecordDecoder).decode(r, append([]byte{}, src...))
}

// timestampOf returns a record's timestamp in ms, or connector.NoTimestamp if it has none.
func timestampOf(r *kgo.Record) int64 {
	if r.Timestamp.IsZero() {
		return connector.NoTimestamp
	}
	return r.Timestamp.UnixMilli()
}

// nullLength is the length of a nil key or value, which Kafka distinguishes from an empty one.
const nullLength = -1

func appendNullable(dst, b []byte) []byte {
	if b == nil {
		return binary.AppendVarint(dst, nullLength)
	}
	return append(binary.AppendVarint(dst, int64(len(b))), b...)
}

func readNullable(in *varint.Reader) []byte {
	if n := in.Int64(); n != nullLength {
		return in.Bytes(n)
	}
	return nil
}

const (
	// maxNames bounds the topic names and header keys that a decoder remembers.
	maxNames = 1024
	// headerBlock is the number of headers that a decoder allocates at once.
	headerBlock = 256
)

// logRecordDecoder decodes the records of the log without an allocation per record.
type logRecordDecoder struct {
	topic   string
	names   map[string]string
	headers []kgo.RecordHeader // Allocated, but not used yet.
}

// decode fills a zero record, except for its timestamp. The record shares memory with src.
func (d *logRecordDecoder) decode(r *kgo.Record, src []byte) error {
	in := &varint.Reader{Rest: src}
	if topic := in.Bytes(in.Int64()); string(topic) != d.topic {
		d.topic = d.name(topic)
	}
	r.Topic = d.topic
	r.Partition = in.Int32()
	r.Key = readNullable(in)
	r.Value = readNullable(in)
	switch n := in.Int64(); {
	case n < 0 || n > int64(len(in.Rest)/2): // A header takes at least two bytes.
		in.Fail(fmt.Errorf("invalid number of headers %d: %d bytes remain", n, len(in.Rest)))
	case n > 0:
		if int64(len(d.headers)) < n {
			d.headers = make([]kgo.RecordHeader, max(n, headerBlock))
		}
		r.Headers, d.headers = d.headers[:n:n], d.headers[n:]
		for i := range r.Headers {
			r.Headers[i] = kgo.RecordHeader{Key: d.name(in.Bytes(in.Int64())), Value: readNullable(in)}
		}
	}
	if err := in.End(); err != nil {
		return fmt.Errorf("kafka record: %w", err)
	}
	return nil
}

// name returns b as a string, which it shares between records.
func (d *logRecordDecoder) name(b []byte) string {
	name, known := d.names[string(b)]
	if !known {
		if d.names == nil || len(d.names) >= maxNames {
			d.names = map[string]string{}
		}
		name = string(b)
		d.names[name] = name
	}
	return name
}

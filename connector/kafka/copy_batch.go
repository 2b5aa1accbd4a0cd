package kafka

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/encoding/varint"
)

// batchFormat is the format of a log whose entries are copiedBatches; see docs/internals/format/kafka-write-ahead.md.
func batchFormat() codec.Format { return codec.Format{ID: "weir.kafka.batch", Version: 1} }

// copiedBatch holds consecutive records of one partition, as a record batch of Kafka does.
type copiedBatch struct {
	placement
	// timestamp is that of the first record, in ms. The log stores it as the event time of the entry.
	timestamp int64
	// records is compressed with codec. Only so many of its first records count.
	records []byte
	codec   kgo.CompressionCodecType
	count   int
}

type topicPartition struct {
	topic     string
	partition int32
}

// placement is where a record was written.
type placement struct {
	topicPartition
	// requested is the record's field Partition before the client has set it.
	requested int32
}

func (b *copiedBatch) appendTo(dst []byte) []byte {
	dst = appendDestination(dst, b.topic, b.partition)
	for _, n := range [...]int64{int64(b.requested), int64(b.count), int64(b.codec)} {
		dst = binary.AppendVarint(dst, n)
	}
	return append(dst, b.records...)
}

// decodeCopiedBatch is the inverse of appendTo. The batch shares memory with entry.
func decodeCopiedBatch(entry []byte, timestamp int64) (copiedBatch, error) {
	in := &varint.Reader{Rest: entry}
	b := copiedBatch{timestamp: timestamp}
	b.topic = in.Text()
	b.partition = in.Int32()
	b.requested = in.Int32()
	b.count = int(in.Int32())
	compression := in.Int64()
	if b.count < 1 || compression < int64(kgo.CodecNone) || compression > int64(kgo.CodecZstd) {
		in.Fail(fmt.Errorf("invalid number of records %d or compression %d", b.count, compression))
	}
	b.codec, b.records = kgo.CompressionCodecType(compression), in.Rest
	return b, unreadableBatch(in.Err())
}

// scan calls fn with each record. hasPartition is true if the topic still has the batch's partition.
//
// A record with a key gets its partition as it did the first time. The client would spread the others again, and since
// the log has no order between partitions, they stay in theirs if possible.
func (b *copiedBatch) scan(decompressor kgo.Decompressor, hasPartition bool, fn recordFunc) error {
	records, err := decompressor.Decompress(b.records, b.codec)
	if err != nil {
		return unreadableBatch(err)
	}
	asRequested := appendDestination(nil, b.topic, b.requested)
	asWritten := appendDestination(nil, b.topic, b.partition)
	in := &varint.Reader{Rest: records}
	for range b.count {
		content, timestampDelta := readBatchRecord(in)
		if in.Err() != nil {
			return unreadableBatch(in.Err())
		}
		destination := asRequested
		if keyLength, _ := binary.Varint(content); keyLength == nullLength && hasPartition {
			destination = asWritten
		}
		if err := fn(slices.Concat(destination, content), b.timestamp+timestampDelta); err != nil {
			return err
		}
	}
	return nil
}

// unreadableBatch returns nil for nil.
func unreadableBatch(cause error) error {
	if cause == nil {
		return nil
	}
	return connector.Fatal(fmt.Errorf("kafka sink: decode a batch from the copy of a transaction: %w; run the version of Weir that wrote the copy", cause))
}

// appendFirstBatchRecord appends a record as Kafka's protocol specifies it for the beginning of a batch.
func appendFirstBatchRecord(dst []byte, r *kgo.Record) []byte {
	dst = binary.AppendVarint(dst, int64(firstRecordPrefix+contentSize(r)))
	dst = append(dst, make([]byte, firstRecordPrefix)...)
	return appendContent(dst, r)
}

// readBatchRecord reads a record of Kafka's protocol. content is what appendContent appends, and timestampDelta the
// difference from the batch's first record, in ms.
func readBatchRecord(in *varint.Reader) (content []byte, timestampDelta int64) {
	record := varint.Reader{Rest: in.Bytes(in.Int64())}
	record.Bytes(1) // The attributes are unused.
	timestampDelta = record.Int64()
	record.Int64() // The offset follows from the order.
	if err := record.Err(); err != nil {
		in.Fail(err)
	}
	return record.Rest, timestampDelta
}

package fetch

import (
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
)

// maxMillis is the largest timestamp that the client can represent.
const maxMillis = math.MaxInt64 / int64(time.Millisecond)

// Chunk holds consecutive records of one leader epoch. Its slices are reused, and its bytes are valid
// until [Batches.Discard].
type Chunk struct {
	// Values, Times and Ends hold each record's value, its [EventTime], and the
	// offset after it.
	Values      [][]byte
	Times, Ends []int64
	// HasNil is true if a value is nil.
	HasNil bool
	// Records is filled only if Limits.Whole is true.
	Records []*kgo.Record
	// Next is the position after the chunk. It passes offsets without records to deliver.
	Next  int64
	Epoch int32

	after   cursor
	records []kgo.Record
	headers []kgo.RecordHeader
}

// empty removes the records, each of which would keep its whole response in memory.
func (c *Chunk) empty() {
	clear(c.Values)
	clear(c.Records)
	clear(c.records)
	clear(c.headers)
	c.Values = c.Values[:0]
	c.Times = c.Times[:0]
	c.Ends = c.Ends[:0]
	c.HasNil = false
	c.Records = c.Records[:0]
	c.records = c.records[:0]
	c.headers = c.headers[:0]
}

// Limits describes a chunk.
type Limits struct {
	// A chunk ends with the record that reaches Records or Bytes, and before the offset Stop.
	Records, Bytes int
	Stop           int64
	// Whole requests Chunk.Records.
	Whole bool
}

// cursor is a position in Batches.list.
type cursor struct {
	batch int
	// Of that batch, so many records and bytes are read. The next record has at least the offset least.
	records int32
	bytes   int
	least   int64
}

// Peek fills a chunk with the next records, and does not advance. b must not be done.
func (b *Batches) Peek(c *Chunk, limits Limits) error {
	c.empty()
	c.after = b.at
	c.Next = b.from
	c.Epoch = b.list[0].epoch
	for c.after.batch < len(b.list) && len(c.Values) < limits.Records && limits.Bytes > 0 && c.Next < limits.Stop {
		in := &b.list[c.after.batch]
		if in.epoch != c.Epoch {
			break
		}
		if err := b.read(c, in, &limits); err != nil {
			return fmt.Errorf("%s[%d]: the batch at offset %d: %w", b.Topic, b.Partition, in.first, err)
		}
		if c.after.records == in.count {
			c.after, c.Next = cursor{batch: c.after.batch + 1}, min(in.end, limits.Stop)
		}
	}
	for i := range c.records {
		c.Records = append(c.Records, &c.records[i])
	}
	return nil
}

// read adds records of one batch to a chunk, and subtracts their size from limits.Bytes.
func (b *Batches) read(c *Chunk, in *batch, limits *Limits) error {
	if in.codec != kgo.CodecNone {
		if err := b.unpacker.unpack(in); err != nil {
			return err
		}
	}
	var r record
	at, src := c.after, in.records
	for at.records < in.count && len(c.Values) < limits.Records && limits.Bytes > 0 {
		end := r.parse(src, at.bytes)
		offset, millis := in.first+r.offset, in.millis
		if !in.appendTime {
			millis += r.millis
		}
		if end < 0 || r.offset < 0 || offset < at.least || offset >= in.end || millis > maxMillis || millis < -maxMillis {
			return errMalformed
		}
		if offset >= limits.Stop {
			c.Next = limits.Stop
			break
		}
		size := end - at.bytes
		at.records = at.records + 1
		at.bytes = end
		at.least = offset + 1
		if offset < b.from {
			continue
		}
		if limits.Whole {
			c.addRecord(b, src, &r, offset, millis)
		}
		if r.headers > 0 {
			millis = chooseEventTime(r.eventTimeHeader(src), millis)
		} else if millis < 0 {
			millis = connector.NoTimestamp
		}
		c.Values = append(c.Values, r.value.in(src))
		c.Times = append(c.Times, millis)
		c.Ends = append(c.Ends, offset+1)
		c.Next, c.HasNil = offset+1, c.HasNil || r.value.length < 0
		limits.Bytes -= size
	}
	c.after = at
	return nil
}

func (c *Chunk) addRecord(b *Batches, src []byte, r *record, offset, millis int64) {
	first := len(c.headers)
	for i, at := int64(0), r.headersAt; i < r.headers; i++ {
		var key, value span
		key, at = parseSpan(src, at)
		value, at = parseSpan(src, at)
		c.headers = append(c.headers, kgo.RecordHeader{Key: string(key.in(src)), Value: value.in(src)})
	}
	c.records = append(c.records, kgo.Record{
		Topic: b.Topic, Partition: b.Partition, Offset: offset, LeaderEpoch: c.Epoch, Timestamp: time.UnixMilli(millis),
		Key: r.key.in(src), Value: r.value.in(src), Headers: c.headers[first:len(c.headers):len(c.headers)],
	})
}

// Discard advances past the first n records of the chunk from the last call of Peek, and returns the
// offset of the new position. It empties the chunk.
func (b *Batches) Discard(c *Chunk, n int) int64 {
	if n < len(c.Values) {
		_ = b.Peek(c, Limits{Records: n, Bytes: math.MaxInt, Stop: c.Next}) // These records were read without an error.
	}
	for i := range c.after.batch {
		b.unpacker.release(&b.list[i])
	}
	b.list = b.list[c.after.batch:]
	b.at = c.after
	b.from = c.Next
	b.at.batch = 0
	c.empty()
	return c.Next
}

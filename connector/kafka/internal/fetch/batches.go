package fetch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"reflect"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The layout of a record batch of version 2.
const (
	lengthEnd   = 12 // The length counts the bytes after it.
	magicAt     = 16
	checksumEnd = 21 // The checksum covers the bytes after it.
	headerBytes = 61

	codecBits        = 0x07
	appendTimeBit    = 0x08
	transactionalBit = 0x10
	controlBit       = 0x20
	knownBits        = 0x7f
)

var (
	castagnoli    = crc32.MakeTable(crc32.Castagnoli)
	batchOverhead = int64(reflect.TypeFor[batch]().Size())

	errMalformed = errors.New("it is malformed")
)

// Batches holds the record batches of one partition from one response. It accepts only well-formed
// batches of version 2. The client gives the verdict on all others.
type Batches struct {
	Topic     string
	Partition int32
	// Readable is the offset up to which the isolation level allowed reading.
	Readable int64

	highWatermark int64
	unpacker      *unpacker
	// list begins with the batch at the position.
	list []batch
	at   cursor
	// from is the offset of the request, and end the offset after the last batch.
	from, end int64
	// wire is the size of all batches in the response, and largest that of the largest one.
	wire, largest int64
}

// batch is a record batch. count is 0 if it has no records to deliver.
type batch struct {
	// records is compressed unless codec is kgo.CodecNone.
	records      []byte
	first, end   int64
	millis       int64
	count, epoch int32
	codec        kgo.CompressionCodecType
	// appendTime is true if millis is the timestamp of all records, and not their base.
	appendTime bool
	// unpacked is true if records is a buffer of the decompressor, or a result of bytePool.clone if cloned is true too.
	unpacked, cloned bool
}

// parseBatches checks the batches of a response to a request for an offset. It omits a batch that
// the size of the response has cut off. The caller must set the topic.
func parseBatches(p *kmsg.FetchResponseTopicPartition, from int64, readCommitted bool, u *unpacker) (*Batches, error) {
	b := &Batches{Partition: p.Partition, Readable: p.HighWatermark, highWatermark: p.HighWatermark, unpacker: u, from: from, end: from}
	var aborted abortedTransactions
	if readCommitted {
		b.Readable, aborted = p.LastStableOffset, newAbortedTransactions(p.AbortedTransactions)
	}
	for rest := p.RecordBatches; len(rest) > magicAt; {
		size := lengthEnd + int64(binary.BigEndian.Uint32(rest[lengthEnd-4:]))
		if size > int64(len(rest)) {
			break
		}
		if err := b.add(rest[:size], aborted); err != nil {
			return nil, fmt.Errorf("the batch after offset %d: %w", b.end-1, err)
		}
		rest = rest[size:]
		b.wire = b.wire + size
		b.largest = max(b.largest, size)
	}
	return b, nil
}

func (b *Batches) add(src []byte, aborted abortedTransactions) error {
	var h kmsg.RecordBatch
	if len(src) < headerBytes || src[magicAt] != 2 || h.ReadFrom(src) != nil {
		return errors.New("it does not have the format of version 2")
	}
	if crc32.Checksum(src[checksumEnd:], castagnoli) != uint32(h.CRC) {
		return errors.New("its checksum is wrong")
	}
	if h.FirstOffset < 0 || h.FirstOffset > math.MaxInt64/2 || h.LastOffsetDelta < 0 || h.NumRecords < 0 || h.Attributes&^knownBits != 0 {
		return errMalformed
	}
	next := batch{
		records: h.Records, first: h.FirstOffset, end: h.FirstOffset + int64(h.LastOffsetDelta) + 1, millis: h.FirstTimestamp,
		count: h.NumRecords, epoch: h.PartitionLeaderEpoch, codec: kgo.CompressionCodecType(h.Attributes & codecBits),
	}
	if next.count == 0 && next.codec != kgo.CodecNone {
		return errMalformed
	}
	if len(b.list) > 0 && next.first < b.end {
		return errors.New("its offsets overlap those of the previous batch")
	}
	if next.end <= b.from {
		return nil
	}
	if h.Attributes&appendTimeBit != 0 {
		next.millis, next.appendTime = h.MaxTimestamp, true
	}
	isAborted := h.Attributes&transactionalBit != 0 && aborted.covers(h.ProducerID, h.FirstOffset)
	isControl := h.Attributes&controlBit != 0
	if isControl && next.count > 0 {
		var marker record
		if next.count > 1 || next.codec != kgo.CodecNone || marker.parse(next.records, 0) < 0 || marker.offset != 0 {
			return errMalformed
		}
		if isAborted && isAbortKey(marker.key.in(next.records)) {
			aborted.end(h.ProducerID, h.FirstOffset)
		}
	}
	if isAborted || isControl || next.count == 0 {
		next.records = nil
		next.count = 0
		next.codec = kgo.CodecNone
	}
	b.list = append(b.list, next)
	b.end = next.end
	return nil
}

// Done reports whether all batches have been discarded.
func (b *Batches) Done() bool { return len(b.list) == 0 }

// Bytes returns the memory of the remaining batches.
func (b *Batches) Bytes() (n int64) {
	for i := range b.list {
		n += int64(len(b.list[i].records)) + batchOverhead
	}
	return n
}

// Detach copies the remaining batches, because a batch keeps its whole response in memory.
func (b *Batches) Detach() {
	b.list = slices.Clone(b.list)
	for i := range b.list {
		if in := &b.list[i]; !in.unpacked {
			in.records = bytes.Clone(in.records)
		}
	}
}

// unpackAhead decompresses the leading batches as long as they can be expected to fit in room, and
// returns the room that is left. Peek decompresses the others when it reaches them.
func (b *Batches) unpackAhead(room int64) (int64, error) {
	for i := range b.list {
		in := &b.list[i]
		if in.codec == kgo.CodecNone {
			continue
		}
		if expected := b.unpacker.largest.Load(); expected == 0 || expected > room {
			break
		}
		if err := b.unpacker.unpack(in); err != nil {
			return 0, fmt.Errorf("the batch at offset %d: %w", in.first, err)
		}
		room -= int64(cap(in.records))
	}
	return room, nil
}

// unpacker decompresses batches. Any goroutine may use it.
type unpacker struct {
	decompressor kgo.Decompressor
	// pool takes back the decompressor's buffers. It is nil if elements may alias them.
	pool *bytePool
	// largest is the size of a decompressed batch. It follows an increase at once and a decrease slowly.
	largest atomic.Int64
}

func (u *unpacker) unpack(b *batch) error {
	out, err := u.decompressor.Decompress(b.records, b.codec)
	if err != nil {
		return err
	}
	b.records = out
	b.codec = kgo.CodecNone
	b.unpacked = true
	if oversized(cap(out), len(out)) {
		// The pool keeps the large buffer. If it got the copy instead, the next large batch would have to grow that.
		own := u.pool.clone(out)
		u.release(b)
		b.records = own
		b.unpacked, b.cloned = true, true
	}
	largest := u.largest.Load()
	u.largest.Store(max(int64(len(out)), largest-largest/64))
	return nil
}

// release frees the memory of a batch.
func (u *unpacker) release(b *batch) {
	switch {
	case u.pool == nil:
	case b.cloned:
		u.pool.putClone(b.records)
	case b.unpacked:
		u.pool.PutDecompressBytes(b.records)
	}
	b.records = nil
	b.unpacked, b.cloned = false, false
}

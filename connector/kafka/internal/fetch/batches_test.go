package fetch

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/connector"
)

var compressors = func() (all []kgo.Compressor) {
	for _, codec := range []kgo.CompressionCodec{kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
		c, err := kgo.DefaultCompressor(codec)
		if err != nil {
			panic(err)
		}
		all = append(all, c)
	}
	return all
}()

// appendBatch appends a batch with records, which are compressed unless c is nil.
func appendBatch(dst []byte, b kmsg.RecordBatch, c kgo.Compressor, records ...kmsg.Record) []byte {
	for _, r := range records {
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		b.Records = r.AppendTo(b.Records)
	}
	if c != nil && len(records) > 0 {
		packed, codec := c.Compress(new(bytes.Buffer), b.Records)
		b.Records, b.Attributes = packed, b.Attributes|int16(codec)
	}
	b.Magic = 2
	b.NumRecords = int32(len(records))
	b.Length = int32(headerBytes - lengthEnd + len(b.Records))
	return append(dst, withChecksums(b.AppendTo(nil))...)
}

// withChecksums corrects the checksums of all complete batches.
func withChecksums(all []byte) []byte {
	for rest := all; len(rest) >= checksumEnd; {
		size := lengthEnd + int64(binary.BigEndian.Uint32(rest[8:]))
		if size < checksumEnd || size > int64(len(rest)) {
			break
		}
		binary.BigEndian.PutUint32(rest[17:], crc32.Checksum(rest[checksumEnd:size], castagnoli))
		rest = rest[size:]
	}
	return all
}

func someBytes(r *rand.Rand) []byte {
	if r.IntN(8) == 0 {
		return nil
	}
	return bytes.Repeat([]byte{byte(r.Uint32())}, r.IntN(1<<r.IntN(9)))
}

// someResponse returns a response that a broker could give to a request for an offset. It has
// interleaved transactions, gaps and empty batches from compaction, several epochs and all codecs, and
// may end within a batch.
func someResponse(r *rand.Rand) (_ *kmsg.FetchResponseTopicPartition, from int64) {
	p := &kmsg.FetchResponseTopicPartition{Partition: 3}
	offset := r.Int64N(1000)
	epoch := int32(0)
	open := map[int64]int64{}
	from = offset + r.Int64N(12)
	for range r.IntN(30) {
		epoch += int32(r.IntN(10) / 9)
		b := kmsg.RecordBatch{FirstOffset: offset, PartitionLeaderEpoch: epoch, FirstTimestamp: r.Int64N(1<<r.IntN(42)) - 2, MaxTimestamp: r.Int64N(1 << 40), ProducerID: r.Int64N(3)}
		first, isOpen := open[b.ProducerID]
		if isOpen && r.IntN(2) == 0 {
			commit := byte(r.IntN(2))
			if commit == 0 && offset >= from {
				p.AbortedTransactions = append(p.AbortedTransactions, kmsg.FetchResponseTopicPartitionAbortedTransaction{ProducerID: b.ProducerID, FirstOffset: first})
			}
			b.Attributes = transactionalBit | controlBit
			p.RecordBatches = appendBatch(p.RecordBatches, b, nil, kmsg.Record{Key: []byte{0, 0, 0, commit}, Value: make([]byte, 6)})
			delete(open, b.ProducerID)
			offset++
			continue
		}
		b.Attributes = int16(r.IntN(2) * appendTimeBit)
		if r.IntN(3) > 0 {
			b.Attributes |= transactionalBit
			if !isOpen {
				open[b.ProducerID] = offset
			}
		}
		var records []kmsg.Record
		b.LastOffsetDelta = r.Int32N(1 << r.IntN(8))
		for delta, kept := int32(0), r.IntN(8); delta <= b.LastOffsetDelta; delta++ {
			if r.IntN(4) >= kept {
				continue
			}
			record := kmsg.Record{OffsetDelta: delta, TimestampDelta64: r.Int64N(1<<r.IntN(36)) - 3, Key: someBytes(r), Value: someBytes(r)}
			for range max(0, r.IntN(8)-5) {
				record.Headers = append(record.Headers, kmsg.Header{Key: string(someBytes(r)), Value: someBytes(r)})
			}
			records = append(records, record)
		}
		var c kgo.Compressor
		if i := r.IntN(3 * len(compressors)); i < len(compressors) {
			c = compressors[i]
		}
		p.RecordBatches = appendBatch(p.RecordBatches, b, c, records...)
		offset += int64(b.LastOffsetDelta) + 1 + int64(r.IntN(5)/4)
	}
	r.Shuffle(len(p.AbortedTransactions), func(i, j int) {
		p.AbortedTransactions[i], p.AbortedTransactions[j] = p.AbortedTransactions[j], p.AbortedTransactions[i]
	})
	if r.IntN(2) == 0 {
		p.RecordBatches = p.RecordBatches[:max(0, len(p.RecordBatches)-r.IntN(200))]
	}
	return p, from
}

func describe(r *kgo.Record) string {
	return fmt.Sprintf("%s[%d] %d epoch %d at %d: %#v %#v %#v", r.Topic, r.Partition, r.Offset, r.LeaderEpoch, r.Timestamp.UnixMilli(),
		r.Key, r.Value, append([]kgo.RecordHeader(nil), r.Headers...))
}

// readChunks reads a response up to stop in chunks of random sizes, and consumes random parts of them.
// It returns the records before any error.
func readChunks(t *testing.T, r *rand.Rand, p *kmsg.FetchResponseTopicPartition, from, stop int64, committed bool, d kgo.Decompressor, pool *bytePool) (records []string, next int64, _ error) {
	u := &unpacker{decompressor: d, pool: pool}
	u.largest.Store(r.Int64N(100))
	b, err := parseBatches(p, from, committed, u)
	if err != nil {
		return nil, from, err
	}
	b.Topic = "t"
	if _, err := b.unpackAhead(r.Int64N(5000)); err != nil {
		return nil, from, err
	}
	var values, whole Chunk
	for next = from; !b.Done() && next < stop; {
		if r.IntN(10) == 0 {
			b.Detach()
		}
		limits := Limits{Records: 1 + r.IntN(1<<r.IntN(10)), Bytes: 1 + r.IntN(1<<r.IntN(16)), Stop: stop}
		if err := b.Peek(&values, limits); err != nil {
			return records, next, err
		}
		limits.Whole = true
		if err := b.Peek(&whole, limits); err != nil || len(whole.Records) != len(values.Values) || whole.Next != values.Next || len(values.Values) > limits.Records {
			t.Fatalf("with %+v, %d values up to %d, but %d records up to %d and the error %v", limits, len(values.Values), values.Next, len(whole.Records), whole.Next, err)
		}
		if values.HasNil != slices.ContainsFunc(values.Values, func(v []byte) bool { return v == nil }) {
			t.Fatalf("HasNil is %t for %#v", values.HasNil, values.Values)
		}
		n := len(values.Values)
		if n > 0 && r.IntN(3) == 0 {
			n = 1 + r.IntN(n)
		}
		for i, rec := range whole.Records[:n] {
			millis := rec.Timestamp.UnixMilli()
			if millis < 0 {
				millis = connector.NoTimestamp
			}
			if v := values.Values[i]; !bytes.Equal(v, rec.Value) || (v == nil) != (rec.Value == nil) || values.Times[i] != millis || values.Ends[i] != rec.Offset+1 || rec.Offset < next {
				t.Fatalf("from %d, the value %q at %d before %d is not that of %s", next, v, values.Times[i], values.Ends[i], describe(rec))
			}
			records, next = append(records, describe(rec)), rec.Offset+1
		}
		after := b.Discard(&whole, n)
		if after < next {
			t.Fatalf("the position went from %d back to %d", next, after)
		}
		next = after
	}
	return records, next, nil
}

// compareWithClient checks that the chunks of a response have the client's records and end at the
// client's position. If they fail instead, the records before the error must be the client's.
func compareWithClient(t *testing.T, r *rand.Rand, p *kmsg.FetchResponseTopicPartition, from int64, d kgo.Decompressor, pool *bytePool) error {
	stop, committed, isolation := int64(math.MaxInt64), r.IntN(4) > 0, kgo.ReadUncommitted()
	if r.IntN(3) == 0 {
		stop = from + 1 + r.Int64N(200)
	}
	if committed {
		isolation = kgo.ReadCommitted()
	}
	repeated := *p // The client is no reference for a list with repeats.
	repeated.AbortedTransactions = slices.Repeat(p.AbortedTransactions, 1+r.IntN(2))
	got, next, err := readChunks(t, r, &repeated, from, stop, committed, d, pool)
	found, end := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: from, IsolationLevel: isolation, Topic: "t", Partition: p.Partition}, p, d, nil)
	var want []string
	for _, rec := range found.Records {
		if rec.Offset < stop {
			want = append(want, describe(rec))
		}
	}
	if err != nil {
		want = want[:min(len(want), len(got))]
	} else if next < stop && (next > end || next < end && found.Err == nil) { // The client skips some malformed batches.
		t.Fatalf("the position is %d, and the client's is %d with the error %v", next, end, found.Err)
	}
	if !slices.Equal(got, want) {
		t.Fatalf("with the error %v, the records are\n%q\nand the client's are\n%q", err, got, want)
	}
	return err
}

func checkValidResponse(t *testing.T, seed uint64, d kgo.Decompressor, pool *bytePool) {
	r := rand.New(rand.NewPCG(seed, 0))
	p, from := someResponse(r)
	if err := compareWithClient(t, r, p, from, d, pool); err != nil {
		t.Fatalf("seed %d: %v", seed, err)
	}
}

func FuzzValidResponse(f *testing.F) {
	for seed := range uint64(200) {
		f.Add(seed)
	}
	pool := new(bytePool)
	d := kgo.DefaultDecompressor(pool)
	f.Fuzz(func(t *testing.T, seed uint64) { checkValidResponse(t, seed, d, pool) })
}

// reversing stands for all codecs, which could expand fuzzed bytes without bounds.
type reversing struct{}

func (reversing) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if codec != kgo.CodecGzip {
		return nil, errMalformed
	}
	out := bytes.Clone(src)
	slices.Reverse(out)
	return out, nil
}

func (d reversing) Compress(_ *bytes.Buffer, src []byte, _ ...kgo.CompressFlag) ([]byte, kgo.CompressionCodecType) {
	out, _ := d.Decompress(src, kgo.CodecGzip)
	return out, kgo.CodecGzip
}

// twoBatches returns a plain batch, and one that c has compressed.
func twoBatches(c kgo.Compressor) []byte {
	records := []kmsg.Record{{Key: []byte("k"), Value: []byte("a")}, {OffsetDelta: 2, TimestampDelta64: 300, Headers: []kmsg.Header{{Key: "h", Value: []byte("v")}}}}
	return appendBatch(appendBatch(nil, kmsg.RecordBatch{LastOffsetDelta: 2}, nil, records...), kmsg.RecordBatch{FirstOffset: 3, LastOffsetDelta: 3}, c, records...)
}

// No transaction is listed as aborted here, because the client also parses the records that it drops.
func FuzzBatches(f *testing.F) {
	marker := kmsg.RecordBatch{FirstOffset: 7, Attributes: transactionalBit | controlBit}
	valid := appendBatch(twoBatches(reversing{}), marker, nil, kmsg.Record{Key: make([]byte, 4)})
	for i := range valid {
		changed := bytes.Clone(valid)
		changed[i] ^= 1 << (i % 8)
		f.Add(changed, uint16(i%3), uint64(i))
	}
	f.Fuzz(func(t *testing.T, src []byte, from uint16, seed uint64) {
		p := &kmsg.FetchResponseTopicPartition{RecordBatches: withChecksums(bytes.Clone(src))}
		_ = compareWithClient(t, rand.New(rand.NewPCG(seed, 0)), p, int64(from), reversing{}, nil) // An error is a valid outcome.
	})
}

func TestEachChangedByteUnderTheChecksumIsFound(t *testing.T) {
	valid := appendBatch(nil, kmsg.RecordBatch{}, nil, kmsg.Record{Value: []byte("value")})
	for i := magicAt; i < len(valid); i++ {
		changed := bytes.Clone(valid)
		changed[i] ^= 1
		if _, err := parseBatches(&kmsg.FetchResponseTopicPartition{RecordBatches: changed}, 0, true, nil); err == nil {
			t.Errorf("a change of byte %d is accepted", i)
		}
	}
}

func TestBatchesAreDecompressedAheadOnlyWithinTheRoom(t *testing.T) {
	const size = 10 << 10
	var p kmsg.FetchResponseTopicPartition
	for offset := range int64(10) {
		p.RecordBatches = appendBatch(p.RecordBatches, kmsg.RecordBatch{FirstOffset: offset}, compressors[1], kmsg.Record{Value: make([]byte, size)})
	}
	u := &unpacker{decompressor: kgo.DefaultDecompressor()}
	for _, want := range []int64{0, 3} { // At first, the size of a batch is unknown.
		b, err := parseBatches(&p, 0, true, u)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := b.unpackAhead(4 * size); err != nil || b.Bytes()/size != want {
			t.Errorf("the batches take %d bytes, want %d decompressed batches; the error is %v", b.Bytes(), want, err)
		}
		if err := b.Peek(new(Chunk), Limits{Records: 1, Bytes: 1, Stop: 10}); err != nil {
			t.Fatal(err)
		}
	}
}

func TestBatchesOfMixedSizesKeepTheirBytesInReusedBuffers(t *testing.T) {
	pool := new(bytePool)
	u := &unpacker{decompressor: kgo.DefaultDecompressor(pool), pool: pool}
	valueAt := func(offset int64) []byte { return bytes.Repeat([]byte{byte(offset)}, 1<<(offset*7%17)) }
	var p kmsg.FetchResponseTopicPartition
	for offset := range int64(100) {
		p.RecordBatches = appendBatch(p.RecordBatches, kmsg.RecordBatch{FirstOffset: offset}, compressors[2], kmsg.Record{Value: valueAt(offset)})
	}
	b, err := parseBatches(&p, 0, true, u)
	if err != nil {
		t.Fatal(err)
	}
	for c := new(Chunk); !b.Done(); b.Discard(c, len(c.Values)) {
		if err := b.Peek(c, Limits{Records: 10, Bytes: math.MaxInt, Stop: 100}); err != nil {
			t.Fatal(err)
		}
		for i, value := range c.Values {
			if held := b.list[i].records; !bytes.Equal(value, valueAt(c.Ends[i]-1)) || oversized(cap(held), len(held)) {
				t.Fatalf("the value before offset %d is wrong, or its %d bytes occupy %d", c.Ends[i], len(held), cap(held))
			}
		}
	}
}

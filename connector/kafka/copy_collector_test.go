package kafka

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/testutil/expect"
)

func newSnappyCollector(t *testing.T) *batchCollector {
	t.Helper()
	snappy, err := kgo.DefaultCompressor(kgo.SnappyCompression())
	if err != nil {
		t.Fatal(err)
	}
	return newBatchCollector(snappy)
}

// wireRecords encodes records as a client does for one batch.
func wireRecords(records []kgo.Record) (wire []byte) {
	for i, r := range records {
		k := kmsg.Record{TimestampDelta64: r.Timestamp.Sub(records[0].Timestamp).Milliseconds(), OffsetDelta: int32(i), Key: r.Key, Value: r.Value}
		for _, h := range r.Headers {
			k.Headers = append(k.Headers, kmsg.Header{Key: h.Key, Value: h.Value})
		}
		k.Length = int32(len(k.AppendTo(nil)) - 1) // The length 0 takes a byte.
		wire = k.AppendTo(wire)
	}
	return wire
}

// scanEntry returns the records that recovery publishes for an entry of the log.
func scanEntry(entry []byte, timestamp int64, hasPartition bool) (records []kgo.Record, _ error) {
	batch, err := decodeCopiedBatch(entry, timestamp)
	if err != nil {
		return nil, err
	}
	err = batch.scan(kgo.DefaultDecompressor(), hasPartition, func(data []byte, timestamp int64) error {
		r := kgo.Record{Timestamp: time.UnixMilli(timestamp)}
		err := new(logRecordDecoder).decode(&r, data)
		records = append(records, r)
		return err
	})
	return records, err
}

// similarRecords returns a chunk whose records often differ in only one field, or in none.
func similarRecords(random *rand.Rand, n int) *chunk {
	c := new(chunkPool).get(n)
	rarely := func() bool { return random.IntN(20) == 0 }
	for range n {
		r := c.add()
		*r = kgo.Record{Topic: "t", Partition: -1, Key: []byte("k"), Value: bytes.Repeat([]byte("v"), 3000), Timestamp: time.UnixMilli(1000)}
		if rarely() {
			r.Value = [][]byte{nil, {}, []byte("other")}[random.IntN(3)]
		}
		if rarely() {
			r.Key = []byte{}
		}
		if rarely() {
			r.Headers = []kgo.RecordHeader{{Key: "h"}}
		}
		if rarely() {
			r.Timestamp = time.UnixMilli(random.Int64N(2000))
		}
		if rarely() {
			r.Partition = 1
		}
	}
	return c
}

// The imitated client compresses a batch never, once or twice, and long before or just before its acknowledgement.
func TestCollectedRecordsDoNotDependOnTheClientsBatches(t *testing.T) {
	var compressed, plain int
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		b, c := newSnappyCollector(t), similarRecords(random, 100)
		want := slices.Clone(c.records)
		b.track(c)
		var ends []int
		for end := 0; end < len(want); {
			end = min(end+1+random.IntN(8), len(want))
			ends = append(ends, end)
		}
		starts := append([]int{0}, ends...)
		compress := func(batch int) {
			b.compressed.Compress(new(bytes.Buffer), wireRecords(want[starts[batch]:ends[batch]]))
		}
		var got []kgo.Record
		var gotPartitions, wantPartitions []int32
		collect := func() {
			for _, batch := range b.take() {
				records, err := scanEntry(batch.appendTo(nil), batch.timestamp, true)
				if err != nil {
					t.Fatal(err)
				}
				got = append(got, records...)
				gotPartitions = append(gotPartitions, slices.Repeat([]int32{batch.partition}, len(records))...)
				if batch.codec == kgo.CodecNone {
					plain++
				} else {
					compressed++
				}
			}
		}
		for batch, end := range ends {
			if random.IntN(4) > 0 {
				compress(batch)
			}
			if random.IntN(2) == 0 {
				compress(random.IntN(len(ends)))
			}
			partition := random.Int32N(2)
			for i := starts[batch]; i < end; i++ {
				c.records[i].Partition = partition
				wantPartitions = append(wantPartitions, partition)
				b.acknowledged(&c.records[i], c.slots[i].tracked)
			}
			if random.IntN(3) == 0 {
				collect()
			}
		}
		if err := b.finish(); err != nil {
			t.Fatal(err)
		}
		collect()
		if !reflect.DeepEqual(got, want) || !slices.Equal(gotPartitions, wantPartitions) {
			t.Fatalf("seed %d: the copy has other records than the transaction", seed)
		}
	}
	if compressed == 0 || plain == 0 {
		t.Errorf("%d batches are compressed and %d are not, want some of each", compressed, plain)
	}
}

func TestCollectorRefusesMissingAndReorderedRecords(t *testing.T) {
	for message, order := range map[string][]int{"2 of 3 records": {0, 1}, "out of order": {0, 2, 1}} {
		b, c := newSnappyCollector(t), similarRecords(rand.New(rand.NewPCG(1, 0)), 3)
		b.track(c)
		for _, i := range order {
			c.records[i].Partition = 0
			b.acknowledged(&c.records[i], c.slots[i].tracked)
		}
		expect.Error(t, b.finish(), message)
	}
}

func TestBatchesThatAreNeverTakenAreBounded(t *testing.T) {
	c := newSnappyCollector(t).compressed
	batch := compressedBatch{data: make([]byte, maxWaitingBytes/4)}
	for i := range uint64(100) {
		batch.records = []fingerprint{{hash: i}}
		c.keep(batch)
	}
	if len(c.byFirst) > 5 {
		t.Errorf("%d batches are waiting", len(c.byFirst))
	}
}

func TestStoredBatch(t *testing.T) {
	keyed := kgo.Record{Topic: "orders", Partition: -1, Key: []byte("k"), Value: []byte(strings.Repeat("v", 40)), Timestamp: time.UnixMilli(1000)}
	keyless := kgo.Record{Topic: "orders", Headers: []kgo.RecordHeader{{Key: "trace", Value: []byte("7")}}, Timestamp: time.UnixMilli(990)}
	// The entry has a third record, which does not count.
	data := storedTransactionFile(t, "batch-v1.bin")
	for hasPartition, partition := range map[bool]int32{true: 2, false: -1} {
		keyless.Partition = partition
		if got, err := scanEntry(data, 1000, hasPartition); err != nil || !reflect.DeepEqual(got, []kgo.Record{keyed, keyless}) {
			t.Errorf("the entry holds %+v, %v", got, err)
		}
	}
	if batch, err := decodeCopiedBatch(data, 1000); err != nil || !bytes.Equal(batch.appendTo(nil), data) {
		t.Errorf("the entry is written as %q, %v", batch.appendTo(nil), err)
	}
	for n := range data {
		_, err := scanEntry(data[:n], 1000, true)
		expect.Error(t, err, "decode a batch")
	}
}

func FuzzCopiedBatch(f *testing.F) {
	f.Add(storedTransactionFile(f, "batch-v1.bin"))
	plain := copiedBatch{count: 1, records: appendFirstBatchRecord(nil, &kgo.Record{Value: []byte("v")})}
	f.Add(plain.appendTo(nil))
	f.Fuzz(func(t *testing.T, data []byte) {
		batch, err := decodeCopiedBatch(data, 0)
		// A compressed batch may claim gigabytes. The checksum of a segment keeps corrupt ones from the decompressor.
		if err != nil || batch.codec != kgo.CodecNone {
			return
		}
		if records, err := scanEntry(data, 0, true); err == nil && len(records) != batch.count {
			t.Errorf("%d of %d records are read", len(records), batch.count)
		}
	})
}

package kafka

import (
	"bytes"
	"hash/maphash"
	"reflect"
	"slices"
	"sync"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/encoding/varint"
)

const (
	// minSharedBatchBytes is the size, before compression, of the smallest batch that a copy takes from the client.
	// Smaller batches compress much better together, in a segment.
	minSharedBatchBytes = 8 << 10
	// maxWaitingBytes bounds the compressed batches that wait for their records. If several batches begin with equal
	// records, some may never be taken.
	maxWaitingBytes = 2 * maxInFlight
)

// sharedCompressor returns the compressor of a client whose batches a copy can use, and otherwise nil.
func sharedCompressor(cl *kgo.Client) kgo.Compressor {
	compressor, _ := cl.OptValue(kgo.WithCompressor).(kgo.Compressor)
	builtIn, _ := kgo.DefaultCompressor(kgo.SnappyCompression()) // The codec is valid.
	// Recovery may be unable to read the results of the user's compressor.
	if reflect.TypeOf(compressor) != reflect.TypeOf(builtIn) {
		return nil
	}
	// This option has no effect with any other compressor than the client's own.
	if streams, _ := cl.OptValue(kgo.StreamingCompression).(bool); streams {
		return nil
	}
	// The copy would hold changed records, which recovery would pass to the same code again.
	hooks, _ := cl.OptValue(kgo.WithHooks).([]kgo.Hook)
	_, ownPartitioner := cl.OptValue(kgo.RecordPartitioner).(partitioner)
	if !ownPartitioner || slices.ContainsFunc(hooks, seesProducedRecords) {
		return nil
	}
	return compressor
}

func seesProducedRecords(hook kgo.Hook) bool {
	switch hook.(type) {
	case kgo.HookProduceRecordBuffered, kgo.HookProduceRecordPartitioned, kgo.HookProduceRecordUnbuffered:
		return true
	}
	return false
}

// compressedBatches is a kgo.Compressor that keeps its results until they are taken. It is safe for concurrent use.
type compressedBatches struct {
	compressor kgo.Compressor
	// seed is random, so that no input can be chosen for the collision of two hashes.
	seed maphash.Seed

	mu sync.Mutex
	// byFirst has the hash of each batch's first record as its key. size is the sum of their sizes.
	byFirst map[uint64]compressedBatch
	size    int
}

// compressedBatch is a result of the compressor.
type compressedBatch struct {
	data    []byte
	codec   kgo.CompressionCodecType
	records []fingerprint
}

// fingerprint identifies a record of a batch by the results of readBatchRecord.
type fingerprint struct {
	hash           uint64
	timestampDelta int64
}

func newCompressedBatches(compressor kgo.Compressor) *compressedBatches {
	return &compressedBatches{compressor: compressor, seed: maphash.MakeSeed(), byFirst: map[uint64]compressedBatch{}}
}

// hash returns the hash of a record's content. maphash.Bytes would take twice as long for 500 bytes.
func (c *compressedBatches) hash(content []byte) uint64 {
	return maphash.Comparable(c.seed, unsafe.String(unsafe.SliceData(content), len(content)))
}

// Compress implements kgo.Compressor.
func (c *compressedBatches) Compress(dst *bytes.Buffer, src []byte, flags ...kgo.CompressFlag) ([]byte, kgo.CompressionCodecType) {
	data, codec := c.compressor.Compress(dst, src, flags...)
	// The codec of an error is negative.
	if codec <= kgo.CodecNone || len(src) < minSharedBatchBytes {
		return data, codec
	}
	if records := c.fingerprints(src); len(records) > 0 {
		c.keep(compressedBatch{bytes.Clone(data), codec, records})
	}
	return data, codec
}

// fingerprints returns nil unless src holds the records of a batch whose timestamps count from the first record.
func (c *compressedBatches) fingerprints(src []byte) []fingerprint {
	// This is room for the records if they have at least 256 bytes on average.
	records := make([]fingerprint, 0, len(src)/256)
	in := &varint.Reader{Rest: src}
	for len(in.Rest) > 0 {
		content, timestampDelta := readBatchRecord(in)
		records = append(records, fingerprint{c.hash(content), timestampDelta})
	}
	if in.Err() != nil || records[0].timestampDelta != 0 {
		return nil
	}
	return records
}

func (c *compressedBatches) keep(batch compressedBatch) {
	first := batch.records[0].hash
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.size > maxWaitingBytes {
		clear(c.byFirst)
		c.size = 0
	}
	c.size += batch.size() - c.byFirst[first].size()
	c.byFirst[first] = batch
}

// take removes and returns a batch whose first record has this hash. Without such a batch it returns zero.
func (c *compressedBatches) take(first uint64) compressedBatch {
	c.mu.Lock()
	defer c.mu.Unlock()
	batch := c.byFirst[first]
	delete(c.byFirst, first)
	c.size -= batch.size()
	return batch
}

// size returns the memory that the batch takes.
func (b compressedBatch) size() int {
	return len(b.data) + len(b.records)*int(unsafe.Sizeof(fingerprint{}))
}

package kafka

import (
	"errors"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// batchCollector turns the acknowledged records of one transaction into the batches of its copy, without compressing
// them a second time.
//
// The client does not tell its compressor whose records it passes, so the collector finds the compressed batches by
// their content. As long as consecutive records of a partition equal those of such a batch, the copy gets that batch.
// Each other record becomes an uncompressed batch. The records of the copy therefore do not depend on how the client
// forms its batches, or on how often it compresses them.
type batchCollector struct {
	compressed *compressedBatches

	// These fields belong to the subtask. tracked counts the records of the transaction.
	tracked int64
	content []byte
	spare   collectedBatches

	// These fields belong to the client's callbacks, and to the subtask after a flush.
	open openBatch
	// latest has the number of the last record of each partition, among the batches that have ended.
	latest map[topicPartition]int64

	mu      sync.Mutex
	ended   collectedBatches
	records int64 // in all batches that have ended
	err     error
}

// openBatch is a compressed batch whose first count records are acknowledged. It is zero between two batches.
type openBatch struct {
	copiedBatch
	// rest describes the other records.
	rest []fingerprint
	// last is the number of the last acknowledged record.
	last int64
}

// collectedBatches is a list of batches with the memory of the uncompressed ones.
type collectedBatches struct {
	list  []copiedBatch
	plain []byte
}

// trackedRecord describes a record before its production.
type trackedRecord struct {
	// number counts the records of the transaction, from 1.
	number int64
	// hash is that of the content. By the time of the acknowledgement, the content has left the CPU's caches.
	hash      uint64
	partition int32
}

var errCallbackOrder = errors.New("the client has acknowledged the records of a partition out of order")

func newBatchCollector(compressor kgo.Compressor) *batchCollector {
	return &batchCollector{compressed: newCompressedBatches(compressor), latest: map[topicPartition]int64{}}
}

// track makes a chunk report its acknowledged records. It must precede their production.
func (b *batchCollector) track(c *chunk) {
	c.collector = b
	c.addSlots()
	for i := range c.records {
		r := &c.records[i]
		b.tracked++
		b.content = appendContent(b.content[:0], r)
		c.slots[i].tracked = trackedRecord{b.tracked, b.compressed.hash(b.content), r.Partition}
	}
}

// acknowledged adds a record. The client calls its callbacks sequentially.
func (b *batchCollector) acknowledged(r *kgo.Record, t trackedRecord) {
	o := &b.open
	at, timestamp := placement{topicPartition{r.Topic, r.Partition}, t.partition}, r.Timestamp.UnixMilli()
	isNext := len(o.rest) > 0 && o.rest[0] == fingerprint{t.hash, timestamp - o.timestamp}
	if !isNext || at != o.placement {
		b.endBatch(nil)
		found := b.compressed.take(t.hash)
		o.copiedBatch = copiedBatch{placement: at, timestamp: timestamp, records: found.data, codec: found.codec}
		o.rest = found.records
		o.last = b.latest[at.topicPartition]
	}
	// The client does not document the order of its callbacks, which becomes that of the copy.
	if t.number < o.last {
		b.fail(errCallbackOrder)
	}
	o.last = t.number
	o.count++
	if o.codec == kgo.CodecNone {
		b.endBatch(r)
		return
	}
	o.rest = o.rest[1:]
}

func (b *batchCollector) fail(err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.err = err
}

// endBatch ends the open batch, unless it is empty. only is the record of an uncompressed batch, and otherwise nil.
func (b *batchCollector) endBatch(only *kgo.Record) {
	if b.open.count == 0 {
		return
	}
	batch := b.open.copiedBatch
	b.latest[batch.topicPartition] = b.open.last
	b.open = openBatch{}
	b.mu.Lock()
	defer b.mu.Unlock()
	if e := &b.ended; only != nil {
		from := len(e.plain)
		e.plain = appendFirstBatchRecord(e.plain, only)
		batch.records = e.plain[from:]
	}
	b.ended.list = append(b.ended.list, batch)
	b.records += int64(batch.count)
}

// take returns the batches that have ended since the previous call. They are valid until the next call.
func (b *batchCollector) take() []copiedBatch {
	clear(b.spare.list)
	empty := collectedBatches{b.spare.list[:0], b.spare.plain[:0]}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.spare, b.ended = b.ended, empty
	return b.spare.list
}

// finish ends the last batch after a successful flush. It returns an error unless the batches hold all records, in
// the order of each partition.
func (b *batchCollector) finish() error {
	b.endBatch(nil)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.records != b.tracked {
		return fmt.Errorf("the client has acknowledged %d of %d records", b.records, b.tracked)
	}
	return b.err
}

package kafka

import (
	"context"
	"math/bits"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector/kafka/internal/fetch"
)

// chunk is a batch of records to produce, together with the memory that holds them. It is reused
// once every record has been acknowledged or has failed.
type chunk struct {
	records []kgo.Record
	values  []byte
	// failures lists, in order, the placeholder records of elements that could not be encoded.
	failures []encodeFailure

	pool         *chunkPool
	class        int // the index in pool.free
	tracker      *produceTracker
	size         int              // in bytes, while the chunk is in flight
	pending      atomic.Int64     // records that are neither acknowledged nor failed
	lastIdentity producerIdentity // of the last acknowledged record
	acked        bool             // true once a record is acknowledged
	promise      func(*kgo.Record, error)

	// collector is nil unless it gets the acknowledged records. Each record then uses the slot at its index.
	collector *batchCollector
	slots     []recordSlot
}

// recordSlot has the callback for one index of a chunk, because the client's arguments do not tell the index.
type recordSlot struct {
	tracked trackedRecord
	promise func(*kgo.Record, error)
}

// addSlots gives each record a slot. The slots are reused with the chunk.
func (c *chunk) addSlots() {
	for len(c.slots) < len(c.records) {
		i := len(c.slots)
		c.slots = append(c.slots, recordSlot{promise: func(r *kgo.Record, err error) {
			if err == nil {
				c.collector.acknowledged(r, c.slots[i].tracked)
			}
			c.done(r, err)
		}})
	}
}

// promiseOf returns the callback of the record at an index.
func (c *chunk) promiseOf(i int) func(*kgo.Record, error) {
	if c.collector == nil {
		return c.promise
	}
	return c.slots[i].promise
}

// add appends a zero record. It may invalidate pointers to earlier records.
func (c *chunk) add() *kgo.Record {
	if n := len(c.records); n < cap(c.records) {
		c.records = c.records[:n+1]
	} else {
		c.records = append(c.records, kgo.Record{})
	}
	return &c.records[len(c.records)-1]
}

// bytes returns the memory that the records take.
func (c *chunk) bytes() int {
	size := len(c.records) * int(fetch.RecordOverhead)
	for i := range c.records {
		size += len(c.records[i].Key) + len(c.records[i].Value)
	}
	return size
}

// done is the produce callback of every record. The client calls the callbacks sequentially, on its
// own goroutine.
func (c *chunk) done(r *kgo.Record, err error) {
	now := producerIdentity{r.ProducerID, r.ProducerEpoch}
	if err != nil || !c.acked || now != c.lastIdentity {
		c.tracker.done(r, err)
	}
	if err == nil {
		c.lastIdentity, c.acked = now, true
	}
	if c.pending.Add(-1) == 0 {
		c.tracker.chunkDone(c.records)
		c.pool.put(c)
	}
}

// freeChunks holds at the index i the chunks for a number of records that has i bits. With a single list, every small
// batch in flight would come to occupy the memory of the largest batch.
type freeChunks [bits.UintSize]sync.Pool

// chunkPool recycles the chunks of one subtask, and bounds those in flight.
type chunkPool struct {
	// free is shared by the subtasks of a sink. If it is nil, get creates it.
	free *freeChunks

	mu sync.Mutex
	// sent holds the time at which each chunk in flight was handed to a client.
	sent map[*chunk]time.Time
	// inFlight is the sum of their sizes. limit bounds it, unless it is 0.
	inFlight, limit int
	// total is the sum of the sizes of all chunks that were ever sent.
	total atomic.Int64
	// returned is nil unless markSent is waiting. put closes it.
	returned chan struct{}
}

// The subtasks of a sink in one process divide maxInFlight bytes for each CPU. Each gets at most that, and at least
// minInFlight.
const minInFlight, maxInFlight = 256 << 10, 8 << 20

// inFlightLimit returns the default of chunkPool.limit. The client itself bounds only the number of records, and
// kgo.MaxBufferedBytes would reject a record that exceeds it.
func inFlightLimit(subtasks, cpus int) int {
	return max(maxInFlight/subtasks*min(cpus, subtasks), minInFlight)
}

// markSent notes that a chunk is in flight until it is put back. It first waits until the chunks in flight are below the
// limit, or until ctx ends.
func (h *chunkPool) markSent(ctx context.Context, c *chunk) {
	size := c.bytes()
	h.mu.Lock()
	defer h.mu.Unlock()
	for h.limit > 0 && h.inFlight >= h.limit && ctx.Err() == nil {
		h.awaitPutLocked(ctx)
	}
	if h.sent == nil {
		h.sent = map[*chunk]time.Time{}
	}
	h.sent[c] = time.Now()
	c.size = size
	h.inFlight += size
	h.total.Add(int64(size))
}

// awaitPutLocked releases the lock while it waits.
func (h *chunkPool) awaitPutLocked(ctx context.Context) {
	if h.returned == nil {
		h.returned = make(chan struct{})
	}
	returned := h.returned
	h.mu.Unlock()
	defer h.mu.Lock()
	select {
	case <-returned:
	case <-ctx.Done():
	}
}

// oldest returns when the oldest chunk in flight was sent, or false if there is none.
func (h *chunkPool) oldest() (sent time.Time, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, at := range h.sent {
		if !ok || at.Before(sent) {
			sent, ok = at, true
		}
	}
	return sent, ok
}

// get returns an empty chunk for about so many records.
func (h *chunkPool) get(records int) *chunk {
	if h.free == nil {
		h.free = new(freeChunks)
	}
	class := bits.Len(uint(records))
	if c, ok := h.free[class].Get().(*chunk); ok {
		c.pool = h
		return c
	}
	c := &chunk{pool: h, class: class, records: make([]kgo.Record, 0, records)}
	c.promise = c.done
	return c
}

// maxKept is the capacity, in bytes, of the largest value buffer that is reused.
const maxKept = 1 << 20

func (h *chunkPool) put(c *chunk) {
	clear(c.records)
	clear(c.failures)
	c.failures = c.failures[:0]
	c.records = c.records[:0]
	c.values = c.values[:0]
	c.tracker = nil
	c.collector = nil
	c.acked = false
	if cap(c.values) > maxKept {
		c.values = nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.sent, c)
	h.inFlight -= c.size
	c.size = 0
	h.free[c.class].Put(c)
	if h.returned != nil {
		close(h.returned)
		h.returned = nil
	}
}

package kafka

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// chunk is a batch of records to produce, together with the memory that holds them. It is reused
// once every record has been acknowledged or has failed.
type chunk struct {
	records []kgo.Record
	values  []byte
	// failures lists, in order, the placeholder records of elements that could not be encoded.
	failures []encodeFailure

	home    *chunks
	to      *produced
	left    atomic.Int64 // records that are neither acknowledged nor failed
	by      identity     // of the last acknowledged record
	arrived bool         // true once a record is acknowledged
	promise func(*kgo.Record, error)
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

// done is the produce callback of every record. The client calls the callbacks sequentially, on its
// own goroutine.
func (c *chunk) done(r *kgo.Record, err error) {
	now := identity{r.ProducerID, r.ProducerEpoch}
	if err != nil || !c.arrived || now != c.by {
		c.to.done(r, err)
	}
	if err == nil {
		c.by, c.arrived = now, true
	}
	if c.left.Add(-1) == 0 {
		c.home.put(c)
	}
}

// chunkPool recycles chunks. It grows to the largest number that were in flight at once.
type chunks struct {
	mu   sync.Mutex
	free []*chunk
	// sent holds the time at which each chunk in flight was handed to a client.
	sent map[*chunk]time.Time
}

// markSent notes that a chunk is in flight until it is put back.
func (h *chunks) markSent(c *chunk) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.sent == nil {
		h.sent = map[*chunk]time.Time{}
	}
	h.sent[c] = time.Now()
}

// oldest returns when the oldest chunk in flight was sent, or false if there is none.
func (h *chunks) oldest() (sent time.Time, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, at := range h.sent {
		if !ok || at.Before(sent) {
			sent, ok = at, true
		}
	}
	return sent, ok
}

func (h *chunks) get() *chunk {
	h.mu.Lock()
	defer h.mu.Unlock()
	if n := len(h.free); n > 0 {
		c := h.free[n-1]
		h.free = h.free[:n-1]
		return c
	}
	c := &chunk{home: h}
	c.promise = c.done
	return c
}

// maxKept is the capacity, in bytes, of the largest value buffer that is reused.
const maxKept = 1 << 20

func (h *chunks) put(c *chunk) {
	clear(c.records)
	clear(c.failures)
	c.failures = c.failures[:0]
	c.records, c.values, c.to, c.arrived = c.records[:0], c.values[:0], nil, false
	if cap(c.values) > maxKept {
		c.values = nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.free = append(h.free, c)
	delete(h.sent, c)
}

package remote

import (
	"math"
	"sync"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/host/remote/frame"
)

// The host's cost is high for each element, so a channel keeps watermarks and batches to send them
// together. The payload of a Data element is one or more batches. Each has the watermark that precedes
// it, its length and its bytes.
const (
	// noWatermark is the watermark of a batch or a channel that has none.
	noWatermark = math.MinInt64
	// joinedBytes is the size from which an element takes no further batch. The channels of a wide
	// edge share joinedEdgeBytes instead.
	joinedBytes     = 96 << 10
	joinedEdgeBytes = 1 << 20
)

// unsent is what a channel has kept. The batches precede the watermark.
type unsent struct {
	mu sync.Mutex
	// batches is empty, or the body of an element with that many records.
	batches   frame.Body
	records   int
	watermark int64
}

// keepWatermark keeps a watermark for the channel's next element, or for sendWatermarks.
func (c *channel) keepWatermark(watermark int64) {
	c.unsent.mu.Lock()
	defer c.unsent.mu.Unlock()
	c.unsent.watermark = watermark
	// A task pushes a watermark into all its channels, one after the other.
	c.marked++
	if c.marked == len(c.channels) {
		c.marked = 0
		notify(c.newWatermark)
	}
}

// keepBatch adds an encoded batch to the next element. Only the batches of a fast consumer wait for others.
func (c *channel) keepBatch(batch []byte, records int) {
	u := &c.unsent
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.batches) == 0 {
		if spare, ok := c.buffers.Get().(*frame.Body); ok {
			u.batches = *spare
		}
		u.batches = c.header.Append(u.batches)
	}
	u.batches = append(u.batches.Int(u.watermark).Int(int64(len(batch))), batch...)
	u.records, u.watermark = u.records+records, noWatermark
	if len(u.batches) >= min(joinedBytes, joinedEdgeBytes/c.width) || c.allowance.window.Load() != unlimited {
		c.sendBatches()
	}
}

// sendBatches needs the lock of unsent.
func (c *channel) sendBatches() {
	u := &c.unsent
	if len(u.batches) == 0 {
		return
	}
	h := c.header
	h.Kind, h.Records = uint8(stage.Data), uint32(u.records)
	h.Append(u.batches[:0])
	c.lane.send(u.batches)
	c.buffers.Put(new(u.batches[:0]))
	u.batches, u.records = nil, 0
}

// flush sends the batches that the channel has kept.
func (c *channel) flush() {
	c.unsent.mu.Lock()
	defer c.unsent.mu.Unlock()
	c.sendBatches()
}

// flushAll also sends the watermark, as an element of its own.
func (c *channel) flushAll() {
	u := &c.unsent
	u.mu.Lock()
	defer u.mu.Unlock()
	c.sendBatches()
	if u.watermark != noWatermark {
		h := c.header
		h.Kind = uint8(stage.Watermark)
		c.lane.send(frame.Body(h.Append(make([]byte, 0, 32))).Int(u.watermark))
		u.watermark = noWatermark
	}
}

// sendWatermarks serves the quiet channels. It runs at most once per watermark interval.
func (o *outputs) sendWatermarks() {
	for _, c := range o.channels {
		c.flushAll()
	}
}

// flushingWriter extends a writer's Flush to the batches that its channels have kept.
type flushingWriter struct {
	stage.Writer
	channels []stage.Channel
}

func (w flushingWriter) Flush() {
	w.Writer.Flush()
	for _, c := range w.channels {
		c.(*channel).flush()
	}
}

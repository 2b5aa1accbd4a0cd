package heap

import "math"

// The tables, the timer wheels and the arena are charged to the store's share. The arena is charged only
// with what the share has room for. Fragmentation or a large batch can make the arena exceed that; trim
// then keeps less in the arena until the excess has been returned to the pool.
const (
	// 1/arenaReserve of a full arena is kept free. The stage uses that part during a flush, when it cannot evict dirty
	// entries: 4 MB of 64 take 18,000 rows of 220 bytes, which a live job does not receive within a flush of 0.2 s.
	arenaReserve = 16
	// minArena is the size of the smallest arena that holds anything.
	minArena = 64 << 10
	// The first batch binds at most firstBatch keys at once.
	firstBatch = 64
)

// arenaLimit returns the bytes that the arena may take. Tables shrink only after a peak or a recall, so the arena has a minimum.
func (c *core) arenaLimit() int {
	b := &c.cache
	return int(max(b.arena+b.share.Room(), b.share.Guaranteed()/2, minArena))
}

// charge updates the share for the arena and the timer wheels.
func (c *core) charge() {
	b := &c.cache
	if wheels := int64(len(c.domains[0].wheel.chunks.bases)+len(c.domains[1].wheel.chunks.bases)) * int64(chunkBytes); wheels != b.wheels {
		b.share.Add(wheels - b.wheels)
		b.wheels = wheels
	}
	if n := int64(min(c.arena.Needed(), c.arenaLimit())); n != b.arena {
		b.share.Add(n - b.arena)
		b.arena = n
	}
	b.share.Describe(b.written, int64(c.arena.Needed())-b.arena)
}

// trim spills collections and evicts entries until the arena is within its limit. No batch may be bound.
func (c *core) trim() {
	b := &c.cache
	c.charge()
	limit := c.arenaLimit()
	target := limit - min(max(c.arena.Needed()-limit, 0), limit/2)
	if !b.lastFlush.inProgress() {
		target -= limit / arenaReserve
	}
	if b.share.IsNone() {
		c.evictAll()
	} else if c.arena.Live()-c.bytesByTime() > target {
		c.shrinkTo(target)
	}
	c.arena.Tidy(limit + limit/arenaReserve)
	if b.spill.Used() {
		c.panicOnTierError(b.spill.Table.Idle())
	}
	if b.changes == nil && c.load.rows == nil && !b.lastFlush.inProgress() {
		c.panicOnTierError(b.tier.Maintain(c.Footprint()))
	}
	b.trimmed = c.arena.Live()
}

// shrinkTo moves the hands until the live blocks take at most target bytes. The keys of spilled collections
// stay cached at first, unless small entries fill the arena.
func (c *core) shrinkTo(target int) {
	b := &c.cache
	c.stopDeltas()
	b.batch += batchStep // the last batch is over
	large := b.spill != nil && c.arena.Live() > c.Len()*minSpilledTail
	for turns, idle := 0, 0; c.arena.Live() > target && idle < len(c.tables); turns++ {
		t := &c.tables[b.turn]
		b.keepHeads = large && turns < 2*evictShare*len(c.tables)
		idle++
		if t.used > 0 && c.evict(b.turn, min(max(t.used/evictShare, 1), evictTogether)) > 0 {
			idle = 0
		}
		b.turn = (b.turn + 1) % len(c.tables)
	}
	b.keepHeads = false
	c.commitEvictions()
}

// batchLimit returns the highest number of keys to bind at once. The entries of a batch cannot be evicted,
// so with a tier the limit is low while entries are large.
func (c *core) batchLimit() int {
	b := &c.cache
	if b.tier == nil {
		return math.MaxInt
	}
	return max(c.BufferBytes()/max(b.growth, b.rowBytes, 1), 1)
}

// HasGrown reports whether the entries in use have grown so much that their batch should end.
func (c *core) HasGrown() bool {
	return c.cache.tier != nil && c.arena.Live()-c.cache.bound > minBuffer && c.arena.Live()-c.cache.bound > c.BufferBytes()
}

// noteBatch records how much a batch of n keys has added to the arena.
func (c *core) noteBatch(n int) {
	b := &c.cache
	b.heavy.noteRecords(n)
	b.growth = max((c.arena.Live()-b.trimmed)/n, b.growth/2)
	b.rowBytes -= b.rowBytes / 256 // One large row must not keep the batches small for ever.
}

// noteRow records the size of a row that is read or written.
func (b *tierCache) noteRow(size int) { b.rowBytes += (size - b.rowBytes) / 16 }

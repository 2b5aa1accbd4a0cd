package heap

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

// arenaLimit returns the bytes that the arena may take.
func (c *Cache) arenaLimit() int {
	available := c.arena + c.share.Room()
	// Tables shrink only after a peak or a recall. Without a minimum, they could leave the arena nothing for ever.
	return int(max(available, c.share.Guaranteed()/2, minArena))
}

// charge updates the share for the arena and the timer wheels.
func (c *Cache) charge() {
	// All stores share the budget's counters, so an unchanged size is not reported.
	chunks := len(c.store.domains[0].wheel.chunks.bases) + len(c.store.domains[1].wheel.chunks.bases)
	if wheels := int64(chunks) * int64(chunkBytes); wheels != c.wheels {
		c.share.Add(wheels - c.wheels)
		c.wheels = wheels
	}
	if n := int64(min(c.store.arena.Needed(), c.arenaLimit())); n != c.arena {
		c.share.Add(n - c.arena)
		c.arena = n
	}
	c.share.Describe(c.written, int64(c.store.arena.Needed())-c.arena)
}

// trim spills collections and evicts entries until the arena is within its limit. No batch may be bound.
func (c *Cache) trim(pass evictionPass) {
	c.charge()
	limit := c.arenaLimit()
	// Partly used chunks can keep the arena above its limit although the live blocks fit. Keeping less by the same
	// amount lets such chunks become empty.
	excess := max(c.store.arena.Needed()-limit, 0)
	target := limit - min(excess, limit/2)
	if !c.lastFlush.inProgress() {
		target -= limit / arenaReserve
	}
	if c.share.IsNone() {
		// With NoBudget, the smallest tables would otherwise hold all keys of a typical test.
		c.evictAll(pass)
	} else if c.store.arena.Live()-c.bytesByTime() > target {
		c.shrinkTo(target, pass)
	}
	c.store.arena.Tidy(limit + limit/arenaReserve)
	if c.spill.Used() {
		c.panicOnTierError(c.spill.Table.Idle())
	}
	isWriting := c.changes != nil || c.store.load.rows != nil || c.lastFlush.inProgress()
	if !isWriting {
		c.panicOnTierError(c.tier.Maintain(c.store.Footprint()))
	}
	c.trimmed = c.store.arena.Live()
}

// shrinkTo moves the hands of all tables in turn, until the live blocks take at most target bytes or nothing more can
// be evicted.
func (c *Cache) shrinkTo(target int, pass evictionPass) {
	s := c.store
	s.stopDeltas()
	c.unpinAll()
	// If small entries fill the arena, spilling frees nothing, and the heads should go like all other keys.
	hasLargeEntries := c.spill != nil && s.arena.Live() > s.Len()*minSpilledTail
	// If spilling has not been enough after this many turns, the heads go too. In tables of up to evictTogether *
	// evictShare entries, the hands may have passed each entry twice by then. In larger tables they have not.
	spillingTurns := 2 * evictShare * len(s.tables)
	// The target includes any state by time, unlike the test in trim: the first eviction makes the store use its tier,
	// and that state must then move to the store too. fruitless counts the consecutive turns that have freed nothing.
	for turns, fruitless := 0, 0; s.arena.Live() > target && fruitless < len(s.tables); turns++ {
		pass.keepHeads = hasLargeEntries && turns < spillingTurns
		fruitless++
		used := s.tables[c.nextTable].used
		if used > 0 && c.evict(c.nextTable, min(max(used/evictShare, 1), evictTogether), pass) > 0 {
			fruitless = 0
		}
		c.nextTable = (c.nextTable + 1) % len(s.tables)
	}
	c.commitEvictions()
}

// batchLimit returns the highest number of keys to bind at once. The entries of a batch cannot be evicted,
// so the limit is low while entries are large.
func (c *Cache) batchLimit() int { return max(c.bufferBytes()/max(c.growth, c.rowBytes, 1), 1) }

// beginGrowth sets the size from which hasGrown measures.
func (c *Cache) beginGrowth() { c.bound = c.store.arena.Live() }

// hasGrown reports whether the entries in use have grown so much that their batch should end.
func (c *Cache) hasGrown() bool {
	grown := c.store.arena.Live() - c.bound
	// bufferBytes is at least minBuffer. The constant lets nearly all calls end without computing it.
	return grown > minBuffer && grown > c.bufferBytes()
}

// endBatch does the cache's work at the end of a batch of that many records: it sweeps the tier, and updates the
// estimates. The batch's empty entries must have been removed.
func (c *Cache) endBatch(records int) {
	for _, s := range c.store.sweeps {
		c.sweepTier(s, records)
	}
	c.noteBatch(records)
}

// noteBatch records how much a batch of n keys has added to the arena.
func (c *Cache) noteBatch(n int) {
	c.heavy.noteRecords(n)
	// The estimate rises at once and falls slowly, because a batch that is too large exceeds the budget.
	c.growth = max((c.store.arena.Live()-c.trimmed)/n, c.growth/2)
	c.rowBytes -= c.rowBytes / 256 // One large row must not keep the batches small for ever.
}

// noteRow adds a row that is read or written to the mean size, which follows about the last 16 rows.
func (c *Cache) noteRow(size int) { c.rowBytes += (size - c.rowBytes) / 16 }

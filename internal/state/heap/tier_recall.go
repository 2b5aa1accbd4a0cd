package heap

// A store may take memory that no other store needs yet. This file returns that memory when the budget recalls it.

// OnRecall sets the function by which the budget asks for a call of ReturnMemory; see memory.Share.OnRecall.
func (c *Cache) OnRecall(recall func()) { c.share.OnRecall(recall) }

// ReturnMemory ends the current batch and, while the budget is overdrawn, shrinks the store towards an even part
// of it. It does nothing while a snapshot holds the memory, so the budget repeats its recall.
func (c *Cache) ReturnMemory() {
	c.store.Release()
	if len(c.store.pending) > 0 {
		return
	}
	before := c.store.Footprint()
	pass := evictionPass{cause: forRecall}
	c.charge()
	// The tables go first, because the arena's limit is what they leave of the share.
	c.shrinkTables()
	c.trim(pass)
	c.vacateArena(pass)
	c.charge()
	c.share.Answered()
	if c.store.Footprint() < before {
		// The store that needs the memory may take it outside the pool, so the pool must not keep it.
		c.store.pool.Trim()
	}
}

// tableLimit returns the bytes that the tables may keep: an even part of the budget, without the smallest arena.
func (c *Cache) tableLimit() int64 {
	guaranteed := c.share.Guaranteed()
	return 2*guaranteed - min(c.arena, minArena, guaranteed)
}

// shrinkTables halves the largest table until the budget is balanced or the tables are within their limit.
func (c *Cache) shrinkTables() {
	for c.share.Room() < 0 && c.store.usage.arrays > c.tableLimit() {
		largest := 0
		for g := range c.store.tables {
			if c.store.tables[g].size > c.store.tables[largest].size {
				largest = g
			}
		}
		if !c.halve(largest) {
			return
		}
		c.charge()
	}
}

// halve moves the entries of a key group to a table of half the size, and evicts those that do not fit. It
// reports whether that was possible.
func (c *Cache) halve(g int) bool {
	t := &c.store.tables[g]
	size := t.size / 2
	if size < minPositions {
		return false
	}
	if t.used > c.store.limit(size) {
		c.store.stopDeltas()
		c.unpinAll()
		c.evict(g, t.used-c.store.limit(size), evictionPass{cause: forHalving})
		c.commitEvictions()
	}
	if t.used > c.store.limit(size) {
		return false
	}
	c.store.removeEmpties() // Evictions have listed positions of the large table.
	c.store.resize(g, size)
	return true
}

// vacateArena empties the cache if the arena is far above its limit. Blocks never move, so the few entries
// that trim leaves would hold most chunks for as long as no input replaces them. An idle store would thus keep over ten
// times its share; see TestIdleStoreReturnsItsArena of package lsm.
func (c *Cache) vacateArena(pass evictionPass) {
	// What the last attempt could not free raises the limit, or each recall would empty the cache in vain.
	c.vacated = min(c.vacated, c.store.arena.Needed())
	limit := max(c.arenaLimit(), c.vacated)*3/2 + minArena/2
	if c.store.arena.Needed() <= limit {
		return
	}
	c.store.arena.Compact()
	// Evicting does not free the chunks of state by time. Such state soon replaces its blocks, or frees them all.
	if c.store.arena.Needed() > limit && c.bytesByTime() == 0 {
		c.evictAll(pass)
		c.store.arena.Compact()
		c.vacated = c.store.arena.Needed()
	}
	c.trim(pass)
}

package heap

import "github.com/weirstream/weir/internal/state/entry"

// A store may take memory that no other store needs yet. This file returns that memory when the budget recalls it.

// OnRecall is memory.Share.OnRecall. The store must have a tier.
func (c *core) OnRecall(recall func()) { c.cache.share.OnRecall(recall) }

// ReturnMemory ends the current batch and, while the budget is overdrawn, shrinks the store towards an even part
// of it. It does nothing while a snapshot holds the memory, so the budget repeats its recall. The store must
// have a tier.
func (c *core) ReturnMemory() {
	c.Release()
	if len(c.pending) > 0 {
		return
	}
	b, before := &c.cache, c.Footprint()
	b.spared = entry.Displaced // An advance may be in progress; see endAdvance.
	c.charge()
	c.shrinkTables()
	c.trim()
	c.vacateArena()
	b.spared = 0
	c.charge()
	b.share.Answered()
	if c.Footprint() < before {
		c.pool.Trim()
	}
}

// tableLimit returns the bytes that the tables may keep: an even part of the budget, without the smallest arena.
func (c *core) tableLimit() int64 {
	guaranteed := c.cache.share.Guaranteed()
	return 2*guaranteed - min(c.cache.arena, minArena, guaranteed)
}

// shrinkTables halves the largest table until the budget is balanced or the tables are within their limit.
func (c *core) shrinkTables() {
	for share := c.cache.share; share.Room() < 0 && c.usage.arrays > c.tableLimit(); c.charge() {
		largest := 0
		for g := range c.tables {
			if c.tables[g].size > c.tables[largest].size {
				largest = g
			}
		}
		if !c.halve(largest) {
			return
		}
	}
}

// halve moves the entries of a key group to a table of half the size, and evicts those that do not fit. It
// reports whether that was possible.
func (c *core) halve(g int) bool {
	b, t := &c.cache, &c.tables[g]
	size := t.size / 2
	if size < minPositions {
		return false
	}
	if t.used > c.limit(size) {
		c.stopDeltas()
		b.batch += batchStep // the last batch is over
		c.thin(g, c.limit(size))
	}
	if t.used > c.limit(size) {
		return false
	}
	c.removeEmpties() // Evictions have listed positions of the large table.
	c.resize(g, size)
	return true
}

// thin evicts entries until at most keep are left, evenly from all parts of a table. The hand empties whole
// pages instead, and the entries of the other pages would cluster in a smaller table.
func (c *core) thin(g int, keep uint32) {
	t := &c.tables[g]
	for pos, kept := uint32(0), uint64(0); pos < t.size; {
		if p := c.at(t, pos); *entry.Bits(p)&entry.Used != 0 {
			// One position stays free for the heavy key.
			if kept >= uint64(pos)*uint64(keep-1)/uint64(t.size) && !c.spillIdle(g, pos, false) && !c.isHeavy(p) {
				c.evictAt(g, pos)
				continue // another entry may have moved here
			}
			kept++
		}
		pos++
	}
	c.commitEvictions()
}

// vacateArena empties the cache if the arena is far above its limit. Blocks never move, so the few entries
// that trim leaves would hold most chunks for as long as no input replaces them.
func (c *core) vacateArena() {
	b := &c.cache
	b.vacated = min(b.vacated, c.arena.Needed())
	limit := max(c.arenaLimit(), b.vacated)*3/2 + minArena/2
	if c.arena.Needed() <= limit {
		return
	}
	c.arena.Compact()
	if c.arena.Needed() > limit && c.bytesByTime() == 0 { // State by time soon replaces its blocks, or frees them all.
		c.evictAll()
		c.arena.Compact()
		b.vacated = c.arena.Needed()
	}
	c.trim()
}

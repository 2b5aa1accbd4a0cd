package heap

import "github.com/weirstream/weir/internal/state/entry"

// Eviction uses the clock algorithm. A hand moves around the table of a key group and evicts the
// entries that no batch has used since the hand last passed their page. The hand records its visit
// per page and not in the entry, because a snapshot may be reading the entry.

const (
	// evictTogether is the minimum number of entries evicted from a table at a time. In a small
	// table the minimum is 1/evictShare of its entries.
	evictTogether = 64
	evictShare    = 8
	// handStride is how many pages the hand advances at a time. It is odd, so the hand reaches
	// every page. New keys arrive all over the table, so ahead of a hand that moved sequentially
	// the table would fill up into one long run, which every removal would have to scan.
	handStride = 7
)

// makeRoom grows a key group's table or evicts from it until n more entries fit. It moves the entries
// of all tables.
func (c *Cache) makeRoom(g int, n uint32) {
	t := &c.store.tables[g]
	if t.array != nil {
		t.limit = c.cacheLimit(t.size)
	}
	if t.used+n > t.limit && n <= t.limit/2 && !c.mayGrow(g, n) {
		c.evictRound()
	}
	if t.used+n <= t.limit {
		return
	}
	want := t.used + n - t.limit
	if c.groups[g].vacant >= max(want, t.used/evictShare) {
		c.dropVacant(g)
		if t.used+n <= t.limit {
			return
		}
	}
	if c.mayGrow(g, n) {
		c.store.grow(g, n)
		return
	}
	c.store.stopDeltas()
	if t.array != nil {
		c.evict(g, max(want, min(evictTogether, t.used/evictShare)))
	}
	if t.used+n > t.limit {
		c.store.grow(g, n) // the batch alone exceeds the table
	}
}

// cacheLimit returns the number of entries that a table of the cache may hold at present. During a flush, dirty entries
// cannot be evicted, so the table may fill to a load factor of 0.75 instead of 0.7. A cache of 400,000 dirty entries then
// takes 28,000 more keys before the stage must wait. The arena has a reserve for the same purpose.
func (c *Cache) cacheLimit(positions uint32) uint32 {
	if c.lastFlush.inProgress() {
		return max(c.store.limit(positions), positions/4*3)
	}
	return c.store.limit(positions)
}

// mayGrow reports whether the share allows a table to grow for n more entries. The table may take the memory of a
// state by time, which shrinks before the next batch.
func (c *Cache) mayGrow(g int, n uint32) bool {
	more := c.store.bytesOf(c.store.grownTo(g, n)) - c.store.bytesOf(c.store.tables[g].positions())
	return c.share.Fits(more - int64(c.bytesByTime()))
}

// removeVacant is dropVacant for a table that is about to shrink. It leaves no position listed and no write open.
func (c *Cache) removeVacant(g int) {
	c.dropVacant(g)
	c.store.removeEmpties()
	c.commitEvictions()
}

// dropVacant removes the empty entries of a key group and writes their deletions to the tier.
func (c *Cache) dropVacant(g int) {
	if c.lastFlush.inProgress() {
		return
	}
	t := &c.store.tables[g]
	c.groups[g].vacant = 0
	for pos := uint32(0); pos < t.size && t.used > 0; pos++ {
		p := c.store.at(t, pos)
		if m := c.store.metaOf(p); *entry.Bits(p)&(entry.Used|entry.Present) == entry.Used && m.batch() != c.batch {
			c.evictAt(g, pos)
			pos-- // another entry may have moved here
		}
	}
}

// evict evicts or spills up to n entries of a key group's table, and returns their number. It waits for a
// flush in progress if there are not enough clean entries.
func (c *Cache) evict(g int, n uint32) uint32 {
	flushing := c.lastFlush.inProgress()
	evicted := c.advanceHand(g, n, flushing)
	if evicted < n && flushing {
		c.awaitFlush()
		evicted += c.advanceHand(g, n-evicted, false)
	}
	return evicted
}

// advanceHand moves the hand of a key group until n entries are evicted. It passes each page at
// most twice; on the second pass every entry outside the current batch is idle. If kept is true,
// dirty entries are not evicted.
func (c *Cache) advanceHand(g int, n uint32, kept bool) (evicted uint32) {
	t, b := &c.store.tables[g], &c.groups[g]
	if t.array == nil {
		return 0
	}
	if pages := len(t.array.pages); len(b.visited) != pages {
		b.visited, b.hand = make([]uint32, pages), 0
	}
	for left := 2 * t.size; left > 0 && evicted < n; left-- {
		pos := b.hand & (t.size - 1) // With a tier, the size is a power of 2.
		p := c.store.at(t, pos)
		switch m := c.store.metaOf(p); {
		case *entry.Bits(p)&(entry.Used|c.spared) != entry.Used || !c.isIdle(m, b.visited[pos>>pageShift]) || kept && c.isDirty(m):
		default:
			stays := c.spillIdle(g, pos, kept)
			if !c.isHeavy(p) {
				evicted++
				if !stays {
					c.evictAt(g, pos)
					continue // another entry may have moved here
				}
			}
		}
		b.hand = t.wrap(pos + 1)
		if b.hand&(pagePositions-1) == 0 {
			b.visited[pos>>pageShift] = c.batch
			b.hand = (b.hand + (handStride-1)*pagePositions) & (t.size - 1)
		}
	}
	return evicted
}

// spillIdle spills the collections of an idle entry, and reports whether the entry must stay. Spilling
// makes the entry dirty, so its eviction must wait for a flush in progress.
func (c *Cache) spillIdle(g int, pos uint32, flushing bool) (stays bool) {
	t := &c.store.tables[g]
	if c.spill == nil {
		return false
	}
	p := c.store.at(t, pos)
	c.store.preserveAt(g, t, pos)
	spilled := c.spillEntry(p, c.evictedLimit)
	if c.keepHeads && c.spill.Heads.Has(p) {
		return true
	}
	if spilled && flushing {
		c.awaitFlush()
	}
	return false
}

// isIdle reports whether no batch has used an entry since the hand passed. It compares ages, so the
// current batch is never idle, even after the counter wraps around.
func (c *Cache) isIdle(m *entryMeta, visited uint32) bool {
	return c.batch-m.batch() > c.batch-visited
}

// evictAt removes the entry at pos, and writes it to the tier if it is dirty.
func (c *Cache) evictAt(g int, pos uint32) {
	t := &c.store.tables[g]
	p := c.store.at(t, pos)
	c.store.preserveAt(g, t, pos)
	present := *entry.Bits(p) & entry.Present
	if c.store.cur.LargeMaps {
		c.keyBuf = c.appendRowKey(c.keyBuf[:0], g+c.store.groups.First, p, c.store.arena.View())
		c.large.set(c.keyBuf, largeRow{})
	}
	if m := c.store.metaOf(p); c.isDirty(m) {
		c.panicOnTierError(c.writeBack(g, p, m.seq&inTierBit != 0))
	}
	if present != 0 {
		c.groups[g].partial, c.written = true, true
		c.detachTimers(g, p)
	}
	c.store.clearFields(p)
	c.store.remove(g, t, pos)
	if c.changeBytes >= c.changeLimit() {
		c.commitEvictions()
	}
}

// writeBack adds the row of an entry or its deletion to the uncommitted evictions.
func (c *Cache) writeBack(g int, p entry.Ptr, deleted bool) (err error) {
	empty := *entry.Bits(p)&entry.Present == 0
	if empty && !deleted {
		return nil
	}
	if c.changes == nil {
		c.changes = c.tier.Change()
	}
	c.keyBuf = c.appendRowKey(c.keyBuf[:0], g+c.store.groups.First, p, c.store.arena.View())
	c.changeBytes += len(c.keyBuf)
	if empty {
		return c.changes.Delete(c.keyBuf)
	}
	if c.row, err = c.appendRow(c.row[:0], p, c.store.arena.View()); err != nil {
		return err
	}
	c.changeBytes += len(c.row)
	c.noteRow(len(c.row))
	return c.changes.Put(c.keyBuf, c.row)
}

// detachTimers makes the timer references of an evicted entry refer to its row.
func (c *Cache) detachTimers(g int, p entry.Ptr) {
	if !c.store.timed {
		return
	}
	for i := range c.store.domains {
		d := &c.store.domains[i]
		if d.field == nil || !d.field.Has(p) {
			continue
		}
		t := (*timers)(d.field.At(p))
		if *entry.Bits(p)&entry.Displaced != 0 {
			d.wheel.add(ref{t.ref, *entry.Hash(p), uint32(g)}) // rows are not displaced
		}
		c.countEvictedTimers(*entry.Hash(p), t.ref, 1)
		t.indexed = 0 // the reference stays live
	}
}

// commitEvictions commits the evicted rows to the tier.
func (c *Cache) commitEvictions() {
	if c.changes == nil {
		return
	}
	changes := c.changes
	c.changes, c.changeBytes = nil, 0
	c.panicOnTierError(changes.Commit())
}

// evictAll empties the cache, so that the next use of any key reads its row. With NoBudget, the
// smallest tables would otherwise hold all keys of a typical test.
func (c *Cache) evictAll() {
	c.store.stopDeltas()
	c.batch += batchStep // the last batch is over
	for g := range c.store.tables {
		if t := &c.store.tables[g]; t.used > 0 && t.displaced == 0 { // See endAdvance.
			c.evict(g, t.used)
		}
	}
	c.commitEvictions()
}

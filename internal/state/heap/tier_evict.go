package heap

import "github.com/weirstream/weir/internal/state/entry"

// Eviction uses the clock algorithm. A hand moves around the table of a key group and evicts the
// entries that no batch has used since the hand last passed their page. The hand records its visit
// per page and not in the entry, because a snapshot may be reading the entry.

const (
	// The clock evicts evictTogether entries from a table at a time, or 1/evictShare of a small table. A batch that
	// needs more gets more. Evicting only what it needs would cost a commit to the tier for every batch.
	evictTogether = 64
	evictShare    = 8
	// handStride is how many pages the hand advances at a time. It is odd, so the hand reaches
	// every page. New keys arrive all over the table, so ahead of a hand that moved sequentially
	// the table would fill up into one long run, which every removal would have to scan. The bound on memory needs the
	// stride too: with a stride of 1, the store of TestIdleStoreReturnsItsArena in package lsm keeps ten times its share.
	handStride = 7
)

// makeRoom grows a key group's table or evicts from it until n more entries fit. It moves the entries
// of all tables.
func (c *Cache) makeRoom(g int, n uint32) {
	t := &c.store.tables[g]
	if t.array != nil {
		t.limit = c.cacheLimit(t.size)
	}
	fits := func() bool { return t.used+n <= t.limit }
	// A round frees only a part of the table, so it cannot help a batch that needs most of it.
	isSmallBatch := n <= t.limit/2
	if !fits() && isSmallBatch && !c.mayGrow(g, n) {
		c.evictRound()
	}
	if fits() {
		return
	}
	want := t.used + n - t.limit
	// Vacant entries go before the table grows, or a job that deletes its keys would fill the cache with them. The scan
	// is worthwhile only if it frees a good part of the table.
	if c.groups[g].vacant >= max(want, t.used/evictShare) {
		c.dropVacant(g)
		if fits() {
			return
		}
	}
	if c.mayGrow(g, n) {
		c.store.grow(g, n)
		return
	}
	// A delta is written from the tables alone, and would miss the changes of an evicted entry.
	c.store.stopDeltas()
	if t.array != nil {
		c.evict(g, max(want, min(evictTogether, t.used/evictShare)), evictionPass{})
	}
	if !fits() {
		// The batch alone exceeds the table. Its entries must all be in memory, even beyond the share.
		c.store.grow(g, n)
	}
}

// cacheLimit returns the number of entries that a table of the cache may hold at present. During a flush, dirty entries
// cannot be evicted, so the table may fill to a load factor of 0.75 instead of 0.7. A cache of 400,000 dirty entries then
// takes 28,000 more keys before the stage must wait. The arena has a reserve for the same purpose. Without them, a full
// cache would stop for the whole flush; see TestFullCacheDoesNotWaitForAFlush of package lsm.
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
		// Nearly all vacant entries are dirty, so the scan would be in vain.
		return
	}
	t := &c.store.tables[g]
	// The count is an estimate, because a vacant entry may get state again. A scan is the chance to correct it.
	c.groups[g].vacant = 0
	for pos := uint32(0); pos < t.size && t.used > 0; {
		isVacant := *entry.Bits(c.store.at(t, pos))&(entry.Used|entry.Present) == entry.Used
		if isVacant && c.tryEvict(g, pos, evictionPass{}) == mayEvict {
			continue // Another entry may have moved here.
		}
		pos++
	}
}

// evict frees up to n entries of a key group's table by the clock, and returns their number. With pass.keepHeads, an
// entry that has only spilled counts too. evict sets pass.flushing itself.
func (c *Cache) evict(g int, n uint32, pass evictionPass) uint32 {
	pass.flushing = c.lastFlush.inProgress()
	freed := c.advanceHand(g, n, pass)
	if freed < n && pass.flushing {
		// The clean entries are not enough. The stage waits, because the alternative is to exceed the budget.
		c.awaitFlush()
		pass.flushing = false
		freed += c.advanceHand(g, n-freed, pass)
	}
	return freed
}

// advanceHand moves the hand of a key group until n entries are freed. It passes each page at most twice; on the
// second pass every entry outside the current batch is idle.
func (c *Cache) advanceHand(g int, n uint32, pass evictionPass) (freed uint32) {
	t, group := &c.store.tables[g], &c.groups[g]
	if t.array == nil {
		return 0
	}
	if pages := len(t.array.pages); len(group.visited) != pages {
		// The table has been resized, so its pages hold other entries.
		group.visited = make([]uint32, pages)
		group.hand = 0
	}
	for left := 2 * t.size; left > 0 && freed < n; left-- {
		pos := group.hand & (t.size - 1) // With a tier, the size is a power of 2.
		p := c.store.at(t, pos)
		if *entry.Bits(p)&entry.Used != 0 && c.isIdle(p, group.visited[pos>>pageShift]) {
			v := c.tryEvict(g, pos, pass)
			if v == mayEvict {
				freed++
				continue // Another entry may have moved here.
			}
			// Only a caller that wants memory and not positions sets keepHeads.
			if v == maySpill && pass.keepHeads {
				freed++
			}
		}
		group.hand = t.wrap(pos + 1)
		if group.hand&(pagePositions-1) == 0 {
			group.visited[pos>>pageShift] = c.batch
			group.hand = (group.hand + (handStride-1)*pagePositions) & (t.size - 1)
		}
	}
	return freed
}

// isIdle reports whether no batch has used an entry since the hand passed its page in the batch visited.
func (c *Cache) isIdle(p entry.Ptr, visited uint32) bool { return c.ageOf(p) > c.batch-visited }

// ageOf returns how long ago an entry was used, in units of Cache.batch. It is 0 for the entries of the current batch,
// and stays right when the counter wraps around.
func (c *Cache) ageOf(p entry.Ptr) uint32 { return c.batch - c.store.metaOf(p).batch() }

// evictAt removes the entry at pos, and writes it to the tier if it is dirty. Only tryEvict calls it, which has
// preserved the position.
func (c *Cache) evictAt(g int, pos uint32) {
	t := &c.store.tables[g]
	p := c.store.at(t, pos)
	present := *entry.Bits(p) & entry.Present
	if c.store.cur.LargeMaps {
		// Patches can follow a row only while the entry has the log of its changes.
		c.keyBuf = c.appendRowKey(c.keyBuf[:0], g+c.store.groups.First, p, c.store.arena.View())
		c.large.set(c.keyBuf, largeRow{})
	}
	if m := c.store.metaOf(p); c.isDirty(m) {
		c.panicOnTierError(c.writeBack(g, p, m.seq&inTierBit != 0))
	}
	if present != 0 {
		// From now on, a key that the table lacks may have a row.
		c.groups[g].partial = true
		c.written = true
		c.detachTimers(g, p)
	}
	c.store.clearFields(p)
	c.store.remove(g, t, pos)
	if c.changeBytes >= c.changeLimit() {
		c.commitEvictions()
	}
}

// writeBack adds the row of an entry or its deletion to the uncommitted evictions. mayHaveRow is false if the tier
// certainly has no row for the key.
func (c *Cache) writeBack(g int, p entry.Ptr, mayHaveRow bool) (err error) {
	empty := *entry.Bits(p)&entry.Present == 0
	if empty && !mayHaveRow {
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
			// The entry's reference leads to its secondary home, and is never looked up in the tier (mayBeInTier).
			d.wheel.add(ref{t.ref, *entry.Hash(p), uint32(g)})
		}
		c.countEvictedTimers(*entry.Hash(p), t.ref, 1)
		// Clearing the field must not count the reference as stale, because it now stands for the row.
		t.indexed = 0
	}
}

// commitEvictions commits the evicted rows to the tier.
func (c *Cache) commitEvictions() {
	if c.changes == nil {
		return
	}
	changes := c.changes
	// The fields are reset first, because a failed commit panics.
	c.changes = nil
	c.changeBytes = 0
	c.panicOnTierError(changes.Commit())
}

// evictAll evicts every entry that may be evicted, so that the next use of its key reads its row.
func (c *Cache) evictAll(pass evictionPass) {
	c.store.stopDeltas()
	c.unpinAll()
	for g := range c.store.tables {
		if used := c.store.tables[g].used; used > 0 {
			c.evict(g, used, pass)
		}
	}
	c.commitEvictions()
}

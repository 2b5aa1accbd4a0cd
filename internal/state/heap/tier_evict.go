package heap

import (
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
)

// Eviction uses the clock algorithm. A hand moves around the table of a key group and evicts the
// entries that no batch has used since the hand last passed their page. The hand records its visit
// per page and not in the entry, because a snapshot may be reading the entry.

const (
	// evictTogether is the minimum number of entries evicted from a table at a time. In a small
	// table the minimum is 1/evictShare of its entries.
	evictTogether = 64
	evictShare    = 8
	// 1/arenaReserve of a full arena is kept free.
	arenaReserve = 16
	// handStride is how many pages the hand advances at a time. It is odd, so the hand reaches
	// every page. New keys arrive all over the table, so ahead of a hand that moved sequentially
	// the table would fill up into one long run, which every removal would have to scan.
	handStride = 7
)

// makeRoom grows a key group's table or evicts from it until n more entries fit. It moves entries.
func (c *core) makeRoom(g int, n uint32) {
	t := &c.tables[g]
	if t.used+n <= t.limit {
		return
	}
	want := t.used + n - t.limit
	if c.cache.groups[g].vacant >= max(want, t.used/evictShare) {
		c.dropVacant(g)
		if t.used+n <= t.limit {
			return
		}
	}
	grown := c.bytesOf(c.grownTo(t, n))
	if c.cache.share.Fits(grown - c.bytesOf(t.positions())) {
		c.grow(g, n)
		return
	}
	c.stopDeltas()
	if t.array != nil {
		c.evict(g, max(want, min(evictTogether, t.used/evictShare)))
	}
	if t.used+n > t.limit {
		c.grow(g, n) // the batch alone exceeds the table
	}
}

// dropVacant removes the empty entries of a key group and writes their deletions to the tier.
func (c *core) dropVacant(g int) {
	if c.cache.lastFlush.inProgress() {
		return
	}
	t := &c.tables[g]
	c.cache.groups[g].vacant = 0
	for pos := uint32(0); pos <= t.mask && t.used > 0; pos++ {
		p := c.at(t, pos)
		if m := c.metaOf(p); *entry.Bits(p)&(entry.Used|entry.Present) == entry.Used && m.batch() != c.cache.batch {
			c.evictAt(g, pos)
			pos-- // another entry may have moved here
		}
	}
}

// evict evicts up to n entries from a key group's table. It waits for a flush in progress if there
// are not enough clean entries.
func (c *core) evict(g int, n uint32) {
	n -= c.advanceHand(g, n, c.cache.lastFlush.inProgress())
	if n > 0 && c.cache.lastFlush.inProgress() {
		c.awaitFlush()
		c.advanceHand(g, n, false)
	}
}

// advanceHand moves the hand of a key group until n entries are evicted. It passes each page at
// most twice; on the second pass every entry outside the current batch is idle. If kept is true,
// dirty entries are not evicted.
func (c *core) advanceHand(g int, n uint32, kept bool) (evicted uint32) {
	t, b := &c.tables[g], &c.cache.groups[g]
	if t.array == nil {
		return 0
	}
	if pages := len(t.array.pages); len(b.visited) != pages {
		b.visited, b.hand = make([]uint32, pages), 0
	}
	for left := 2 * (t.mask + 1); left > 0 && evicted < n; left-- {
		pos := b.hand & t.mask
		p := c.at(t, pos)
		if m := c.metaOf(p); *entry.Bits(p)&entry.Used != 0 && c.isIdle(m, b.visited[pos>>pageShift]) && !(kept && c.changed(m)) {
			c.evictAt(g, pos)
			evicted++
			continue // another entry may have moved here
		}
		b.hand = (pos + 1) & t.mask
		if b.hand&(pagePositions-1) == 0 {
			b.visited[pos>>pageShift] = c.cache.batch
			b.hand = (b.hand + (handStride-1)*pagePositions) & t.mask
		}
	}
	return evicted
}

// isIdle reports whether no batch has used an entry since the hand passed. It compares ages, so the
// current batch is never idle, even after the counter wraps around.
func (c *core) isIdle(m *entryMeta, visited uint32) bool {
	return c.cache.batch-m.batch() > c.cache.batch-visited
}

// evictAt removes the entry at pos, and writes it to the tier if it is dirty.
func (c *core) evictAt(g int, pos uint32) {
	t := &c.tables[g]
	p := c.at(t, pos)
	c.preserveAt(g, t, pos)
	present := *entry.Bits(p) & entry.Present
	var stored largeRow
	if b := &c.cache; c.cur.LargeMaps {
		b.keyBuf = c.appendRowKey(b.keyBuf[:0], g+c.groups.First, p, c.arena.View())
		stored = b.large.take(b.keyBuf)
	}
	if m := c.metaOf(p); c.changed(m) {
		c.panicOnTierError(c.writeBack(g, p, m.seq&inTierBit != 0, stored))
	}
	if present != 0 {
		c.cache.groups[g].partial, c.cache.written = true, true
		c.detachTimers(g, p)
	}
	for _, f := range c.fields {
		if present&f.Bit != 0 {
			f.Clear(p, c.arena)
		}
	}
	c.remove(g, t, pos)
}

// writeBack adds the row of an entry, a patch to its stored row, or its deletion to the uncommitted
// evictions.
func (c *core) writeBack(g int, p unsafe.Pointer, deleted bool, stored largeRow) (err error) {
	b := &c.cache
	empty := *entry.Bits(p)&entry.Present == 0
	if empty && !deleted {
		return nil
	}
	if b.changes == nil {
		b.changes = b.tier.Change()
	}
	b.keyBuf = c.appendRowKey(b.keyBuf[:0], g+c.groups.First, p, c.arena.View())
	if empty {
		return b.changes.Delete(b.keyBuf)
	}
	if b.row, err = c.appendPatch(b.row[:0], p, c.arena.View(), stored); err == nil && len(b.row) == 0 {
		b.row, err = c.appendRow(b.row, p, c.arena.View())
	}
	if err != nil {
		return err
	}
	return b.changes.Put(b.keyBuf, b.row)
}

// detachTimers makes the timer references of an evicted entry refer to its row.
func (c *core) detachTimers(g int, p unsafe.Pointer) {
	if !c.timed {
		return
	}
	for i := range c.domains {
		d := &c.domains[i]
		if d.field == nil || !d.field.Has(p) {
			continue
		}
		t := (*timers)(d.field.At(p))
		if *entry.Bits(p)&entry.Displaced != 0 {
			d.wheel.add(ref{t.ref, *entry.Hash(p), uint32(g)}) // rows are not displaced
		}
		t.indexed = 0 // the reference stays live
	}
}

// commitEvictions commits the evicted rows to the tier.
func (c *core) commitEvictions() {
	b := &c.cache
	if b.changes == nil {
		return
	}
	changes := b.changes
	b.changes = nil
	c.panicOnTierError(changes.Commit())
}

// trim evicts entries to free arena space if the store's share does not allow the arena to grow.
func (c *core) trim() {
	b := &c.cache
	needed := c.arena.Needed()
	if int64(needed) != b.arena {
		b.share.Add(int64(needed) - b.arena)
		b.arena = int64(needed)
	}
	if b.share.IsNone() {
		c.evictAll()
		return
	}
	const chunk = 64 << 10
	reserve := needed / arenaReserve
	if needed-c.arena.Live() >= reserve || b.share.Fits(int64(max(chunk, reserve))) {
		return
	}
	c.stopDeltas()
	b.batch += batchStep // the last batch is over
	for range 4 * len(c.tables) {
		g := b.turn
		b.turn = (b.turn + 1) % len(c.tables)
		if used := c.tables[g].used; used > 0 {
			c.evict(g, min(max(used/evictShare, 1), evictTogether))
		}
		if needed-c.arena.Live() >= reserve {
			break
		}
	}
	c.commitEvictions()
}

// evictAll empties the cache, so that the next use of any key reads its row. Without it, the
// smallest tables would hold all keys of a typical test.
func (c *core) evictAll() {
	c.stopDeltas()
	c.cache.batch += batchStep // the last batch is over
	for g := range c.tables {
		// Evicting a displaced entry adds a timer reference. If that happened after every step of an
		// advance, the advance might never end.
		if t := &c.tables[g]; t.used > 0 && t.displaced == 0 {
			c.evict(g, t.used)
		}
	}
	c.commitEvictions()
}

// bytesOf returns the memory of a table with this many positions.
func (c *core) bytesOf(positions uint32) int64 {
	return int64(positions)*int64(c.size) + int64(c.bytesPerPage())*int64(max(positions>>pageShift, 1))
}

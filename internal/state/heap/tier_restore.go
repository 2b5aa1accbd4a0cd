package heap

import "github.com/weirstream/weir/internal/state/entry"

// This file decides where the keys of a restored key group go: to the Diverter, into the table, or as rows into a
// bulk load of the tier. The keys arrive in the order of rows; see restore_values.go.

// Divert sets the Diverter of the restore. The store must have a tier and event timers.
func (c *core) Divert(d Diverter) { c.cache.diverter = d }

// SafeMemory returns the bytes that the store can expect to keep when the state of a number of equal stores exceeds
// their budget: half of an equal part. The store must have a tier.
func (c *core) SafeMemory(stores int) int64 {
	share := c.cache.share
	return max(share.Nominal(), share.Room()/2/int64(stores))
}

// beginGroup chooses the destination of the key group of table g. keys and size are as in snapshot.Loader.
func (c *Cache) beginGroup(g, keys int, size int64) error {
	if c.restored[g] { // An empty table does not prove that the key group is new: its keys may be in the tier.
		return errGroupTwice
	}
	c.restored[g] = true
	s := c.store
	inMemory := 2*int64(keys)*int64(s.size) + size // A table is about half full.
	switch {
	case c.diverter != nil && c.diverter.WantsGroup(s.load.group, inMemory):
		// Most keys leave the table at once, so it is not sized for them.
		s.load.diverter = c.diverter
	case c.admitGroup(keys, size):
		s.reserve(g, keys)
	default:
		return c.beginRows(s.load.group)
	}
	return nil
}

// admitGroup reports whether a key group fits in memory, and if so counts it as resident.
func (c *Cache) admitGroup(keys int, size int64) bool {
	s := c.store
	// Tables rarely shrink, so leave room for the key groups that have no table yet. Each has about
	// as many keys as this group.
	others := int64(len(s.tables)-1-c.resident) * int64(keys) * int64(s.size)
	// The limit on keys keeps the number of positions within a uint32.
	table := s.bytesOf(uint32(4 * min(keys, 1<<29)))
	if !c.share.Fits(table + 2*size + others) {
		return false
	}
	c.resident++
	return true
}

// beginRows begins a key group that goes to the tier.
func (c *Cache) beginRows(group int) error {
	s := c.store
	s.stopDeltas() // A delta is made from the tables, which will not have these keys.
	rows, err := c.tier.Load()
	if err != nil {
		return c.tierError(err)
	}
	s.load = groupLoad{rows: rows, scratch: make([]uint64, s.size/8)}
	c.continueRows(group)
	s.readTime()
	return nil
}

// continueRows makes the open bulk load take the keys of a later key group.
func (c *Cache) continueRows(group int) {
	c.store.load.group = group
	c.groups[group-c.store.groups.First].partial = true
	c.written = true
}

// putRestored writes the row of a scratch entry and frees its memory.
func (c *Cache) putRestored(p entry.Ptr) (err error) {
	s := c.store
	defer s.releaseKey(p)
	if *entry.Bits(p)&entry.Present == 0 { // All its state has expired.
		return nil
	}
	// The entry leaves memory as in an eviction, so its collections spill at the same size.
	c.spillEntry(p, c.evictedLimit)
	if c.row, err = c.appendRow(c.row[:0], p, s.arena.View()); err != nil {
		return err
	}
	// From now on its timers are found through the row.
	c.detachTimers(s.load.group-s.groups.First, p)
	s.clearFields(p)
	c.noteRow(len(c.row))
	s.load.bytes += len(c.row)
	c.keyBuf = c.appendRowKey(c.keyBuf[:0], s.load.group, p, s.arena.View())
	if err := s.load.rows.Put(c.keyBuf, c.row); err != nil {
		return c.tierError(err)
	}
	return nil
}

// endRestoredKey follows each key that goes into a table. The size of the key group was only an estimate, so eviction
// cannot always wait for its end.
func (c *Cache) endRestoredKey() {
	if c.isOverfull() {
		c.trim(evictionPass{})
	}
}

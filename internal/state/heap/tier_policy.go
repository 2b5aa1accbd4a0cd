package heap

import "github.com/weirstream/weir/internal/state/entry"

// This file says which entries may be evicted. Three loops select candidates: the clock (advanceHand), a round
// (evictOldest) and the removal of empty entries (dropVacant). Each passes its candidates to tryEvict, so all obey the
// same rules. To add a rule, add a case to verdictOn.
//
// A rule may keep any entry without making a result wrong. If too many stay, though, the table grows beyond the share
// (makeRoom) or the arena stays above its limit, so a rule should keep few entries, or keep them only for a while.

// evictionPass describes the circumstances in which a loop evicts.
type evictionPass struct {
	// flushing is true if a snapshot's flush is in progress.
	flushing bool
	// afterStep is true if such a pass can follow every step of an advance.
	afterStep bool
	// keepHeads is true if memory is short because of large collections, and not because of many keys.
	keepHeads bool
}

// verdict is what a pass may do with an entry.
type verdict uint8

const (
	// mustStay leaves the entry as it is.
	mustStay verdict = iota
	// maySpill keeps the entry in its table, but moves its large collections to the tier.
	maySpill
	// mayEvict removes the entry from its table.
	mayEvict
)

// verdictOn decides whether an entry may be evicted. The first case that applies wins, so the rules that correctness
// needs come first.
func (c *Cache) verdictOn(p entry.Ptr, pass evictionPass) verdict {
	bits := *entry.Bits(p)
	switch {
	case c.ageOf(p) == 0:
		// The current batch, or the current step of an advance, has pinned the entry and holds a pointer to it.
		return mustStay
	case pass.flushing && c.isDirty(c.store.metaOf(p)):
		// The flush writes the entry as it was at the barrier, and would overwrite the newer row of an eviction. A row
		// from after the barrier would also become part of the snapshot. A clean entry is dropped without a write.
		return mustStay
	case bits&entry.Present == 0:
		// The entry only waits for its deletion to be written. The rules below concern timers and large state.
		return mayEvict
	case pass.afterStep && bits&entry.Displaced != 0:
		// Evicting a displaced entry adds a timer reference (detachTimers), which may be due. If each step added as
		// many references as it handles, the advance would never end.
		return mustStay

	// The remaining rules only save time.
	case c.isHeavy(p):
		// The key has a large row, which would be written and loaded again for every batch. BenchmarkHeavyKey of
		// package lsm runs over 300 times as fast with this rule.
		return maySpill
	case pass.keepHeads && c.hasLargeCollection(p):
		// After the spill the entry is small, and while it is cached, appending to the collection needs no read. With
		// this rule, "orders -job buffer -keys 10000 -memory 64mb" of bench runs 1.4 times as fast.
		return maySpill
	}
	return mayEvict
}

// tryEvict does with the entry at pos what verdictOn allows, and returns the verdict. After mayEvict, another entry may
// have moved to pos.
func (c *Cache) tryEvict(g int, pos uint32, pass evictionPass) verdict {
	t := &c.store.tables[g]
	p := c.store.at(t, pos)
	v := c.verdictOn(p, pass)
	if v == mustStay {
		return v
	}
	c.store.preserveAt(g, t, pos)
	// A large collection gets rows of its own first, so that the next access of the key need not load it whole.
	spilled := c.spill != nil && c.spillEntry(p, c.evictedLimit)
	if v == maySpill {
		return v
	}
	if spilled && pass.flushing {
		// Spilling has made the entry dirty.
		c.awaitFlush()
	}
	c.evictAt(g, pos)
	return v
}

package heap

import "github.com/weirstream/weir/internal/state/entry"

// This file says which entries may be evicted. Three loops select candidates: the clock (advanceHand), a round
// (evictOldest) and the removal of empty entries (dropVacant). Each passes its candidates to tryEvict, so all obey the
// same rules. To add a rule, add a case to verdictOn. It can use the entry, and the cause of the pass.
//
// A rule may keep any entry without making a result wrong, but it should keep few entries, or keep them only for a
// while. Otherwise the table grows beyond the share (makeRoom), or the arena stays above its limit. Then each batch
// also scans the tables in vain, and waits for any flush in progress (evict).

// evictionCause is the reason for which a loop evicts. With the zero value, it makes room for keys, or brings the arena
// back to its limit after a batch, a checkpoint or a restore.
type evictionCause uint8

const (
	// forTimers brings the arena back to its limit after a step of an advance.
	forTimers evictionCause = iota + 1
	// forRecall shrinks the arena because the budget has recalled memory.
	forRecall
	// forHalving lets the entries fit in a table of half the size, because the budget has recalled memory.
	forHalving
)

// canFollowEveryStep reports whether an advance can be interrupted for this cause without end. The stage answers a
// recall between two steps too, and the budget may repeat it. A table, though, can be halved only a few times.
func (c evictionCause) canFollowEveryStep() bool { return c == forTimers || c == forRecall }

// evictionPass describes the circumstances in which a loop evicts.
type evictionPass struct {
	// cause is the only field that the caller of trim or evict chooses.
	cause evictionCause
	// flushing is true if a snapshot's flush is in progress. evict sets it; the other loops do not run during a flush.
	flushing bool
	// keepHeads is true if memory is short because of large collections, and not because of many keys. shrinkTo sets
	// it. A head is what a spilled collection leaves in its entry.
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
		// The current batch, or the current step of an advance, has pinned the entry and holds a pointer to it. A
		// pass between batches begins with unpinAll, so this rule keeps nothing from it.
		return mustStay
	case pass.flushing && c.isDirty(c.store.metaOf(p)):
		// The flush writes the entry as it was at the barrier, and would overwrite the newer row of an eviction. A row
		// from after the barrier would also become part of the snapshot. A clean entry is dropped without a write.
		return mustStay
	case bits&entry.Present == 0:
		// The entry only waits for its deletion to be written. The rules below concern timers and large state.
		return mayEvict
	case pass.cause.canFollowEveryStep() && bits&entry.Displaced != 0:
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

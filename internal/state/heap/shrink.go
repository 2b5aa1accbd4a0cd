package heap

import (
	"math"
	"slices"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
)

// This file returns the memory of a past peak. Removing a key only makes room for the next key of the same store. The
// memory leaves the store in these steps:
//
//  1. The store checks after each batch and each advance of time (maintain), and at each completed checkpoint (Tidy).
//  2. Three kinds of structure decide separately, each with a memory.Tide of its own: all tables together by their
//     keys, each timer wheel by its references, and the arena by its live bytes. A tide asks to shrink when the amount
//     has fallen by a third. If the amount grew back soon after the last fall, it must first stay low for a while, so
//     state that comes and goes with each watermark causes no resizing. Small structures never shrink.
//  3. A wheel then shrinks at once. The tables wait for canShrinkTables, and shrink a few at a time. The arena waits
//     until no snapshot is pending, and never moves a value (see memory.Arena.Tidy).
//  4. The freed memory goes to the pool, where other stores can use it. memory.Pool.TrimLater passes it on to the
//     system if much of it stays free.

const (
	// Tables of up to keptTables bytes do not shrink. With 128 key groups, the smallest tables take a quarter of that.
	keptTables = 256 << 10
	// After a batch, the store shrinks tables of about shrinkPositions positions, which takes a millisecond. Tidy may take
	// 64 times as long, because an operator without input gets only one call for each checkpoint.
	shrinkPositions, tidyPositions = 1 << 17, 1 << 23
)

// shrinking is the progress of shrinking the tables.
type shrinking struct {
	tide memory.Tide
	// credit counts the records and timers since the keys were last counted, which costs a step for each table.
	credit int
	// owed is the number of tables that are still to be checked, from the last to the first.
	owed int
}

// Tidy ends the current batch, and returns memory that the state no longer needs. Batches and timers do that too, so only
// a store without them depends on this call. It removes no state.
func (c *core) Tidy() {
	c.Release()
	// A tide counts a check that finds the amount unchanged as a long calm. Observing first makes each checkpoint such a
	// check. Otherwise a job with few batches between its checkpoints would keep a second peak for thousands of batches.
	c.shrinking.tide.Observe(c.keysWithState())
	// This much credit makes shrink count the keys now.
	c.shrink(len(c.tables), tidyPositions)
	c.tidyArena(evictionPass{})
}

// maintain follows a batch or an advance, which has handled a number of records or timers. pass applies if a
// cache must evict.
func (c *core) maintain(handled int, pass evictionPass) {
	// The call itself earns credit, so advances that fire no timer also lead to a count of the keys.
	c.shrink(handled+1, shrinkPositions)
	c.tidyArena(pass)
}

// tidyArena lets the arena return the memory of a past peak.
func (c *core) tidyArena(pass evictionPass) {
	if c.cache != nil {
		// A cache also has a limit for its arena, so it evicts before it tidies.
		c.cache.trim(pass)
	} else {
		c.arena.Tidy(math.MaxInt)
	}
}

// shrink shrinks the wheels and the tables if their contents have fallen. handled is added to the credit. positions
// bounds the work: the tables beyond it are left to later calls. No batch may be bound, because entries move.
func (c *core) shrink(handled, positions int) {
	freed := false
	// No snapshot reads a wheel, so the wheels need not wait as the tables do.
	for i := range c.domains {
		freed = c.domains[i].wheel.shrink() || freed
	}
	s := &c.shrinking
	s.credit += handled
	if s.credit >= len(c.tables) {
		s.credit = 0
		// The tide must see every count, also while the tables cannot shrink. It reports a fall until Shrunk is called,
		// so an obstacle only postpones the shrinking.
		hasFallen := s.tide.HasFallen(c.keysWithState())
		isWorthwhile := c.usage.arrays > keptTables
		if hasFallen && isWorthwhile && c.canShrinkTables() {
			s.tide.Shrunk()
			s.owed = len(c.tables)
		}
	}
	// The tables may be owed from an earlier call, and a snapshot may have begun since, so the obstacles are checked
	// again.
	for before := c.usage.arrays; s.owed > 0 && positions > 0 && c.canShrinkTables(); {
		s.owed--
		positions -= int(c.tables[s.owed].size)
		c.shrinkTable(s.owed)
		freed = freed || c.usage.arrays < before
	}
	if freed {
		c.reportUsage(0, 0)
		c.pool.TrimLater()
	}
}

// keysOf estimates the number of entries of a table that hold state. In the cache of a tier, the other entries are
// vacant: they only wait for their deletion to be written, and must not hide that the state has fallen.
func (c *core) keysOf(g int) uint32 {
	used := c.tables[g].used
	if c.cache == nil {
		return used
	}
	return used - min(used, c.cache.vacantIn(g))
}

// keysWithState is the sum of keysOf.
func (c *core) keysWithState() (n uint64) {
	for g := range c.tables {
		n += uint64(c.keysOf(g))
	}
	return n
}

// canShrinkTables reports whether the entries may move to smaller arrays now.
func (c *core) canShrinkTables() bool {
	// A sweep that is behind has emptied only a part of its table. Positions are in hash order, so the remaining keys
	// would not fit into their part of a smaller table.
	if slices.ContainsFunc(c.sweeps, func(s *sweep) bool { return s.behind }) {
		return false
	}
	// Reads of a lenient field return expired values until they are removed. Smaller tables would remove them sooner,
	// by a sweep or by an eviction, and so change results. The tables of such a store never shrink.
	if slices.ContainsFunc(c.fields, func(f *entry.Field) bool { return f.Lenient }) {
		return false
	}
	// A pending snapshot would keep the old arrays, so shrinking would take more memory instead of less.
	if len(c.pending) > 0 {
		return false
	}
	// A drain that is in progress continues at a position of the current array.
	return c.drain == drainState{}
}

// shrinkTable gives a table the size for a quarter more keys than it has, if that is smaller.
func (c *core) shrinkTable(g int) {
	t := &c.tables[g]
	sizeWith := func(keys uint32) uint32 { return c.sizeFor(g, 0, keys+keys/4) }
	keys := c.keysOf(g)
	hasVacant := keys < t.used
	// Dropping the vacant entries of a cache writes to the tier, so it happens only if the table can then shrink.
	if hasVacant && sizeWith(keys) < t.positions() {
		c.cache.removeVacant(g)
	}
	// All entries move, including any vacant entries that could not be dropped.
	size := sizeWith(t.used)
	if size >= t.positions() {
		return
	}
	// Both arrays exist for a moment. A job that has used up its budget must not fail for that, so the
	// table then keeps its size.
	if a, err := c.allocArray(size); err == nil {
		c.moveTo(g, a)
	}
}

package heap

import (
	"math"
	"slices"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
)

// This file returns the memory of the tables and the timer wheels after a peak. A memory.Tide decides when, for each of
// them and for the arena, so that state which comes and goes with each watermark does not resize them every time.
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
	c.shrinking.tide.Observe(c.keysWithState()) // Otherwise the tide would take this call for the last batch.
	c.shrink(len(c.tables), tidyPositions)
	c.tidyArena()
}

// maintain follows a batch or an advance, which has handled a number of records or timers.
func (c *core) maintain(handled int) {
	c.shrink(handled+1, shrinkPositions)
	c.tidyArena()
}

func (c *core) tidyArena() {
	if c.cache.tier != nil {
		c.trim()
	} else {
		c.arena.Tidy(math.MaxInt)
	}
}

// shrink shrinks the wheels, and tables of about a number of positions, if their contents have fallen. No batch may be bound.
func (c *core) shrink(handled, positions int) {
	freed := false
	for i := range c.domains {
		freed = c.domains[i].wheel.shrink() || freed
	}
	s := &c.shrinking
	s.credit += handled
	if s.credit >= len(c.tables) {
		s.credit = 0
		if s.tide.HasFallen(c.keysWithState()) && c.usage.arrays > keptTables && c.canShrinkTables() {
			s.tide.Shrunk()
			s.owed = len(c.tables)
		}
	}
	for before := c.usage.arrays; s.owed > 0 && positions > 0 && c.canShrinkTables(); {
		s.owed--
		positions -= int(c.tables[s.owed].size)
		c.shrinkTable(s.owed)
		freed = freed || c.usage.arrays < before
	}
	if freed {
		c.reportUsage(0, 0)
		c.pool.Trim()
	}
}

// keysOf estimates the number of entries of a table that do not merely wait for their deletion to be written.
func (c *core) keysOf(g int) uint32 {
	used := c.tables[g].used
	if c.cache.tier == nil {
		return used
	}
	return used - min(used, c.cache.groups[g].vacant)
}

// keysWithState is the sum of keysOf.
func (c *core) keysWithState() (n uint64) {
	for g := range c.tables {
		n += uint64(c.keysOf(g))
	}
	return n
}

// canShrinkTables is false while a snapshot would keep the old arrays, and during a drain, which relies on positions. A
// sweep that is behind has emptied only a part of its table, and the rest would not fit into its part of a smaller one.
// Smaller tables would also remove the expired values of a lenient field sooner, by a sweep or by an eviction.
func (c *core) canShrinkTables() bool {
	if slices.ContainsFunc(c.sweeps, func(s *sweep) bool { return s.behind }) {
		return false
	}
	if slices.ContainsFunc(c.fields, func(f *entry.Field) bool { return f.Lenient }) {
		return false
	}
	return len(c.pending) == 0 && c.drain == drainState{}
}

// shrinkTable gives a table the size for a quarter more keys than it has, if that is smaller.
func (c *core) shrinkTable(g int) {
	t := &c.tables[g]
	sizeWith := func(keys uint32) uint32 { return c.sizeFor(g, 0, keys+keys/4) }
	if keys := c.keysOf(g); keys < t.used && sizeWith(keys) < t.positions() {
		c.dropVacant(g)
		c.removeEmpties()
		c.commitEvictions()
	}
	size := sizeWith(t.used)
	if size >= t.positions() {
		return
	}
	// Both arrays exist for a moment. A job that has used up its budget must not fail for that.
	if a, err := c.allocArray(size); err == nil {
		c.moveTo(g, a)
	}
}

package heap

import "math/bits"

// This file decides the sizes of tables.
//
// A table that has just doubled is only 35 % full, and since all key groups have about the same number of keys, all tables
// double at the same time. That is fast and harmless while the state is small. Large tables grow by a fifth instead, and
// each key group has its own sequence of sizes. Together they are then about 68 % full at any number of keys, and a
// snapshot keeps only the old arrays of the few tables that grow while it is written. In return, an entry is copied five
// times on average and not twice, in passes that read and write memory in order.

const (
	// largeTables is the size in bytes, over all key groups of an operator, from which tables are large. It does not
	// depend on the parallelism.
	largeTables = 64 << 20
	// With Options.Dense, a table is also large from largeDenseTable positions on.
	largeDenseTable = 256
	// growthShare is the inverse of the share by which a large table grows.
	growthShare = 5
	// growthPhases is the number of different sequences of sizes.
	growthPhases = 64
)

// limit returns the number of keys that a table holds before it grows: a load factor of 0.7, or of 0.75 if the
// table is large, or of 0.78 if it is also dense. Above that, many keys would be further than maxProbe from their homes.
func (c *core) limit(positions uint32) uint32 {
	switch large := c.isLarge(positions); {
	case large && c.dense:
		return positions / 32 * 25
	case large:
		return positions / 4 * 3
	}
	return uint32(uint64(positions) * 7 / 10)
}

// isLarge is false for the cache of a tier, whose share bounds its memory.
func (c *core) isLarge(positions uint32) bool {
	return positions >= c.largeTable && c.cache == nil
}

// grownTo returns the size that grow(group, n) would give the table.
func (c *core) grownTo(group int, n uint32) uint32 {
	t := &c.tables[group]
	return c.sizeFor(group, t.positions(), t.used+n)
}

// sizeFor returns the first size after positions that holds a number of keys.
func (c *core) sizeFor(group int, positions, keys uint32) uint32 {
	positions = c.nextSize(group, positions)
	for c.limit(positions) < keys {
		positions = c.nextSize(group, positions)
	}
	return positions
}

// nextSize returns the size to which a table grows.
func (c *core) nextSize(group int, positions uint32) uint32 {
	switch {
	case c.isLarge(positions):
		step := positions / growthShare
		if positions == c.largeTable { // The sequences of the key groups part here.
			step += step * (uint32(c.groups.First+group) % growthPhases) / growthPhases
		}
		return wholePages(positions + step)
	case c.dense && positions >= minPositions && positions != pagePositions:
		// A dense table stops halfway to each power of 2, unless that would be a page and a half.
		return positions + 1<<(bits.Len32(positions)-2)
	}
	return max(2*positions, minPositions)
}

// firstLargeSize returns the number of positions from which a table is large, a power of 2.
func firstLargeSize(entrySize uintptr, keyGroups int) uint32 {
	positions := uint32(largeTables / uintptr(keyGroups) / entrySize)
	return max(uint32(1)<<bits.Len32(positions), pagePositions)
}

func wholePages(positions uint32) uint32 {
	return (positions + pagePositions - 1) &^ (pagePositions - 1)
}

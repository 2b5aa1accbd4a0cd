package heap

import (
	"encoding/binary"
	"math"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// This file decides when a collection moves to rows of its own (package spill). No collection spills
// while all state fits in memory. Afterwards a collection spills if its key is evicted, if it grows while
// the arena is over its limit, or if it is too large for the row of its key.
const (
	// A collection of up to these sizes stays in the row of its key. The second size applies to the shapes
	// without a tail, whose every access reads the tier once they have spilled.
	minSpilledTail  = 1 << 10
	minSpilledWhole = 4 << 10
	// A row, a batch of entries and the buffer of writes may each take 1/bufferShare of the store's
	// nominal memory, within these bounds.
	bufferShare = 8
	minBuffer   = 256 << 10
	maxBuffer   = 64 << 20
	// While the arena allocates as much as a buffer holds, about sizeChecks growing collections are measured.
	sizeChecks = 8
)

// BufferBytes implements snapshot.Loader.
func (c *core) BufferBytes() int {
	if c.cache.tier == nil {
		return maxBuffer / 2
	}
	return int(min(max(c.cache.share.Nominal()/bufferShare, minBuffer), maxBuffer))
}

// commitBytes returns the size at which writes are committed to the tier. It is a small part of a memtable.
func (c *core) commitBytes() int { return min(c.BufferBytes()/16, 256<<10) }

// evictedLimit returns the size above which a collection spills when memory is short.
func (c *core) evictedLimit(f *entry.Field, _ entry.Ptr) int {
	switch {
	case c.cache.share.IsNone():
		return -1
	case f.Collection.Shape.HasTail():
		return minSpilledTail
	}
	return minSpilledWhole
}

// cachedLimit returns the size above which a collection of an entry in use spills.
func (c *core) cachedLimit(f *entry.Field, p entry.Ptr) int {
	switch {
	case c.isOverfull():
		return c.evictedLimit(f, p)
	case f.Spilled(p) > 0:
		return snapshot.PieceBytes
	case c.writesRows():
		return c.BufferBytes()
	case f.Collection.Shape.HasTail(): // Its block must be able to double.
		return max((c.arenaLimit()-c.arena.Live())/2, c.BufferBytes())
	}
	return math.MaxInt
}

// isOverfull reports whether the arena has outgrown its limit since the last trim.
func (c *core) isOverfull() bool {
	return c.cache.share.IsNone() || c.arena.Live() > c.arenaLimit()+c.BufferBytes()
}

// writesRows reports whether snapshots may write dirty entries as rows.
func (c *core) writesRows() bool { return c.cache.written || c.cache.alwaysFlush && !c.delta.on }

// shouldSpill reports whether a field of an entry can spill and is above its limit.
func (c *core) shouldSpill(f *entry.Field, p entry.Ptr, limit func(*entry.Field, entry.Ptr) int) bool {
	if f.Spill == nil || !f.Has(p) || f.Collection.Busy != nil && f.Collection.Busy() {
		return false
	}
	n := limit(f, p)
	return n < math.MaxInt && f.Exceeds(p, c.arena.View(), n)
}

// spillEntry spills the collections of an entry that are above their limit, and reports whether there were
// any. The entry must be preserved.
func (c *core) spillEntry(p entry.Ptr, limit func(*entry.Field, entry.Ptr) int) (spilled bool) {
	for _, f := range c.fields {
		if c.shouldSpill(f, p, limit) {
			c.markChanged(p)
			f.Spill.Flush(p)
			spilled = true
		}
	}
	return spilled
}

// finishSpills prepares the spilled collections for a barrier. Before the first snapshot that writes rows,
// it spills the collections that have grown too large for a row.
func (c *core) finishSpills() {
	b := &c.cache
	if !b.measured && c.writesRows() {
		b.measured = true
		for g := range c.tables {
			for t, pos := &c.tables[g], uint32(0); pos < t.positions(); pos++ {
				if p := c.at(t, pos); *entry.Bits(p)&entry.Used != 0 {
					c.preserveAt(g, t, pos)
					c.spillEntry(p, c.cachedLimit)
				}
			}
		}
	}
	if b.spill.Table.Uncommitted() > 0 {
		c.commitSpills()
	}
}

// commitSpills commits the buffered rows of collections, after any flush in progress.
func (c *core) commitSpills() {
	c.cache.lastFlush.wait()
	c.panicOnTierError(c.cache.spill.Table.Commit())
}

// spillHost implements spill.Host.
type spillHost struct{ *core }

// Grown measures a collection at random intervals of allocated bytes, because that takes linear time. So
// the chance that a collection is measured is proportional to its growth.
func (c spillHost) Grown(f *entry.Field, p entry.Ptr) {
	b := &c.cache
	if c.arena.Allocated() < b.nextCheck {
		return
	}
	if c.shouldSpill(f, p, c.cachedLimit) {
		f.Spill.Flush(p)
	}
	if !c.isOverfull() {
		b.nextCheck = c.arena.Allocated() + b.random.Uint64()%uint64(2*c.BufferBytes()/sizeChecks)
	}
}

func (c spillHost) Wrote() {
	b := &c.cache
	c.stopDeltas()
	b.written = true
	if n := b.spill.Table.Uncommitted(); n >= c.commitBytes() && (n >= c.BufferBytes() || !b.lastFlush.inProgress()) {
		c.commitSpills()
	}
}

func (c spillHost) Check(err error) { c.panicOnTierError(err) }

func (c spillHost) AppendOwner(dst []byte, p entry.Ptr) []byte {
	return c.appendRowKey(dst, keygroup.Group(*entry.Hash(p), c.max), p, c.arena.View())
}

func (c spillHost) WithOwner(rowKey []byte, fn func(p entry.Ptr)) {
	c.panicOnTierError(c.bindKey(rowKey[prefixBytes:]))
	c.bind([]uint32{binary.BigEndian.Uint32(rowKey[groupBytes:])})
	fn(c.ptrs[0])
	c.open, c.keys = false, encodedKeys{}
	c.empties = append(c.empties, c.locationOf(c.ptrs[0]))
	c.removeEmpties()
}

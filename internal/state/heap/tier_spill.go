package heap

import (
	"encoding/binary"
	"math"
	"slices"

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
	if c.cache == nil {
		return maxBuffer / 2
	}
	return c.cache.bufferBytes()
}

// bufferBytes returns the size that a row, a batch of entries and the buffer of writes may each have.
func (c *Cache) bufferBytes() int {
	return int(min(max(c.share.Nominal()/bufferShare, minBuffer), maxBuffer))
}

// commitBytes returns the size at which writes are committed to the tier. It is a small part of a memtable. The table
// of spilled collections may collect more.
func (c *Cache) commitBytes() int { return min(c.bufferBytes()/16, 256<<10) }

// evictedLimit returns the size above which a collection spills when memory is short.
func (c *Cache) evictedLimit(f *entry.Field, _ entry.Ptr) int {
	switch {
	case c.share.IsNone():
		// Tests use NoBudget to make every collection spill.
		return -1
	case f.Collection.Shape.HasTail():
		return minSpilledTail
	}
	return minSpilledWhole
}

// cachedLimit returns the size above which a collection of an entry in use spills.
func (c *Cache) cachedLimit(f *entry.Field, p entry.Ptr) int {
	switch {
	case c.isOverfull():
		return c.evictedLimit(f, p)
	case f.Spilled(p) > 0:
		// The collection is on disk already, so a long tail in memory would gain nothing.
		return snapshot.PieceBytes
	case c.writesRows():
		// A flush encodes the whole row in memory.
		return c.bufferBytes()
	case f.Collection.Shape.HasTail():
		// The collection is one block, which must be able to double within the arena's limit.
		return max((c.arenaLimit()-c.store.arena.Live())/2, c.bufferBytes())
	}
	// All state fits in memory, and no row will be written.
	return math.MaxInt
}

// isOverfull reports whether the arena has outgrown its limit since the last trim.
func (c *Cache) isOverfull() bool {
	return c.share.IsNone() || c.store.arena.Live() > c.arenaLimit()+c.bufferBytes()
}

// writesRows reports whether snapshots may write dirty entries as rows.
func (c *Cache) writesRows() bool { return c.written || c.storesFiles() }

// storesFiles reports whether snapshots go through the tier even if it is empty. While deltas are possible, they are
// cheaper than the tier's files.
func (c *Cache) storesFiles() bool { return c.alwaysFlush && !c.store.delta.on }

// shouldSpill reports whether a field of an entry can spill and is above its limit.
func (c *Cache) shouldSpill(f *entry.Field, p entry.Ptr, limit func(*entry.Field, entry.Ptr) int) bool {
	if f.Spill == nil || !f.Has(p) {
		return false
	}
	if f.Collection.Busy != nil && f.Collection.Busy() {
		// An iteration is reading the elements in memory.
		return false
	}
	n := limit(f, p)
	return n < math.MaxInt && f.Exceeds(p, c.store.arena.View(), n)
}

// hasLargeCollection reports whether a collection of an entry has spilled, or would spill at an eviction.
func (c *Cache) hasLargeCollection(p entry.Ptr) bool {
	if c.spill.Heads.Has(p) {
		return true
	}
	return slices.ContainsFunc(c.store.fields, func(f *entry.Field) bool { return c.shouldSpill(f, p, c.evictedLimit) })
}

// spillEntry spills the collections of an entry that are above their limit, and reports whether there were
// any. The entry must be preserved.
func (c *Cache) spillEntry(p entry.Ptr, limit func(*entry.Field, entry.Ptr) int) (spilled bool) {
	for _, f := range c.store.fields {
		if c.shouldSpill(f, p, limit) {
			c.store.markChanged(p)
			f.Spill.Flush(p)
			spilled = true
		}
	}
	return spilled
}

// finishSpills prepares the spilled collections for a barrier. Before the first snapshot that writes rows,
// it spills the collections that have grown too large for a row.
func (c *Cache) finishSpills() {
	if c.spill == nil {
		return
	}
	if !c.measured && c.writesRows() {
		c.measured = true
		for g := range c.store.tables {
			for t, pos := &c.store.tables[g], uint32(0); pos < t.positions(); pos++ {
				if p := c.store.at(t, pos); *entry.Bits(p)&entry.Used != 0 {
					c.store.preserveAt(g, t, pos)
					c.spillEntry(p, c.cachedLimit)
				}
			}
		}
	}
	// The snapshot sees only committed rows.
	if c.spill.Table.Uncommitted() > 0 {
		c.commitSpills()
	}
}

// commitSpills commits the buffered rows of collections, after any flush in progress.
func (c *Cache) commitSpills() {
	// Rows from after the barrier must not become part of the snapshot that is being flushed.
	c.lastFlush.wait()
	c.panicOnTierError(c.spill.Table.Commit())
}

// spillHost implements spill.Host.
type spillHost struct{ *Cache }

// Grown measures a collection at random intervals of allocated bytes, because that takes linear time. So
// the chance that a collection is measured is proportional to its growth.
func (c spillHost) Grown(f *entry.Field, p entry.Ptr) {
	if c.store.arena.Allocated() < c.nextCheck {
		return
	}
	if c.shouldSpill(f, p, c.cachedLimit) {
		f.Spill.Flush(p)
	}
	// An overfull arena cannot wait for chance, so every collection that grows is measured.
	if !c.isOverfull() {
		c.nextCheck = c.store.arena.Allocated() + c.random.Uint64()%uint64(2*c.bufferBytes()/sizeChecks)
	}
}

func (c spillHost) Wrote() {
	c.store.stopDeltas()
	c.written = true
	n := c.spill.Table.Uncommitted()
	if n < c.commitBytes() || c.spill.Table.IsCollecting() {
		return
	}
	// A commit would wait for a flush in progress, so it is put off until the buffer is full.
	if n >= c.bufferBytes() || !c.lastFlush.inProgress() {
		c.commitSpills()
	}
}

func (c spillHost) Check(err error) { c.panicOnTierError(err) }

func (c spillHost) AppendOwner(dst []byte, p entry.Ptr) []byte {
	return c.appendRowKey(dst, keygroup.Group(*entry.Hash(p), c.store.max), p, c.store.arena.View())
}

func (c spillHost) WithOwner(rowKey []byte, fn func(p entry.Ptr)) {
	c.panicOnTierError(c.store.bindKey(rowKey[prefixBytes:]))
	c.store.bind([]uint32{binary.BigEndian.Uint32(rowKey[groupBytes:])}, bindAll)
	fn(c.store.ptrs[0])
	// The batch is ended by hand, because Release would begin another sweep inside the one that called.
	c.store.open = false
	c.store.keys = encodedKeys{}
	c.store.empties = append(c.store.empties, c.store.locationOf(c.store.ptrs[0]))
	c.store.removeEmpties()
}

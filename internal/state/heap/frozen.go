package heap

import (
	"slices"
	"sync/atomic"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/keylog"
	"github.com/weirstream/weir/internal/state/memory"
)

// Frozen is a snapshot of a store: its state as of a barrier. Any goroutine may use it, but only
// one at a time. The store keeps running meanwhile.
type Frozen struct {
	core *core
	seq  uint32
	// expiry is that of the cursor at the barrier. State that had expired by then is not encoded.
	expiry entry.Expiry
	view   memory.View
	// captures holds the tables, indexed by key group relative to the range's first. A capture's
	// array is nil if the key group never had a key.
	captures []capture
	// finished is the number of leading captures whose saved entries are freed. It belongs to the stage.
	finished int
	scratch  *scratch
	// floor is the oldest snapshot against which a delta can be written, and earlier and removed list the keys
	// removed since then. See deltaTracker.
	floor   uint32
	earlier earlierRemovals
	removed []*removals
	// touched is the number of snapshots taken before the state was last accessed.
	touched uint32
	bytes   int64
	// rewriteTimes are those of the barrier.
	rewriteTimes rewriteTimes
	// largeMaps is false if no entry has a large map.
	largeMaps bool
	// byTime is nil unless AddByTime was called.
	byTime FrozenByTime
	// logs is indexed like captures. It is nil unless the store has logs.
	logs []keylog.Frozen
	// flush is nil if the tables hold all state.
	flush *dirtyFlush
	// released is set last by Release; ended guards against a second call.
	released, ended atomic.Bool
}

// capture is a table as part of a snapshot.
type capture struct {
	array *array
	// used and displaced count the entries.
	used, displaced uint32
	// read is the number of pages that the encoder has finished.
	read atomic.Uint32
	// saved is nil until the stage writes to a position that the encoder has not reached.
	saved atomic.Pointer[savedEntries]
}

// snapshots is the stage's bookkeeping of pending snapshots.
type snapshots struct {
	// seq numbers the snapshots.
	seq     uint32
	pending []*Frozen
	// copies holds the saved entries. It is nil before the first, and empty while no snapshot is pending.
	copies *memory.Arena

	// holders counts the store and its unreleased snapshots. The last holder to leave frees the
	// memory.
	holders atomic.Int32
}

// Freeze ends the current batch and captures the state for a snapshot. Without a tier, its cost
// depends only on the number of key groups. The caller must release every Frozen.
func (c *core) Freeze() *Frozen {
	c.Release()
	if c.cache != nil {
		c.cache.finishSpills()
	}
	// The snapshot omits what has expired at the barrier, however late it is encoded.
	c.readTime()
	// From here on, changes are marked with the number of this snapshot, and so belong to the next delta.
	c.seq++
	c.holders.Add(1)
	f := &Frozen{core: c, seq: c.seq, expiry: c.cur.Expiry(), view: c.arena.Freeze(), captures: make([]capture, len(c.tables))}
	f.largeMaps = c.cur.LargeMaps
	f.rewriteTimes = c.rewrites.times
	if c.delta.on {
		f.removed, f.floor = c.endInterval()
		f.earlier = c.delta.earlier
		f.touched = c.delta.touched
		f.bytes = c.liveBytes()
	}
	for i := range c.tables {
		if t := &c.tables[i]; t.array != nil {
			// The reference keeps the array alive if the table is resized.
			t.array.refs++
			p := &f.captures[i]
			p.array = t.array
			p.used = t.used
			p.displaced = t.displaced
		}
	}
	if c.logs != nil {
		f.logs = c.logs.freeze()
	}
	if c.cache != nil {
		// If some state is only in the tier, the snapshot writes its dirty entries there and is read from the tier.
		f.flush = c.cache.startFlush()
	}
	c.pending = append(c.pending, f)
	return f
}

// Operator returns the operator's id.
func (f *Frozen) Operator() string { return f.core.operator }

// Groups returns the key groups of the snapshot.
func (f *Frozen) Groups() keygroup.Range { return f.core.groups }

// Release ends the snapshot, whether or not it was encoded. Any goroutine may call it, but not
// while EncodeGroup runs. The store reclaims the memory at its next Bind, Release or Freeze.
// Further calls do nothing.
func (f *Frozen) Release() {
	if !f.ended.CompareAndSwap(false, true) {
		return
	}
	c := f.core
	if s := f.flush; s != nil {
		if !s.begun {
			// The stage and later flushes must not wait for a flush that will never run.
			s.skip()
		}
		if s.snap != nil {
			s.snap.Close()
		}
		if s.files != nil {
			s.files.Close()
		}
	}
	if f.byTime != nil {
		f.byTime.Release()
		f.byTime = nil
	}
	if f.scratch != nil {
		f.scratch.logged.Release()
		scratches.Put(f.scratch)
		f.scratch = nil
	}
	// While the store is open, only the stage may free the snapshot's arrays and blocks. The flag lets it do so in
	// reclaim, so it is set after their last use.
	f.released.Store(true)
	c.unref()
}

// unref drops the hold of the store or of a snapshot. The last call frees the memory and closes the
// tier.
func (c *core) unref() {
	if c.holders.Add(-1) > 0 {
		return
	}
	// The store is closed and every snapshot is released, so this goroutine is the only one left, whichever it is.
	for _, f := range c.pending {
		c.thaw(f)
	}
	for i := range c.tables {
		if a := c.tables[i].array; a != nil {
			c.drop(a)
		}
	}
	for d := range c.domains {
		c.domains[d].wheel.close()
	}
	if c.cache != nil {
		c.cache.closeTier()
	}
	if c.copies != nil {
		c.copies.Close()
	}
	if c.logs != nil {
		c.logs.close()
	}
	c.arena.Close()
	c.closeUsage()
}

// reclaim frees the memory of snapshots that have been released or flushed, and the saved entries that
// the others have read.
func (c *core) reclaim() {
	c.pending = slices.DeleteFunc(c.pending, func(f *Frozen) bool {
		// A flushed snapshot reads only the tier from now on, so it frees its memory before it is released.
		flushed := f.isFlushed()
		if !flushed && !f.released.Load() {
			c.freeFinished(f)
			return false
		}
		if flushed {
			c.cache.recordFlush(f)
		}
		c.thaw(f)
		return true
	})
	// The memory of the copies returns to the pool between snapshots. A closed arena can be used again.
	if len(c.pending) == 0 && c.copies != nil {
		c.copies.Close()
	}
}

// thaw frees what only the snapshot f has kept: its saved entries, old arrays and old arena blocks.
func (c *core) thaw(f *Frozen) {
	c.arena.Thaw(f.view)
	for i := range f.captures {
		if p := &f.captures[i]; p.array != nil {
			c.freeSaved(p)
			c.drop(p.array)
		}
	}
	f.captures = nil
}

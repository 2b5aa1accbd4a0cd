package heap

import (
	"github.com/weirstream/weir/internal/state/entry"
)

// A snapshot's flush needs only the dirty entries, which may be a small fraction. So each page of
// the cache has a bitmap with one bit per position. The bit of every dirty entry is set; other bits
// may be set too. Only positions with a set bit are scanned. The stage sets the bit only of a
// position that it has preserved, and an encoder clears the bits only of other positions.

// allPositions returns a bitmap with the bit of every position of a page set.
func (a *array) allPositions() uint64 { return 1<<min(pagePositions, a.size) - 1 }

// markDirty records that the entry at pos may be dirty.
func (a *array) markDirty(pos uint32) {
	bit := uint64(1) << (pos % pagePositions)
	// An atomic read is much cheaper than an atomic write, and the bit is often set already.
	if a.dirty != nil && a.dirty[pos>>pageShift].Load()&bit == 0 {
		a.dirty[pos>>pageShift].Or(bit)
	}
}

// isDirty reports whether an entry may differ from its row in the tier.
func (c *Cache) isDirty(m *entryMeta) bool { return m.changedSince(c.flushed) }

// markNew initializes the metadata of a new entry, which belongs to the current batch.
func (c *Cache) markNew(p entry.Ptr) { *c.store.metaOf(p) = entryMeta{use: c.batch, seq: c.store.seq} }

// markUsed marks an entry as changed and as used by the current batch. It must be preserved.
func (c *Cache) markUsed(p entry.Ptr) {
	m := c.store.metaOf(p)
	if m.seq&^inTierBit != c.store.seq {
		c.store.markChanged(p)
	}
	m.use = c.batch | m.heat()
}

// noteChange updates the dirty bit and the heat of an entry, before its first change since the last barrier is marked.
func (c *Cache) noteChange(p entry.Ptr) {
	if c.lastFlush == nil {
		// Only a flush clears dirty bits or looks at the heat.
		return
	}
	s := c.store
	m := s.metaOf(p)
	// An entry that is still hot counts as dirty for every flush so far, so none of them has cleared its bit.
	if !m.changedSince(s.seq) {
		at := s.locationOf(p)
		s.tables[at.group].array.markDirty(at.pos)
	}
	// The heat rises if the entry changed, or was hot, in the previous interval too. Otherwise it starts again at 0.
	heat := uint32(0)
	if c.alwaysFlush && m.changedSince(s.seq-1) {
		heat = min(m.heat()+1, maxHeat)
	}
	m.use = m.batch() | heat
}

// isChangedSince reports whether a position holds an entry that has changed since a snapshot.
func (c *Cache) isChangedSince(e entry.Ptr, snapshot uint32) bool {
	return *entry.Bits(e)&entry.Used != 0 && c.store.metaOf(e).changedSince(snapshot)
}

// pruneDirty returns the positions of a locked page whose entries have changed since the snapshot flushed,
// and clears the bits of the others. It leaves out the positions that the stage has taken.
func (c *Cache) pruneDirty(a *array, page, flushed uint32, taken uint64) uint64 {
	base, marked := c.store.pageAt(a, page), a.dirty[page].Load()&^taken
	var clean uint64
	for left := marked; left != 0; left &= left - 1 {
		if !c.isChangedSince(c.store.firstEntry(base, left), flushed) {
			clean |= left & -left
		}
	}
	if clean != 0 {
		a.dirty[page].And(^clean)
	}
	return marked &^ clean
}

// claimedPages is how many pages are locked together, so that the cache misses on their few dirty
// entries overlap.
const claimedPages = 16

// collectDirty is like collect, but copies only the entries that have changed since the snapshot
// flushed.
func (f *Frozen) collectDirty(p *capture, flushed uint32) {
	s, a := f.scratch, p.array
	s.entries = s.entries[:0]
	s.wrapped = s.wrapped[:0]
	s.indexed = 0
	for first, pages := uint32(0), uint32(len(a.pages)); first < pages; first += claimedPages {
		end := min(first+claimedPages, pages)
		for page := first; page < end; page++ {
			a.lock(page)
		}
		f.touchDirty(p, first, end)
		for page := first; page < end; page++ {
			saved := p.savedOf(page)
			f.collectPage(p, page, f.core.cache.pruneDirty(a, page, flushed, saved.taken), saved.copied, flushed)
			p.read.Store(page + 1)
			a.unlock(page)
		}
	}
	s.entries = append(s.entries, s.wrapped...)
}

// touchDirty prefetches the dirty entries of the locked pages from first up to, but excluding, end.
func (f *Frozen) touchDirty(p *capture, first, end uint32) {
	var sum uint32
	for page := first; page < end; page++ {
		base := f.core.pageAt(p.array, page)
		for left := p.array.dirty[page].Load() &^ p.savedOf(page).taken; left != 0; left &= left - 1 {
			sum += *entry.Bits(f.core.firstEntry(base, left))
		}
	}
	f.scratch.sink += byte(sum)
}

package heap

import (
	"math/bits"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
)

// A snapshot's flush needs only the dirty entries, which may be a small fraction. So each page of
// the cache has a bitmap with one bit per position. The bit of every dirty entry is set; other bits
// may be set too. Only positions with a set bit are scanned, or copied on write. The bitmap counts
// as content of the page: the stage sets bits only in a preserved page, and the holder of the
// page's lock clears the bits that are no longer needed.

// allPositions returns a bitmap with the bit of every position of a page set.
func (a *array) allPositions() uint64 { return 1<<min(pagePositions, a.mask+1) - 1 }

// markDirty records that the entry at pos may be dirty.
func (a *array) markDirty(pos uint32) {
	if a.dirty != nil {
		a.dirty[pos>>pageShift] |= 1 << (pos % pagePositions)
	}
}

// pageAt returns the first entry of a page.
func (c *core) pageAt(a *array, page uint32) unsafe.Pointer {
	return unsafe.Add(a.base, uintptr(page)*pagePositions*c.size)
}

// firstEntry returns the entry of a page that corresponds to the lowest set bit of positions.
func (c *core) firstEntry(page unsafe.Pointer, positions uint64) unsafe.Pointer {
	return unsafe.Add(page, uintptr(bits.TrailingZeros64(positions))*c.size)
}

// isChangedSince reports whether a position holds an entry that has changed since a snapshot.
func (c *core) isChangedSince(e unsafe.Pointer, snapshot uint32) bool {
	return *entry.Bits(e)&entry.Used != 0 && c.metaOf(e).changedSince(snapshot)
}

// pruneDirty clears the bits of a locked page's entries that have not changed since the snapshot
// flushed. It returns the remaining bits.
func (c *core) pruneDirty(a *array, page, flushed uint32) uint64 {
	base, dirty := c.pageAt(a, page), a.dirty[page]
	for left := dirty; left != 0; left &= left - 1 {
		if !c.isChangedSince(c.firstEntry(base, left), flushed) {
			dirty &^= left & -left
		}
	}
	a.dirty[page] = dirty
	return dirty
}

// saveDirty copies the dirty entries of a locked page.
func (c *core) saveDirty(a *array, page uint32) savedPage {
	base, dirty := c.pageAt(a, page), c.pruneDirty(a, page, c.cache.flushed)
	to := c.copies.take(bits.OnesCount64(dirty) * int(c.size))
	for at, left := uintptr(0), dirty; left != 0; at, left = at+c.size, left&(left-1) {
		copyEntry(unsafe.Add(to, at), c.firstEntry(base, left), c.size)
	}
	return savedPage{to, dirty}
}

// claimedPages is how many pages are locked together, so that the cache misses on their few dirty
// entries overlap.
const claimedPages = 16

// collectDirty is like collect, but copies only the entries that have changed since the snapshot
// flushed.
func (f *Frozen) collectDirty(p *capture, flushed uint32) {
	s := f.scratch
	s.entries, s.wrapped = s.entries[:0], s.wrapped[:0]
	var claimed [claimedPages]savedPage
	for first, pages := uint32(0), uint32(len(p.array.pages)); first < pages; first += claimedPages {
		run := claimed[:min(claimedPages, pages-first)]
		for i := range run {
			run[i] = p.claim(first+uint32(i), f.seq)
		}
		f.touchDirty(p.array, first, run)
		p.read.Store(first + uint32(len(run)))
		for i, saved := range run {
			if page := first + uint32(i); saved.entries != nil {
				f.collectSaved(p, page, saved, flushed)
			} else {
				f.collectLocked(p, page, flushed)
				p.array.unlock(page)
			}
		}
	}
	s.entries = append(s.entries, s.wrapped...)
}

// touchDirty prefetches the dirty entries of the claimed pages.
func (f *Frozen) touchDirty(a *array, first uint32, run []savedPage) {
	var sum uint32
	for i, saved := range run {
		page := first + uint32(i)
		if saved.entries != nil {
			for n := range uintptr(bits.OnesCount64(saved.positions)) {
				sum += *entry.Bits(unsafe.Add(saved.entries, n*f.core.size))
			}
			continue
		}
		for base, left := f.core.pageAt(a, page), a.dirty[page]; left != 0; left &= left - 1 {
			sum += *entry.Bits(f.core.firstEntry(base, left))
		}
	}
	f.scratch.sink += byte(sum)
}

func (f *Frozen) collectLocked(p *capture, page, flushed uint32) {
	c := f.core
	for base, left := c.pageAt(p.array, page), c.pruneDirty(p.array, page, flushed); left != 0; left &= left - 1 {
		f.collectEntry(p, c.firstEntry(base, left), page<<pageShift+uint32(bits.TrailingZeros64(left)))
	}
}

func (f *Frozen) collectSaved(p *capture, page uint32, saved savedPage, flushed uint32) {
	for at, left := uintptr(0), saved.positions; left != 0; at, left = at+f.core.size, left&(left-1) {
		if e := unsafe.Add(saved.entries, at); f.core.isChangedSince(e, flushed) {
			f.collectEntry(p, e, page<<pageShift+uint32(bits.TrailingZeros64(left)))
		}
	}
}

func (f *Frozen) collectEntry(p *capture, e unsafe.Pointer, pos uint32) {
	s, words := f.scratch, unsafe.Slice((*uint64)(e), f.core.size/8)
	if p.hasWrapped(e, pos) {
		s.wrapped = append(s.wrapped, words...)
	} else {
		s.entries = append(s.entries, words...)
	}
}

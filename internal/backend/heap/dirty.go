package heap

import (
	"math/bits"
	"unsafe"

	"github.com/weirstream/weir/internal/entry"
)

// A snapshot that settles wants the changed entries only, which may be few of
// many. So a page of a cache has a bit per position that is set at least where a
// changed entry lies, and only those are looked at, or copied on write. The bits
// are contents of the page: the stage sets them in a preserved one, and whoever
// has it locked clears those that are not needed any more.

// allPositions has a bit for each position of a page of the array.
func (a *array) allPositions() uint64 { return 1<<min(pagePositions, a.mask+1) - 1 }

// markDirty notes that a changed entry may lie at a position.
func (a *array) markDirty(pos uint32) {
	if a.dirty != nil {
		a.dirty[pos>>pageShift] |= 1 << (pos % pagePositions)
	}
}

// pageAt is the first entry of a page.
func (c *core) pageAt(a *array, page uint32) unsafe.Pointer {
	return unsafe.Add(a.base, uintptr(page)*pagePositions*c.size)
}

// firstEntry is the entry of a page that the lowest bit of positions stands for.
func (c *core) firstEntry(page unsafe.Pointer, positions uint64) unsafe.Pointer {
	return unsafe.Add(page, uintptr(bits.TrailingZeros64(positions))*c.size)
}

// isChangedSince tells whether a position holds an entry that has changed since a
// snapshot.
func (c *core) isChangedSince(e unsafe.Pointer, snapshot uint32) bool {
	return *entry.Bits(e)&entry.Used != 0 && c.markOf(e).changedSince(snapshot)
}

// pruneDirty leaves the bits of a locked page to the entries that have changed since a
// snapshot that has settled, and returns them.
func (c *core) pruneDirty(a *array, page, settled uint32) uint64 {
	base, dirty := c.pageAt(a, page), a.dirty[page]
	for left := dirty; left != 0; left &= left - 1 {
		if !c.isChangedSince(c.firstEntry(base, left), settled) {
			dirty &^= left & -left
		}
	}
	a.dirty[page] = dirty
	return dirty
}

// saveDirty copies the changed entries of a locked page.
func (c *core) saveDirty(a *array, page uint32) savedPage {
	base, dirty := c.pageAt(a, page), c.pruneDirty(a, page, c.below.settled)
	to := c.copies.take(bits.OnesCount64(dirty) * int(c.size))
	for at, left := uintptr(0), dirty; left != 0; at, left = at+c.size, left&(left-1) {
		copyEntry(unsafe.Add(to, at), c.firstEntry(base, left), c.size)
	}
	return savedPage{to, dirty}
}

// claimedPages is how many pages are locked together, so that the cache misses of
// their few entries overlap.
const claimedPages = 16

// collectDirty is collect of what has changed since a snapshot that has settled.
func (f *Frozen) collectDirty(p *capture, settled uint32) {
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
				f.collectSaved(p, page, saved, settled)
			} else {
				f.collectLocked(p, page, settled)
				p.array.unlock(page)
			}
		}
	}
	s.entries = append(s.entries, s.wrapped...)
}

// touchDirty loads a word of what will be read of claimed pages.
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

func (f *Frozen) collectLocked(p *capture, page, settled uint32) {
	c := f.core
	for base, left := c.pageAt(p.array, page), c.pruneDirty(p.array, page, settled); left != 0; left &= left - 1 {
		f.collectEntry(p, c.firstEntry(base, left), page<<pageShift+uint32(bits.TrailingZeros64(left)))
	}
}

func (f *Frozen) collectSaved(p *capture, page uint32, saved savedPage, settled uint32) {
	for at, left := uintptr(0), saved.positions; left != 0; at, left = at+f.core.size, left&(left-1) {
		if e := unsafe.Add(saved.entries, at); f.core.isChangedSince(e, settled) {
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

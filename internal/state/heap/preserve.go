package heap

import (
	"math/bits"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
)

// Snapshots are copy-on-write, by these rules:
//
//   - Freeze captures the array of each table, and copies nothing. The encoder reads those arrays page by page, on its
//     own goroutine, while the stage goes on changing them.
//   - The stage calls preserve before any write to a position, also to a free one. For each pending snapshot that has
//     not read the page yet, the first such call takes the position: it saves the entry, if there is one.
//   - The encoder holds a page's lock while it reads the page, and the stage takes a position under that lock. So the
//     encoder reads either the unchanged position or the saved entry. The write itself needs no lock.
//   - A resize saves nothing. The snapshot keeps the old array, which no longer changes.
//   - A saved entry shares its arena blocks with the live entry. The arena protects them: it defers their reuse, and a
//     writer copies a block unless memory.Arena.Writable allows the change.
//   - Only the stage frees saved entries and old arrays (reclaim), unless the store has been closed (unref).

// savedEntries holds the entries of a capture that the stage has changed before the encoder reached
// them, as they were at the barrier. The copies are numbered in the order in which they were made.
type savedEntries struct {
	// pages has an element per page. The stage writes it, and the encoder reads it, under the page's lock.
	pages []savedPage
	// buffers has room for every entry of the capture, so that it never moves. Each buffer holds
	// bufferEntries positions, and then as many entries.
	buffers []unsafe.Pointer
	// blocks has the handle of each buffer, and n counts the copies. Both belong to the stage.
	blocks []memory.Handle
	n      uint32
}

// savedPage has a bit for each position of a page.
type savedPage struct {
	// taken marks the positions that the stage may write, which the encoder must not read in the table.
	// copied marks those among them whose entry was saved.
	taken, copied uint64
}

const (
	bufferEntries = 32
	positionBytes = 4
)

// position returns the address of the position of the copy i.
func (s *savedEntries) position(i uint32) *uint32 {
	return (*uint32)(unsafe.Add(s.buffers[i/bufferEntries], i%bufferEntries*positionBytes))
}

// entry returns the copy i.
func (s *savedEntries) entry(i uint32, size uintptr) entry.Ptr {
	return entry.Ptr(unsafe.Add(s.buffers[i/bufferEntries], bufferEntries*positionBytes+uintptr(i%bufferEntries)*size))
}

// preserves reports whether preserve has anything to do.
func (c *core) preserves() bool { return len(c.pending) > 0 || c.delta.on }

// preserve must precede a write to a position. It saves the entry for every snapshot that has not read it
// yet, and records for deltas that the page was written.
func (c *core) preserve(group int, t *table, pos uint32) {
	if c.delta.on {
		t.array.stamp(pos>>pageShift, c.seq)
	}
	for _, f := range c.pending {
		if p := &f.captures[group]; p.needs(t.array, pos) {
			c.save(f, p, pos)
		}
	}
}

// preserveEntry preserves the position of an entry.
func (c *core) preserveEntry(p entry.Ptr) {
	if c.preserves() {
		e := c.locationOf(p)
		c.preserve(e.group, &c.tables[e.group], e.pos)
	}
}

// preserveBatch preserves all entries of the batch; c.batch must hold their key groups. Most entries need
// nothing, and the checks for that make no call.
func (c *core) preserveBatch() {
	first, batch := c.groups.First, c.batch[:len(c.ptrs)]
	if c.delta.on {
		for i, e := range c.ptrs {
			t := &c.tables[int(batch[i])-first]
			t.array.stamp(c.position(t, e)>>pageShift, c.seq)
		}
	}
	for _, f := range c.pending {
		if f.finished == len(f.captures) {
			// The encoder has read all tables, although the snapshot is not released yet.
			continue
		}
		for i, e := range c.ptrs {
			g := int(batch[i]) - first
			t, p := &c.tables[g], &f.captures[g]
			if pos := c.position(t, e); p.needs(t.array, pos) {
				c.save(f, p, pos)
			}
		}
	}
}

// needs reports whether the encoder may still read a position of an array.
func (p *capture) needs(a *array, pos uint32) bool {
	// The snapshot does not read an array that the table got after the barrier, nor a page that it has finished.
	if p.array != a || pos>>pageShift < p.read.Load() {
		return false
	}
	// Only the first write finds the position as it was at the barrier. The stage is the only writer of taken, so it
	// reads without the lock.
	s := p.saved.Load()
	return s == nil || s.pages[pos>>pageShift].taken>>(pos%pagePositions)&1 == 0
}

// save takes a position away from the encoder of f, and gives it a copy of the entry instead. A snapshot
// that flushes to the tier needs only dirty entries.
//
// The allocation may panic, so it precedes the lock: an encoder would wait for that lock forever.
func (c *core) save(f *Frozen, p *capture, pos uint32) {
	a, s := p.array, p.saved.Load()
	if s == nil {
		s = &savedEntries{
			pages:   make([]savedPage, len(a.pages)),
			buffers: make([]unsafe.Pointer, (p.used+bufferEntries-1)/bufferEntries),
		}
		p.saved.Store(s)
	}
	page, bit := pos>>pageShift, uint64(1)<<(pos%pagePositions)
	next := savedPage{s.pages[page].taken | bit, s.pages[page].copied}
	e := unsafe.Add(a.base, uintptr(pos)*c.size)
	// A position that is taken without a copy counts as free for the encoder.
	isUsed := *entry.Bits(entry.Ptr(e))&entry.Used != 0
	isInTier := isUsed && f.flush != nil && !c.cache.isDirty(c.metaOf(entry.Ptr(e)))
	if isUsed && !isInTier {
		if s.n%bufferEntries == 0 {
			if c.copies == nil {
				c.copies = memory.NewArena(c.pool)
				c.copies.OnFailure(c.arena.Fail)
			}
			h := c.copies.Alloc(bufferEntries * (positionBytes + int(c.size)))
			s.buffers[len(s.blocks)] = c.copies.At(h)
			s.blocks = append(s.blocks, h)
		}
		*s.position(s.n) = pos
		copyEntry(s.entry(s.n, c.size), entry.Ptr(e), c.size)
		s.n++
		next.copied |= bit
	}
	// The lock publishes the finished copy. It also waits for an encoder that is reading the page now, before the
	// caller writes. If the encoder has passed the page since needs, the copy is merely unused.
	a.lock(page)
	s.pages[page] = next
	a.unlock(page)
}

// freeFinished frees the saved entries of the tables that the encoder of f has finished, so that the later
// tables can reuse their memory. It relies on the encoder's order only for that gain.
func (c *core) freeFinished(f *Frozen) {
	for ; f.finished < len(f.captures); f.finished++ {
		p := &f.captures[f.finished]
		if p.array != nil && int(p.read.Load()) < len(p.array.pages) {
			return
		}
		c.freeSaved(p)
	}
}

func (c *core) freeSaved(p *capture) {
	if s := p.saved.Swap(nil); s != nil {
		for _, h := range s.blocks {
			c.copies.Free(h)
		}
	}
}

// savedOf returns what the stage has taken of a page. The encoder must hold the page's lock.
func (p *capture) savedOf(page uint32) savedPage {
	if s := p.saved.Load(); s != nil {
		return s.pages[page]
	}
	return savedPage{}
}

// findSaved enters the copies of the positions copied of a locked page into the scratch's index. It reads
// the positions of the copies in order, and only up to the last that it needs: the stage may be adding more.
func (f *Frozen) findSaved(p *capture, page uint32, copied uint64) *savedEntries {
	s, saved := f.scratch, p.saved.Load()
	// At the first copy of a table, the index still has the numbers of the previous table.
	if s.indexed == 0 {
		s.index = resize(s.index, int(p.array.size))
		clear(s.index)
	}
	for ; copied != 0; copied &= copied - 1 {
		for pos := page<<pageShift + uint32(bits.TrailingZeros64(copied)); s.index[pos] == 0; s.indexed++ {
			s.index[*saved.position(s.indexed)] = s.indexed + 1
		}
	}
	return saved
}

package heap

import (
	"math"
	"math/bits"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
)

// Frozen is a snapshot of a store: its state as of a barrier. Any goroutine may use it, but only
// one at a time. The store keeps running meanwhile.
type Frozen struct {
	core *core
	seq  uint32
	// now is the TTL clock at the barrier. State that had expired by then is not encoded.
	now  int64
	view memory.View
	// captures holds the tables, indexed by key group relative to the range's first. A capture's
	// array is nil if the key group never had a key.
	captures []capture
	// buffers are the page buffers that hold this snapshot's saved pages. They belong to the stage.
	buffers []unsafe.Pointer
	scratch *scratch
	// floor is the oldest snapshot against which a delta can be written, and removed lists the keys
	// removed since then. See deltaTracker.
	floor   uint32
	removed []*removals
	// touched is the number of snapshots taken before the state was last accessed.
	touched uint32
	bytes   int64
	// largeMaps is false if no entry has a large map.
	largeMaps bool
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
	shift           uint8
	// read is the number of pages that the encoder has finished.
	read atomic.Uint32
	// saved holds copies of the pages that the stage changed before the encoder reached them. The
	// stage allocates the slice with the first copy. The encoder reads it only after a page's word
	// shows that the page was preserved.
	saved []savedPage
}

// savedPage is a packed copy of some positions of a page.
type savedPage struct {
	entries   unsafe.Pointer
	positions uint64
}

// locked is the bit of a page's word that guards the page's contents.
const locked = 1

// snapshots is the stage's bookkeeping of pending snapshots.
type snapshots struct {
	// seq numbers the snapshots; newest is the newest pending one, 0 if none.
	seq, newest uint32
	pending     []*Frozen
	copies      pageBuffers
	// perPage converts an entry's byte offset in its table to its page number: the page is the
	// upper 64 bits of offset*perPage.
	perPage uint64

	// holders counts the store and its unreleased snapshots. The last holder to leave frees the
	// memory.
	holders atomic.Int32
	mu      sync.Mutex
	spare   []*scratch
}

func (s *snapshots) init(size uintptr) {
	s.holders.Store(1)
	s.copies.bytes = int(size) * pagePositions
	s.perPage = reciprocal(uint64(s.copies.bytes))
}

// reciprocal returns the m for which the upper half of n*m is n/d, for all n
// below 2^64/d (Granlund, Montgomery: Division by Invariant Integers using
// Multiplication, 1994).
func reciprocal(d uint64) uint64 { return math.MaxUint64/d + 1 }

// Freeze ends the current batch and captures the state for a snapshot. Without a tier, its cost
// depends only on the number of key groups. The caller must release every Frozen.
func (c *core) Freeze() *Frozen {
	if c.Release(); c.cache.spill != nil {
		c.finishSpills()
	}
	c.readTime()
	c.seq++
	c.newest = c.seq
	c.holders.Add(1)
	f := &Frozen{core: c, seq: c.seq, now: c.cur.Now, view: c.arena.Freeze(), captures: make([]capture, len(c.tables))}
	f.largeMaps = c.cur.LargeMaps
	if c.delta.on {
		f.removed, f.floor = c.endInterval()
		f.touched = c.delta.touched
		f.bytes = int64(c.Len())*int64(c.size) + int64(c.arena.Live())
	}
	for i := range c.tables {
		if t := &c.tables[i]; t.array != nil {
			t.array.refs++
			p := &f.captures[i]
			p.array, p.used, p.displaced, p.shift = t.array, t.used, t.displaced, t.shift
		}
	}
	if c.cache.tier != nil {
		f.flush = c.startFlush()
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
			s.skip()
		}
		if s.snap != nil {
			s.snap.Close()
		}
		if s.files != nil {
			s.files.Close()
		}
	}
	if f.scratch != nil {
		c.mu.Lock()
		c.spare = append(c.spare, f.scratch)
		c.mu.Unlock()
		f.scratch = nil
	}
	f.released.Store(true)
	c.unref()
}

// unref drops the hold of the store or of a snapshot. The last call frees the memory and closes the
// tier.
func (c *core) unref() {
	if c.holders.Add(-1) > 0 {
		return
	}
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
	if c.cache.tier != nil {
		c.cache.tier.Close()
	}
	c.copies.close(c.pool)
	c.arena.Close()
	c.closeUsage()
}

// reclaim frees the memory of snapshots that have been released or flushed.
func (c *core) reclaim() {
	c.pending = slices.DeleteFunc(c.pending, func(f *Frozen) bool {
		flushed := f.isFlushed()
		if !flushed && !f.released.Load() {
			return false
		}
		if flushed {
			c.recordFlush(f)
		}
		c.thaw(f)
		return true
	})
	c.findNewest()
}

func (c *core) findNewest() {
	c.newest = 0
	if n := len(c.pending); n > 0 {
		c.newest = c.pending[n-1].seq
	}
	if c.delta.on {
		c.newest = c.seq // deltas need each page to record when it was last written
	}
}

func (c *core) thaw(f *Frozen) {
	c.arena.Thaw(f.view)
	for i := range f.captures {
		if a := f.captures[i].array; a != nil {
			c.drop(a)
		}
	}
	for _, b := range f.buffers {
		c.copies.drop(b)
	}
	f.captures, f.buffers = nil, nil
}

// preserveBatch preserves the pages of all entries of the batch; c.batch must hold their key
// groups. Most pages are already preserved, and the check for that avoids a division.
func (c *core) preserveBatch() {
	first, batch := c.groups.First, c.batch[:len(c.ptrs)]
	for i, p := range c.ptrs {
		g := int(batch[i]) - first
		t := &c.tables[g]
		page, _ := bits.Mul64(uint64(uintptr(p)-uintptr(t.base)), c.perPage)
		if t.array.pages[page].Load()>>1 < c.newest {
			c.preserve(g, t.array, uint32(page))
		}
	}
}

// preserveEntry preserves the page of an entry.
func (c *core) preserveEntry(p unsafe.Pointer) {
	e := c.locationOf(p)
	c.preserve(e.group, c.tables[e.group].array, e.pos>>pageShift)
}

// preserve must precede a write to a page while a snapshot is pending. It saves a copy for every
// snapshot that has not read the page yet.
func (c *core) preserve(group int, a *array, page uint32) {
	w := &a.pages[page]
	v := w.Load()
	for ; ; v = w.Load() {
		if v>>1 >= c.newest {
			return
		}
		c.copies.ready(c.pool, c.arena)
		if v&locked == 0 && w.CompareAndSwap(v, v|locked) {
			break
		}
		runtime.Gosched() // an encoder is copying the page
	}
	var saved savedPage
	for _, f := range c.pending {
		p := &f.captures[group]
		if f.seq <= v>>1 || p.array != a || page < p.read.Load() {
			continue
		}
		if p.saved == nil {
			p.saved = make([]savedPage, len(a.pages))
		}
		if saved.entries == nil {
			saved = c.save(f, a, page)
		}
		f.buffers = c.copies.hold(f.buffers)
		p.saved[page] = saved
	}
	w.Store(c.newest << 1)
}

// save copies the entries of a locked page that f and all later snapshots may need. If f flushes to
// the tier, so do all later snapshots, and the dirty entries are enough.
func (c *core) save(f *Frozen, a *array, page uint32) savedPage {
	if f.flush != nil {
		return c.saveDirty(a, page)
	}
	size := uintptr(min(pagePositions, a.mask+1)) * c.size
	to := c.copies.take(int(size))
	copyEntry(to, c.pageAt(a, page), size)
	return savedPage{to, a.allPositions()}
}

// pageBuffers recycles the buffers of saved pages. A buffer has room for a whole page, followed by
// a reference count. It belongs to the stage.
type pageBuffers struct {
	// bytes is the size of a page.
	bytes int
	slabs [][]byte
	free  []unsafe.Pointer
	// last is the buffer that is being filled, which counts as one reference to it. used is the
	// number of bytes filled.
	last unsafe.Pointer
	used int
}

// slabPages is the number of buffers that are allocated together, at first.
const slabPages = 8

// ready makes sure that take has a buffer. It panics if memory is exhausted, so it must be called
// before a page is locked: an encoder would wait for that lock forever.
func (s *pageBuffers) ready(pool *memory.Pool, a *memory.Arena) {
	if len(s.free) == 0 {
		s.extend(pool, a)
	}
}

// take returns room for n bytes, a page at most.
func (s *pageBuffers) take(n int) unsafe.Pointer {
	if s.last == nil || s.used+n > s.bytes {
		if s.last != nil {
			s.drop(s.last)
		}
		s.last, s.used = s.free[len(s.free)-1], 0
		s.free = s.free[:len(s.free)-1]
		*s.shares(s.last) = 1
	}
	s.used += n
	return unsafe.Add(s.last, s.used-n)
}

// hold adds the buffer of the last take to a snapshot's list of held buffers.
func (s *pageBuffers) hold(held []unsafe.Pointer) []unsafe.Pointer {
	if n := len(held); n > 0 && held[n-1] == s.last {
		return held
	}
	*s.shares(s.last)++
	return append(held, s.last)
}

// extend allocates another slab of buffers. The slab size doubles up to a limit.
func (s *pageBuffers) extend(pool *memory.Pool, a *memory.Arena) {
	n := slabPages << min(len(s.slabs), 8)
	each := s.bytes + 8
	slab, err := pool.Alloc(n * each)
	if err != nil {
		a.Fail(err)
	}
	s.slabs = append(s.slabs, slab)
	base := unsafe.Pointer(unsafe.SliceData(slab))
	for i := range n {
		s.free = append(s.free, unsafe.Add(base, i*each))
	}
}

func (s *pageBuffers) shares(b unsafe.Pointer) *uint64 { return (*uint64)(unsafe.Add(b, s.bytes)) }

func (s *pageBuffers) drop(b unsafe.Pointer) {
	if *s.shares(b)--; *s.shares(b) == 0 {
		s.free = append(s.free, b)
	}
}

func (s *pageBuffers) close(pool *memory.Pool) {
	for _, slab := range s.slabs {
		pool.Free(slab)
	}
	s.slabs, s.free, s.last = nil, nil, nil
}

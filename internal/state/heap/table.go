package heap

import (
	"math"
	"math/bits"
	"runtime"
	"sync/atomic"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
)

const (
	// pageShift is log2 of the positions per page. A page is the unit of locking.
	pageShift     = 6
	pagePositions = 1 << pageShift
	// maxProbe bounds the distance of a key from its home, in positions.
	maxProbe = 128
	// minPositions is the size of a new table.
	minPositions = 8
	// locked is the bit of a page's word that guards the page.
	locked = 1
)

// table is the hash table of a key group. It repeats the fields of its array that a probe needs, to
// save an indirection.
type table struct {
	base unsafe.Pointer
	// size is the number of positions; see tablesize.go. More than a page are whole pages.
	size uint32
	// used counts the occupied positions, and displaced the entries at a secondary home. The table
	// grows when used reaches limit.
	used, displaced, limit uint32
	array                  *array
}

// array is the memory of a table at one size. After the table has grown, the old array lives on
// while snapshots read it.
type array struct {
	base unsafe.Pointer
	size uint32
	mem  []byte
	// pages holds a word per page: number << 1 | lock bit. With delta tracking, the number is that of the
	// snapshots taken before the page was last written.
	pages []atomic.Uint32
	// dirty holds one bit per position (see tier_dirty.go). It is nil without a tier.
	dirty []atomic.Uint64
	// refs counts the table and the pending snapshots that use the array. It
	// belongs to the stage.
	refs int
	// cluster also belongs to the stage.
	cluster cluster
}

// emptyTable returns the table of a key group without keys. It has one free position, which is
// never written, and a limit of 0, so the first insertion grows it.
func (c *core) emptyTable() table {
	return table{base: unsafe.Pointer(unsafe.SliceData(c.emptySlot)), size: 1}
}

func (t *table) home(hash uint32) uint32 { return homeAmong(hash, t.size) }

func homeAmong(hash, positions uint32) uint32 { return uint32(uint64(hash) * uint64(positions) >> 32) }

// wrap returns a position that is below twice the size, modulo the size.
func (t *table) wrap(pos uint32) uint32 {
	if pos >= t.size {
		return pos - t.size
	}
	return pos
}

// distance returns the number of steps from one position to another.
func (t *table) distance(from, to uint32) uint32 { return t.wrap(to + t.size - from) }

func (c *core) at(t *table, pos uint32) entry.Ptr {
	return entry.Ptr(unsafe.Add(t.base, uintptr(pos)*c.size))
}

// position is the inverse of at.
func (c *core) position(t *table, p entry.Ptr) uint32 {
	pos, _ := bits.Mul64(uint64(uintptr(unsafe.Pointer(p))-uintptr(t.base)), c.perEntry)
	return uint32(pos)
}

// reciprocal returns the m for which the upper half of n*m is n/d, for all n
// below 2^64/d (Granlund, Montgomery: Division by Invariant Integers using
// Multiplication, 1994).
func reciprocal(d uint64) uint64 { return math.MaxUint64/d + 1 }

// allocArray returns an empty array. Its error wraps memory.ErrBudget.
func (c *core) allocArray(positions uint32) (*array, error) {
	pages := int(max(positions>>pageShift, 1))
	entries := int(positions) * int(c.size)
	// One allocation holds the entries, then the dirty bitmaps if there is a tier, then the page words.
	size := entries + pages*c.bytesPerPage()
	// The report comes first, so that a budget error of this allocation counts it.
	c.reportUsage(size, 0)
	mem, err := c.pool.Alloc(size)
	if err != nil {
		return nil, err
	}
	c.usage.arrays += int64(len(mem))
	base := unsafe.Pointer(unsafe.SliceData(mem))
	a := &array{
		base:  base,
		size:  positions,
		mem:   mem,
		pages: unsafe.Slice((*atomic.Uint32)(unsafe.Add(base, size-4*pages)), pages),
		refs:  1,
	}
	if c.cache != nil {
		a.dirty = unsafe.Slice((*atomic.Uint64)(unsafe.Add(base, entries)), pages)
		// A set bit only means that the entry may be dirty. With all bits set, moveTo need not carry them over.
		for i := range a.dirty {
			a.dirty[i].Store(a.allPositions())
		}
	}
	return a, nil
}

// bytesPerPage returns an array's overhead per page: the page word and, with a tier, the dirty
// bitmap.
func (c *core) bytesPerPage() int {
	if c.cache != nil {
		return 4 + 8
	}
	return 4
}

// lock locks a page. Its holder only copies entries, so the wait is short.
func (a *array) lock(page uint32) {
	for w := &a.pages[page]; ; runtime.Gosched() {
		if v := w.Load(); v&locked == 0 && w.CompareAndSwap(v, v|locked) {
			return
		}
	}
}

// stamp records that a page is written after the snapshot seq.
func (a *array) stamp(page, seq uint32) {
	if a.pages[page].Load()>>1 < seq {
		a.restamp(page, seq)
	}
}

// restamp is a function of its own so that stamp is inlined.
//
//go:noinline
func (a *array) restamp(page, seq uint32) {
	a.lock(page)
	// This store also releases the lock. Without the lock, the encoder's unlock could overwrite the new number.
	a.pages[page].Store(seq << 1)
}

// unlock releases the lock on a page.
func (a *array) unlock(page uint32) { a.pages[page].Store(a.pages[page].Load() &^ locked) }

// drop releases one reference to an array and frees the array with the last reference.
func (c *core) drop(a *array) {
	a.refs--
	if a.refs == 0 {
		c.usage.arrays -= int64(len(a.mem))
		c.pool.Free(a.mem)
		a.mem = nil
		a.base = nil
		a.pages = nil
		a.dirty = nil
	}
}

// positions returns the size of the table, which is 0 before its first key.
func (t *table) positions() uint32 {
	if t.array == nil {
		return 0
	}
	return t.size
}

// grow enlarges a table, or gives it its first array, until n more keys fit.
func (c *core) grow(group int, n uint32) { c.resize(group, c.grownTo(group, n)) }

// resize moves the entries of a table to a new array, in which they must fit.
func (c *core) resize(group int, positions uint32) {
	a, err := c.allocArray(positions)
	if err != nil {
		c.arena.Fail(err)
	}
	c.moveTo(group, a)
}

// moveTo is resize for an array that is already allocated.
func (c *core) moveTo(group int, a *array) {
	t := &c.tables[group]
	old := *t
	*t = c.newTable(a)
	if c.cache != nil {
		c.cache.noteResize(group, old.positions())
	}
	if old.array == nil {
		return
	}
	// The old array is only read, so nothing needs to be preserved. Pending snapshots keep it, and go on reading it.
	clustered := c.wouldCluster(&old, t)
	for pos := range old.size {
		if p := c.at(&old, pos); *entry.Bits(p)&entry.Used != 0 {
			c.transfer(t, p, clustered)
		}
	}
	c.drop(old.array)
}

func (c *core) newTable(a *array) table {
	if c.delta.on {
		// The entries will come from other pages, so every page counts as written. A delta then checks each entry's own
		// number.
		for i := range a.pages {
			a.pages[i].Store(c.seq << 1)
		}
	}
	return table{base: a.base, size: a.size, limit: c.limit(a.size), array: a}
}

// transfer copies an entry into a table that has room for it. If clustered is true, a displaced
// entry stays displaced.
func (c *core) transfer(t *table, from entry.Ptr, clustered bool) {
	bits := *entry.Bits(from)
	var p entry.Ptr
	displaced := bits & entry.Displaced
	if clustered && displaced != 0 {
		p = c.free(t, t.home(c.secondary(from)), t.size)
	} else {
		p, displaced = c.vacancy(t, *entry.Hash(from), func() uint32 { return c.secondary(from) })
	}
	copyEntry(p, from, c.size)
	t.used++
	*entry.Bits(p) = bits&^entry.Displaced | displaced
	if displaced != 0 {
		t.displaced++
	}
	// A timer reference leads either to the home or to the secondary home, so the old reference no longer finds an
	// entry that has changed between them.
	changedHome := bits&entry.Displaced != displaced
	if changedHome && c.timed {
		c.reindex(p)
	}
}

// vacancy finds a free position for a new key: near its home, or else near its secondary home. The
// second result is entry.Displaced in the latter case.
func (c *core) vacancy(t *table, hash uint32, secondary func() uint32) (entry.Ptr, uint32) {
	if home := t.home(hash); !t.array.cluster.displaces(home) {
		if p := c.free(t, home, maxProbe); p != nil {
			return p, 0
		}
		t.noteOverflow(home)
	}
	// This probe has no bound, and succeeds because a table grows before it is full.
	return c.free(t, t.home(secondary()), t.size), entry.Displaced
}

// free returns the first free position among the n that start at pos, or nil.
func (c *core) free(t *table, pos, n uint32) entry.Ptr {
	for range min(n, t.size) {
		p := c.at(t, pos)
		if *entry.Bits(p)&entry.Used == 0 {
			return p
		}
		pos = t.wrap(pos + 1)
	}
	return nil
}

// homeOf returns the position at which probing for the entry starts.
func (c *core) homeOf(t *table, p entry.Ptr) uint32 {
	if *entry.Bits(p)&entry.Displaced != 0 {
		return t.home(c.secondary(p))
	}
	return t.home(*entry.Hash(p))
}

// copyEntry copies size bytes, a multiple of 8.
func copyEntry(to, from entry.Ptr, size uintptr) {
	copy(unsafe.Slice((*byte)(unsafe.Pointer(to)), size), unsafe.Slice((*byte)(unsafe.Pointer(from)), size))
}

// pageAt returns the first entry of a page.
func (c *core) pageAt(a *array, page uint32) unsafe.Pointer {
	return unsafe.Add(a.base, uintptr(page)*pagePositions*c.size)
}

// firstEntry returns the entry of a page that corresponds to the lowest set bit of positions.
func (c *core) firstEntry(page unsafe.Pointer, positions uint64) entry.Ptr {
	return entry.Ptr(unsafe.Add(page, uintptr(bits.TrailingZeros64(positions))*c.size))
}

// bytesOf returns the memory of a table with this many positions.
func (c *core) bytesOf(positions uint32) int64 {
	return int64(positions)*int64(c.size) + int64(c.bytesPerPage())*int64(max(positions>>pageShift, 1))
}

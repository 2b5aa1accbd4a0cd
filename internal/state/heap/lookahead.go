package heap

import (
	"math/bits"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
)

// This file prefetches the memory of later records and timers. A part of it stays only while it saves a twentieth on a
// job of bench. These are the CPU times of "orders -backend heap" without each part, relative to those with it:
//
//	LookAhead       sessions  1.09
//	PrefetchBlocks  buffer    1.26
//	prefetchLayers  buffer    1.16
//	resolveAhead    buffer    1.06

const (
	// Tables of up to cachedTables bytes stay in the CPU's nearest caches. With more than
	// uncachedState bytes in the tables and the arena, most accesses miss them.
	cachedTables  = 512 << 10
	uncachedState = 4 << 20
	// maxPrefetch bounds the bytes that are prefetched for one key.
	maxPrefetch = 384
)

// Lookahead holds the home positions of keys that will be bound later. Bind waits for its cache
// misses; a Lookahead lets them overlap with the work on earlier records. It affects only speed:
// its addresses may become stale, and it never reads them. The zero value is empty.
type Lookahead struct {
	homes []uintptr
	// size is the number of bytes that Prefetch loads at each home.
	size uintptr
}

// LookAhead fills l for a batch with the given hashes, and reports whether it did. It does not if
// prefetching would gain nothing, or if the store has a tier, which reads large batches faster.
func (c *core) LookAhead(l *Lookahead, hashes []uint32) bool {
	if !c.prefetches() || c.cache != nil {
		return false
	}
	c.Release()
	l.homes, c.batch = resize(l.homes, len(hashes)), resize(c.batch, len(hashes))
	homes, batch := l.homes[:len(hashes)], c.batch[:len(hashes)]
	keygroup.Groups(hashes, c.max, batch)
	tables := c.tables
	first := c.groups.First
	size := c.size
	for i, h := range hashes {
		t := &tables[int(batch[i])-first]
		homes[i] = uintptr(t.base) + uintptr(t.home(h))*size
	}
	l.size = c.pairBytes()
	return true
}

// Prefetch starts to load the homes of n keys, beginning at index from, or fewer at the end.
func (l *Lookahead) Prefetch(from, n int) {
	if from < len(l.homes) {
		memory.Prefetch(l.homes[from:min(from+n, len(l.homes))], l.size)
	}
}

// PrefetchStep is the number of records or timers for which memory is prefetched at once. The CPU waits
// when more than about 20 cache lines are in flight.
const PrefetchStep = 4

// A lead is the number of records or timers between a prefetch and the use of its memory. Each prefetch
// reads the memory of the prefetch with the next greater lead.
const (
	homeLead  = 4 * PrefetchStep // the home position of a timer
	probeLead = 3 * PrefetchStep // the next positions, if the home has another key
	spanLead  = 2 * PrefetchStep // entry.Field.Span
	blockLead = PrefetchStep     // entry.Field.Prefetch
)

// PrefetchBlocks starts to load the arena blocks of the bound keys that follow key i. Call it for each
// multiple of PrefetchStep.
func (c *core) PrefetchBlocks(i int) {
	if c.recordSpans == 0 || c.arena.Live() <= cachedArena {
		return
	}
	from, to := ahead(i, spanLead, i == 0, len(c.ptrs))
	c.prefetchSpans(c.ptrs[from:to], c.recordSpans)
	for j, end := ahead(i, blockLead, i == 0, len(c.ptrs)); j < end && len(c.layered) > 0; j++ {
		c.prefetchLayers(c.ptrs[j], entry.NoTimer)
	}
}

// ahead returns the range of the PrefetchStep indexes from i+lead on, below limit. The first range starts at i.
func ahead(i, lead int, first bool, limit int) (from, to int) {
	to = min(i+lead+PrefetchStep, limit)
	if first {
		return i, to
	}
	return min(i+lead, to), to
}

// prefetchSpans starts to load the spans of a set of fields, given as their presence bits. An entry may
// be nil. It goes field by field, so that the CPU predicts the calls.
func (c *core) prefetchSpans(entries []entry.Ptr, fields uint32) {
	for ; fields != 0; fields &= fields - 1 {
		f := c.fields[bits.TrailingZeros32(fields)]
		for _, p := range entries {
			if p == nil || !f.Has(p) {
				continue
			}
			if s := f.Span(p, false); s.Len > 0 {
				c.arena.PrefetchSpan(s)
			}
		}
	}
}

func (c *core) prefetchLayers(p entry.Ptr, timer int64) {
	for _, f := range c.layered {
		if f.Has(p) {
			f.Prefetch(p, c.arena, timer)
		}
	}
}

// resolveAhead is resolve for a few timers at a time, so that the cache misses overlap with the callbacks. It
// finds the entries of later references before d.due[d.next] is handled.
func (c *core) resolveAhead(d *domain, first bool) {
	for i, end := ahead(d.next, homeLead, first, len(d.due)); i < end; i++ {
		r := d.due[i]
		d.entries[i] = c.at(&c.tables[r.where&^displacedRef], c.start(r))
		memory.Prefetch([]uintptr{uintptr(unsafe.Pointer(d.entries[i]))}, min(c.size+entry.HeaderSize, maxPrefetch))
	}
	for i, end := ahead(d.next, probeLead, first, len(d.due)); i < end; i++ {
		if p := d.entries[i]; holdsOther(p, d.due[i].hash) {
			memory.Prefetch([]uintptr{uintptr(unsafe.Pointer(p)) + c.size}, c.pairBytes())
		}
	}
	from, to := ahead(d.next, spanLead, first, len(d.due))
	var present uint32
	for i := from; i < to; i++ {
		d.entries[i] = c.lookup(d, d.due[i], c.start(d.due[i]))
		if d.entries[i] != nil {
			present |= *entry.Bits(d.entries[i])
		}
	}
	c.prefetchSpans(d.entries[from:to], c.timerSpans&present)
	for i, end := ahead(d.next, blockLead, first, len(d.due)); i < end; i++ {
		if p := d.entries[i]; p != nil {
			c.prefetchLayers(p, d.due[i].at)
		}
	}
}

// holdsOther reports whether a position holds a key with another hash.
func holdsOther(p entry.Ptr, hash uint32) bool {
	return *entry.Bits(p)&entry.Used != 0 && *entry.Hash(p) != hash
}

// prefetches reports whether the store is large enough to gain from prefetching.
func (c *core) prefetches() bool {
	return memory.CanPrefetch && c.usage.arrays > cachedTables && c.usage.arrays+int64(c.arena.Live()) > uncachedState
}

// pairBytes returns how much of a home is prefetched. That includes the next position, which is
// where most other keys are found, and which the removal of an entry reads.
func (c *core) pairBytes() uintptr { return min(2*c.size, maxPrefetch) }

// PrefetchOnly sets entry.Field.ForTimers for all states except one, or clears it for all if only is nil.
func (c *core) PrefetchOnly(only *entry.Field) {
	c.recordSpans = c.timerSpans
	for _, f := range c.declared {
		f.ForTimers = only != nil && f != only
		if f.ForTimers {
			c.recordSpans &^= f.Bit
		}
	}
}

package heap

import (
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"unsafe"
)

const (
	// Tables of up to cachedTables bytes stay in the CPU's nearest caches. With more than
	// uncachedState bytes in the tables and the arena, most accesses miss them.
	cachedTables  = 512 << 10
	uncachedState = 4 << 20
	// maxPrefetch bounds the bytes that are prefetched for one key.
	maxPrefetch = 256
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
	if !c.prefetches() || c.cache.tier != nil {
		return false
	}
	c.Release()
	l.homes, c.batch = resize(l.homes, len(hashes)), resize(c.batch, len(hashes))
	homes, batch := l.homes[:len(hashes)], c.batch[:len(hashes)]
	keygroup.Groups(hashes, c.max, batch)
	tables, first, size := c.tables, c.groups.First, c.size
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

// PrefetchSpans starts to load the arena blocks of n bound keys, beginning at index from, or fewer at
// the end.
func (c *core) PrefetchSpans(from, n int) {
	for _, f := range c.touched {
		for i := from; f.Span != nil && i < min(from+n, len(c.ptrs)); i++ {
			if p := c.ptrs[i]; f.Has(p) {
				c.arena.PrefetchSpan(f.Span(p, false))
			}
		}
	}
}

// prefetches reports whether the store is large enough to gain from prefetching.
func (c *core) prefetches() bool {
	return memory.CanPrefetch && c.usage.arrays > cachedTables && c.usage.arrays+int64(c.arena.Live()) > uncachedState
}

// pairBytes returns how much of a home is prefetched. That includes the next position, which is
// where most other keys are found, and which the removal of an entry reads.
func (c *core) pairBytes() uintptr { return min(2*c.size, maxPrefetch) }

// prefetchPairs starts to load the positions and the position after each.
func (c *core) prefetchPairs(positions []unsafe.Pointer) {
	if c.prefetches() {
		memory.Prefetch(unsafe.Slice((*uintptr)(unsafe.Pointer(unsafe.SliceData(positions))), len(positions)), c.pairBytes())
	}
}

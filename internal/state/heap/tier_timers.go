package heap

import (
	"cmp"
	"math"
	"slices"

	"github.com/weirstream/weir/internal/state/entry"
)

// A timer reference stays in the wheel when its entry is evicted. When it becomes due, the rows
// with its hash are loaded from the tier, together with those of the other due references.

// timerCounts counts the timer fields in the rows of the keys without an entry, so that most stale references
// need no read. It counts them by hash, and by the time of their references, because loadAhead leaves no rows
// for the nearest times. Many hashes or times share a counter.
type timerCounts struct {
	byHash []uint8
	byTime []uint32
}

// timeShift is log2 of the consecutive milliseconds that share a counter.
const timeShift = 3

// The counters by hash take 1/countShare of the memory that is guaranteed to the store.
const countShare = 64

func (t *timerCounts) bytes() int64 { return int64(len(t.byHash) + 4*len(t.byTime)) }

func (t *timerCounts) ofHash(hash uint32) *uint8 {
	return &t.byHash[uint64(hash)*uint64(len(t.byHash))>>32]
}

func (t *timerCounts) ofTime(at int64) *uint32 {
	return &t.byTime[uint32(at>>timeShift)%uint32(len(t.byTime))]
}

// mayBeInTier reports whether the row of a reference may be in the tier.
func (c *Cache) mayBeInTier(r ref) bool {
	t := &c.evictedTimers
	if t.byHash == nil {
		// No key with a timer has been evicted.
		return false
	}
	if r.where&displacedRef != 0 {
		// A displaced entry gets an ordinary reference when it is evicted (detachTimers).
		return false
	}
	return c.groups[r.where].partial && *t.ofTime(r.at) > 0 && *t.ofHash(r.hash) > 0
}

// countEvictedTimers adds 1 or -1 to the counters of a reference. A counter that has overflowed stays at its
// maximum: too high a count only costs reads, but one that reached 0 too early would lose a timer.
func (c *Cache) countEvictedTimers(hash uint32, at int64, change int) {
	t := &c.evictedTimers
	if t.byHash == nil {
		n := max(min(c.share.Guaranteed()/countShare, maxBuffer), 64)
		t.byHash = make([]uint8, n)
		t.byTime = make([]uint32, n/8|1) // An odd number spreads round times.
		c.share.Add(t.bytes())
	}
	if n := t.ofHash(hash); *n < math.MaxUint8 {
		*n += uint8(change)
	}
	if n := t.ofTime(at); *n < math.MaxUint32 {
		*n += uint32(change)
	}
}

// loadDue loads the rows of the due references that have no entry, and pins the entries of the
// others. An entry that was found also stands in for the other rows with its hash, until it has
// fired or has moved to where the reference does not lead. Those rows are then loaded by loadRef.
func (c *Cache) loadDue(d *domain) {
	c.unpinAll()
	d.loaded = resize(d.loaded, len(d.due))
	clear(d.loaded)
	var absent []ref
	for i := d.next; i < len(d.due); i++ {
		if p := d.entries[i]; p != nil {
			c.pin(p)
		} else if c.mayBeInTier(d.due[i]) {
			absent = append(absent, d.due[i])
			d.loaded[i] = true
		}
	}
	if len(absent) > 0 && !c.fetchHashes(sortRefs(absent), true) {
		// The fetch has stopped at some row, so each reference without an entry needs loadRef.
		clear(d.loaded)
	}
	hasLoadedAhead := c.loadAhead(d, len(absent))
	if hasLoadedAhead || len(absent) > 0 {
		// Making room has moved the entries to which d.entries points.
		c.store.relocate(d)
	}
}

// sortRefs sorts references in row order, and keeps one for each hash.
func sortRefs(refs []ref) []ref {
	prefix := func(r ref) uint64 { return uint64(r.where)<<32 | uint64(r.hash) }
	slices.SortFunc(refs, func(x, y ref) int { return cmp.Compare(prefix(x), prefix(y)) })
	return slices.CompactFunc(refs, func(x, y ref) bool { return prefix(x) == prefix(y) })
}

// loadRef loads the row of one reference and returns its entry, or nil.
func (c *Cache) loadRef(d *domain, r ref) entry.Ptr {
	if !c.mayBeInTier(r) {
		return nil
	}
	c.fetchHashes([]ref{r}, false)
	c.store.relocate(d)
	return c.store.lookup(d, r, c.store.start(r))
}

// dropAll drops all timers of a domain and returns their number. It fires them with a callback that
// only clears them, which also reaches evicted keys.
func (c *Cache) dropAll(d *domain) (dropped int) {
	drop := func(int64) error {
		dropped++
		if p := c.store.cur.P; d.field.Has(p) {
			dropped += (*timers)(d.field.At(p)).count()
			d.field.Clear(p, c.store.arena)
		}
		return nil
	}
	for more := true; more; {
		_, more, _ = c.store.advance(d, math.MaxInt64, dueBatch, drop)
	}
	return dropped
}

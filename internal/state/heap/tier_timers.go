package heap

import (
	"math"

	"github.com/weirstream/weir/internal/state/entry"
)

// A timer reference stays in the wheel when its entry is evicted. When it becomes due, the rows
// with its hash are loaded from the tier, together with those of the other due references.

// mayBeInTier reports whether the row of a reference may be in the tier.
func (c *core) mayBeInTier(r ref) bool {
	return r.where&displacedRef == 0 && c.cache.groups[r.where].partial && *c.evictedTimers(r.hash) > 0
}

// evictedTimers returns a counter that many hashes share. It counts the timer fields in the rows of the keys
// without an entry, so that most stale references need no read.
func (c *core) evictedTimers(hash uint32) *uint8 {
	b := &c.cache
	if b.timerCounts == nil {
		b.timerCounts = make([]uint8, max(min(b.share.Guaranteed()/bufferShare/2, maxBuffer), 64))
	}
	return &b.timerCounts[uint64(hash)*uint64(len(b.timerCounts))>>32]
}

// countEvictedTimers adds 1 or -1 to a counter. A counter that has overflowed stays at its maximum.
func (c *core) countEvictedTimers(hash uint32, change int) {
	if n := c.evictedTimers(hash); *n < math.MaxUint8 {
		*n += uint8(change)
	}
}

// loadDue loads the rows of the due references that have no entry, and pins the entries of the
// others. An entry that was found also stands in for the other rows with its hash, until it has
// fired or has moved to where the reference does not lead. Those rows are then loaded by loadRef.
func (c *core) loadDue(d *domain) {
	c.cache.batch += batchStep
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
	if len(absent) > 0 {
		c.cache.capped, c.cache.cutShort = true, false
		c.fetchHashes(absent)
		c.cache.capped = false
		if c.cache.cutShort {
			clear(d.loaded)
		}
		c.relocate(d)
	}
}

// loadRef loads the row of one reference and returns its entry, or nil.
func (c *core) loadRef(d *domain, r ref) entry.Ptr {
	if !c.mayBeInTier(r) {
		return nil
	}
	c.fetchHashes([]ref{r})
	c.relocate(d)
	return c.lookup(d, r, c.start(r))
}

// dropAll drops all timers of a domain and returns their number. It fires them with a callback that
// only clears them, which also reaches evicted keys.
func (c *core) dropAll(d *domain) (dropped int) {
	drop := func(int64) error {
		dropped++
		if p := c.cur.P; d.field.Has(p) {
			dropped += (*timers)(d.field.At(p)).count()
			d.field.Clear(p, c.arena)
		}
		return nil
	}
	for more := true; more; {
		_, more, _ = c.advance(d, math.MaxInt64, dueBatch, drop)
	}
	return dropped
}

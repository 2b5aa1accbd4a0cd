package heap

import "slices"

// This file prefetches the keys of timers that will soon be due. Rows are in hash order, so the rows of a few due timers
// are far apart, and each costs a block of every level of the tier. The rows of many timers share these blocks. So when a
// due timer's key is on disk, the store makes a plan: a list of the timers that are due next, whose keys it loads in row
// order. For example, if 100,000 windows end together, it reads their rows in one scan and not with 100,000 seeks.
// With plans, "orders -job totals -keys 1000000000 -memory 64mb" of bench runs twice as fast.
//
// A plan only fills the cache. A key that the plan omits, or that is evicted again, is loaded when its timer is due.
// A reference is the element of the timer wheel that stands for a key's earliest timer (timers.go).
const (
	// A plan lists the keys for at most 1/aheadShare of the entries that the cache can hold, and at most maxAhead keys.
	// The rest of a cache of 300,000 entries thus keeps 200,000 keys in use.
	aheadShare = 3
	maxAhead   = 1 << 18
	// Many references belong to deleted timers. To list 1,000 keys, a plan therefore inspects up to aheadRefs times as
	// many references. It has room for refsPerKey times as many, because a timer that is set again can leave two equal ones.
	aheadRefs, refsPerKey = 8, 2
	// aheadStep is how many keys are loaded together, which bounds the delay of a barrier.
	aheadStep = 4096
	// A plan of 1,000 references ends at the latest when duePerCovered times as many have become due. Timers that were set
	// after the plan count too; see readAhead.lasts.
	duePerCovered = 4
)

// readAhead is the plan of a time domain.
type readAhead struct {
	// refs[next:] are the references whose keys are still to be loaded, in row order.
	refs []ref
	next int
	// The plan covers the references before the time through, and left more at that time. It has ended if left is not
	// positive.
	through int64
	left    int
	// lasts is the number of due references after which the plan ends in any case. Otherwise a plan that covers one
	// distant timer would prevent all further plans until then.
	lasts int
}

// pass records that references are due.
func (a *readAhead) pass(due []ref) {
	for _, r := range due {
		if r.at > a.through {
			a.end()
		} else if r.at == a.through {
			a.left--
		}
	}
	a.lasts -= len(due)
	if a.lasts < 0 {
		a.end()
	}
}

// end makes the plan cover no further reference.
func (a *readAhead) end() { a.left = -1 }

// loadAhead continues or renews the plan. absent is the number of due references that have needed a read.
// It reports whether entries may have moved.
func (c *Cache) loadAhead(d *domain, absent int) bool {
	a := &d.ahead
	// A plan that has been carried out stays in force while its timers become due. A read meanwhile is for a key that
	// was evicted again, and a new plan would list the same keys.
	isOver := a.next == len(a.refs) && a.left <= 0
	if isOver && absent > 0 {
		c.planAhead(d)
	}
	step := a.refs[a.next:min(a.next+min(aheadStep, c.batchLimit()), len(a.refs))]
	a.next += len(step)
	// Batches may have loaded some of the keys since the plan was made.
	step = slices.DeleteFunc(step, func(r ref) bool { return !c.mayBeInTier(r) })
	step = c.withinTables(step)
	if len(step) == 0 {
		return false
	}
	if !c.fetchHashes(step, true) {
		a.next = len(a.refs) // The rows are larger than the plan has assumed.
	}
	return true
}

// withinTables removes the sorted references for which a table would have to grow beyond the share.
func (c *Cache) withinTables(refs []ref) []ref {
	kept := refs[:0]
	for len(refs) > 0 {
		n := 1
		for n < len(refs) && refs[n].where == refs[0].where {
			n++
		}
		g := int(refs[0].where)
		room := n
		if !c.mayGrow(g, uint32(n)) {
			// The other half is for the entries that are pinned.
			room = min(n, int(c.store.tables[g].limit/2))
		}
		kept = append(kept, refs[:room]...)
		refs = refs[n:]
	}
	return kept
}

// planAhead selects the next references whose keys may be on disk.
func (c *Cache) planAhead(d *domain) {
	a := &d.ahead
	most := c.aheadLimit()
	*a = readAhead{refs: a.refs[:0]}
	if n := most * refsPerKey; n > cap(a.refs) {
		c.share.Add(int64((n - cap(a.refs)) * refBytes))
		a.refs = make([]ref, 0, n)
	}
	c.collectAhead(d, most)
	a.refs = sortRefs(slices.DeleteFunc(a.refs, func(r ref) bool { return !c.mayBeInTier(r) }))
}

// collectAhead adds the references of the next keys to the plan, slot by slot. Cached keys count too, so
// that the plan leaves room for them.
func (c *Cache) collectAhead(d *domain, most int) {
	a := &d.ahead
	inspected := 0
	for level, s := range d.wheel.upcoming {
		before := *a
		whole := true
		room := most * refsPerKey
		if level == 0 {
			// A part of such a slot is kept, so it must not exceed the limit even if it has no duplicates.
			room = most
		}
		for r := range d.wheel.refsOf(s) {
			inspected++
			whole = len(a.refs) < room && inspected <= most*aheadRefs
			if !whole {
				break
			}
			a.cover(r.at)
			// A reference with neither a row nor an entry belongs to a deleted timer.
			if c.mayBeInTier(r) || c.store.lookup(d, r, c.store.start(r)) != nil {
				a.refs = append(a.refs, r)
			}
		}
		distinct := sortRefs(a.refs[len(before.refs):])
		a.refs = a.refs[:len(before.refs)+len(distinct)]
		if !whole || len(a.refs) > most {
			if level > 0 { // Only the lowest level is in the order in which references become due.
				*a = before
			}
			return
		}
	}
}

// cover extends the plan by a reference with this time.
func (a *readAhead) cover(at int64) {
	a.lasts += duePerCovered
	if a.left == 0 || at > a.through {
		a.through = at
		a.left = 1
	} else if at == a.through {
		a.left++
	}
}

// aheadLimit returns the number of keys that a plan may cover.
func (c *Cache) aheadLimit() int {
	// The tables can still grow into the room of the share. A table that has just doubled has about three positions for
	// each entry.
	entries := max(c.share.Room(), 0) / int64(3*int(c.store.size)+c.rowBytes)
	for g := range c.store.tables {
		entries += int64(c.store.tables[g].limit)
	}
	inArena := int64(c.arenaLimit() / max(c.rowBytes, 1))
	return int(min(entries, inArena, maxAhead*aheadShare) / aheadShare)
}

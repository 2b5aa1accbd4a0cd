package heap

import (
	"math/bits"

	"github.com/weirstream/weir/internal/state/entry"
)

// drainState is the progress of Drain.
type drainState struct {
	// group and page locate the next page to scan. keys is the number that its table had at first.
	group      int
	page, keys uint32
}

// Drain removes up to limit entries, in the order of the tables, and returns their number. It first calls
// fn with each as the current entry. If more is true, the caller must call again, and until then must not
// look up a key.
//
// The store must have no tier, no delta tracking, no timers and no value in the arena. It keeps its tables for
// the next keys unless they were mostly empty, so a scan costs time in proportion to the keys.
func (c *core) Drain(limit int, fn func()) (n int, more bool) {
	c.Release()
	for d := &c.drain; d.group < len(c.tables); *d = (drainState{group: d.group + 1}) {
		t := &c.tables[d.group]
		// A call that resumes finds fewer keys in the table, so keys keeps its first value.
		for d.keys = max(d.keys, t.used); t.used > 0; d.page++ {
			base := c.pageAt(t.array, d.page)
			for used := c.usedAmong(t.array, d.page, t.array.allPositions()); used != 0; used &= used - 1 {
				if n >= limit {
					c.cur.P = nil
					return n, true
				}
				c.preserveAt(d.group, t, d.page<<pageShift+uint32(bits.TrailingZeros64(used)))
				p := c.firstEntry(base, used)
				c.cur.P = p
				fn()
				c.releaseKey(p)
				// Unlike remove, this closes no gap, because the whole table is emptied. Until then a lookup could stop
				// at the gap and miss its key.
				*entry.Bits(p) = 0
				t.used--
				n++
			}
		}
		c.recycle(t, d.keys)
	}
	c.cur.P = nil
	c.drain = drainState{}
	return n, false
}

// recycle prepares a drained table, which held a number of keys, for new keys.
func (c *core) recycle(t *table, keys uint32) {
	switch {
	case t.array == nil:
	case t.size > pagePositions && keys < t.limit/8:
		// The size is that of a past peak, and every later drain would scan all of it for a few keys.
		c.drop(t.array)
		*t = c.emptyTable()
	default:
		t.displaced = 0
		t.array.cluster = cluster{}
	}
}

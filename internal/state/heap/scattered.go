package heap

import (
	"iter"

	"github.com/weirstream/weir/internal/state/entry"
)

// scatterStep is a prime above the size of any table, so its multiples reach every position once.
const scatterStep = 2654435761

// Scattered makes each entry in memory the current entry, for reading only. The order is unrelated to key groups and
// hashes, so a store that receives the keys grows its tables evenly and without clusters. The store must not
// change meanwhile.
func (c *core) Scattered() iter.Seq[entry.Ptr] {
	return func(yield func(entry.Ptr) bool) {
		defer func() { c.cur.P = nil }()
		for i, more := uint32(0), true; more; i++ {
			more = false
			for g := range c.tables {
				t := &c.tables[g]
				if t.used == 0 || i >= t.size {
					continue
				}
				more = true
				c.cur.P = c.at(t, uint32(uint64(i)*scatterStep%uint64(t.size)))
				if *entry.Bits(c.cur.P)&entry.Used != 0 && !yield(c.cur.P) {
					return
				}
			}
		}
	}
}

package heap

import (
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
)

// Release ends the batch: no key is current afterwards, and empty entries are removed. It also
// sweeps a few positions for expired state. Without a batch it only reclaims the memory of finished
// snapshots.
func (c *core) Release() {
	if len(c.pending) > 0 {
		c.reclaim()
	}
	if !c.open {
		return
	}
	c.open, c.cur.P = false, nil
	for _, p := range c.ptrs {
		if *entry.Bits(p)&entry.Present == 0 {
			c.empties = append(c.empties, c.locationOf(p))
		}
	}
	c.removeEmpties()
	records := len(c.ptrs)
	for _, s := range c.sweeps {
		c.sweepTables(s, records)
		if c.cache.tier != nil {
			c.sweepTier(s, records)
		}
	}
	if c.timed {
		c.purgeStale(purgePerRecord * records)
	}
	if c.cache.tier != nil {
		c.noteBatch(records)
	}
	c.maintain(records)
	c.ptrs = c.ptrs[:0]
	c.resampleUsage()
}

func (c *core) locationOf(p entry.Ptr) location {
	g := keygroup.Group(*entry.Hash(p), c.max) - c.groups.First
	return location{g, c.position(&c.tables[g], p)}
}

// removeEmpties removes the entries listed in empties that are still empty. A location may be
// listed twice, or hold another entry by now.
func (c *core) removeEmpties() {
	for len(c.empties) > 0 {
		last := len(c.empties) - 1
		e := c.empties[last]
		t := &c.tables[e.group]
		if p := c.at(t, e.pos); *entry.Bits(p)&(entry.Used|entry.Present) != entry.Used || c.cache.tier != nil && c.deferRemoval(e.group, p) {
			c.empties = c.empties[:last]
			continue
		}
		c.remove(e.group, t, e.pos)
	}
}

// remove deletes the entry at pos by backward shifting: later entries of the run move up as far as
// their homes allow and keep their order.
func (c *core) remove(group int, t *table, pos uint32) {
	hole := c.at(t, pos)
	if c.delta.on {
		c.recordRemoval(group, hole)
	}
	c.releaseKey(hole)
	if c.timed {
		c.unindex(hole)
	}
	if *entry.Bits(hole)&entry.Displaced != 0 {
		t.displaced--
	}
	t.used--
	c.preserveAt(group, t, pos)
	for next := t.wrap(pos + 1); ; next = t.wrap(next + 1) {
		p := c.at(t, next)
		bits := *entry.Bits(p)
		if bits&entry.Used == 0 {
			break
		}
		if t.distance(c.homeOf(t, p), next) < t.distance(pos, next) {
			continue
		}
		c.preserveAt(group, t, next)
		copyEntry(hole, p, c.size)
		t.array.markDirty(pos)
		if bits&entry.Present == 0 {
			c.empties = append(c.empties, location{group, pos})
		}
		hole, pos = p, next
	}
	*entry.Bits(hole) = 0
}

func (c *core) preserveAt(group int, t *table, pos uint32) {
	if c.preserves() {
		c.preserve(group, t, pos)
	}
}

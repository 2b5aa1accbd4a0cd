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
	c.open = false
	c.cur.P = nil
	// A removal moves other entries and so invalidates ptrs. All empty entries are therefore listed before any is
	// removed.
	for _, p := range c.ptrs {
		if *entry.Bits(p)&entry.Present == 0 {
			c.empties = append(c.empties, c.locationOf(p))
		}
	}
	c.removeEmpties()
	c.afterBatch(len(c.ptrs))
}

// afterBatch lets each record pay for a little maintenance, so the work follows the input and needs no goroutine.
func (c *core) afterBatch(records int) {
	for _, s := range c.sweeps {
		c.sweepTables(s, records)
	}
	if c.timed {
		c.purgeStale(purgePerRecord * records)
	}
	if c.cache != nil {
		c.cache.endBatch(records)
	}
	// Shrinking follows the removals and the sweeps, so that it sees what they have freed.
	c.maintain(records, evictionPass{})
	c.ptrs = c.ptrs[:0]
	c.resampleUsage()
}

func (c *core) locationOf(p entry.Ptr) location {
	g := keygroup.Group(*entry.Hash(p), c.max) - c.groups.First
	return location{g, c.position(&c.tables[g], p)}
}

// removeEmpties removes the entries listed in empties that are still empty. A location may be
// listed twice, or hold another entry by now. An eviction leaves its locations listed, so their table may also have shrunk.
func (c *core) removeEmpties() {
	for len(c.empties) > 0 {
		last := len(c.empties) - 1
		e := c.empties[last]
		t := &c.tables[e.group]
		if e.pos >= t.size {
			c.empties = c.empties[:last]
			continue
		}
		p := c.at(t, e.pos)
		isEmpty := *entry.Bits(p)&(entry.Used|entry.Present) == entry.Used
		// An empty entry hides the key's row in the tier. If it were removed now, the next read would load that row.
		hidesRow := isEmpty && c.cache != nil && c.cache.deferRemoval(e.group, p)
		if !isEmpty || hidesRow {
			c.empties = c.empties[:last]
			continue
		}
		// The location stays in the list, and is checked again for the entry that moves into it.
		c.remove(e.group, t, e.pos)
	}
}

// remove deletes the entry at pos by backward shifting: later entries of the run move up as far as
// their homes allow and keep their order.
func (c *core) remove(group int, t *table, pos uint32) {
	hole := c.at(t, pos)
	// recordRemoval reads the key, so it precedes releaseKey.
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
		// If the entry's home is after the hole, a probe would not find the entry in the hole. Later entries may still
		// move.
		if t.distance(c.homeOf(t, p), next) < t.distance(pos, next) {
			continue
		}
		// This position becomes the hole, which the next move or the end of the loop overwrites.
		c.preserveAt(group, t, next)
		copyEntry(hole, p, c.size)
		// The dirty bits belong to positions, and do not move with the entry.
		t.array.markDirty(pos)
		if bits&entry.Present == 0 {
			// The entry is empty too, and empties has only its old position.
			c.empties = append(c.empties, location{group, pos})
		}
		hole, pos = p, next
	}
	*entry.Bits(hole) = 0
}

// preserveAt is preserve without a call in the common case that there is nothing to do.
func (c *core) preserveAt(group int, t *table, pos uint32) {
	if c.preserves() {
		c.preserve(group, t, pos)
	}
}

// clearFields frees the memory of an entry's values.
func (c *core) clearFields(p entry.Ptr) {
	for _, f := range c.fields {
		if f.Has(p) {
			f.Clear(p, c.arena)
		}
	}
}

package heap

import (
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
)

// rewriteSteps is Tier.RewriteSteps. usesTier is false while the tier is empty.
func (c *Cache) rewriteSteps() (steps int, usesTier bool) {
	if !c.written {
		return 0, false
	}
	// A flush has the only right to write, and may end by taking a snapshot of the tier.
	c.awaitFlush()
	return c.tier.RewriteSteps(), true
}

// rewrite replaces the rows of key groups with rows that have only the current state. mask has the fields with a TTL.
func (c *Cache) rewrite(groups keygroup.Range, mask uint32) error {
	if !c.written {
		return nil
	}
	for g := groups.First; g <= groups.Last; g++ {
		if c.spill.Used() && mask != 0 {
			c.spill.Expire(g, c.store.cur.Expiry())
			c.store.ptrs = c.store.ptrs[:0]
			c.trim(evictionPass{})
		}
		// Otherwise a later eviction would write the key of a cleared entry again.
		c.removeVacant(g - c.store.groups.First)
	}
	err := c.tier.Rewrite(groups, func(key, row []byte) ([]byte, error) { return c.currentRow(key, row, mask) })
	c.store.keys = encodedKeys{}
	if err != nil {
		return c.tierError(err)
	}
	return nil
}

// currentRow returns the row of a key without patches and expired state. It is empty if the key has no state, and valid
// until the next call.
func (c *Cache) currentRow(key, row []byte, mask uint32) ([]byte, error) {
	p, err := c.entryOf(key)
	if err != nil {
		return nil, err
	}
	if p != nil {
		// A hot entry goes only to overlays, so its row may be of any age. The new row is no base for its patches.
		c.large.set(key, largeRow{})
		if *entry.Bits(p)&entry.Present == 0 {
			return nil, nil
		}
		c.row, err = c.appendRow(c.row[:0], p, c.store.arena.View())
		return c.row, err
	}
	if len(row) > minPatchedRow {
		// The row has the map entries that its patches remove.
		if row, _, err = foldRow(c.store.fields, row); err != nil {
			return nil, err
		}
	}
	if mask == 0 {
		return row, nil
	}
	if changed, err := c.pruneRow(row, mask); err != nil || changed {
		return c.row, err
	}
	return row, nil
}

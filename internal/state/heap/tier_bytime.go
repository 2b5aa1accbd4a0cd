package heap

// This file lets an operator keep a Supplement beside a store with a tier, while both fit in the store's share.

// Beside a supplement, 1/supplementReserve of the arena's limit stays free. That exceeds what trim keeps free, so the
// supplement moves to the store before it displaces entries.
const supplementReserve = arenaReserve / 2

// CanSupplement reports whether the next snapshot can have a Supplement. It becomes false, permanently, when the
// state outgrows its memory: snapshots then consist of the tier's rows.
func (c *core) CanSupplement() bool {
	b := &c.cache
	return b.tier == nil || c.delta.on && !b.written && !b.share.IsNone()
}

// Footprint returns the bytes of the tables and the arena.
func (c *core) Footprint() int64 { return c.usage.arrays + int64(c.arena.Extent()) }

// ChargeSupplement charges the share with the arena as it is now, and with a change in the bytes that a supplement
// takes outside the arena. It returns the bytes by which the supplement may still grow, which can be negative.
// The store must have a tier, and no batch may be bound.
func (c *core) ChargeSupplement(change int64) (room int64) {
	b := &c.cache
	if change != 0 {
		b.share.Add(change)
	}
	c.charge()
	b.trimmed = c.arena.Live() // The growth of the supplement is not that of the next batch's entries.
	limit := b.arena + b.share.Room()
	return limit - limit/supplementReserve - int64(c.arena.Live())
}

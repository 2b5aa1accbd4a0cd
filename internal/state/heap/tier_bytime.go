package heap

// This file lets an operator keep a Supplement beside a store with a tier, while both fit in the store's share.

// Beside a supplement, 1/supplementReserve of the arena's limit stays free. That exceeds what trim keeps free, so the
// supplement moves to the store before it displaces entries.
const supplementReserve = arenaReserve / 2

// CanSupplement reports whether the next snapshot can have a Supplement. It is false while the store uses its
// tier, because snapshots then consist of the tier's rows.
func (c *core) CanSupplement() bool {
	b := &c.cache
	return b.tier == nil || c.delta.on && !b.written && !b.share.IsNone()
}

// Footprint returns the bytes of the tables and the arena.
func (c *core) Footprint() int64 { return c.usage.arrays + int64(c.arena.Extent()) }

// ChargeSupplement charges the share with the arena as it is now, and with a change in the bytes that a supplement
// takes outside the arena. It returns the bytes by which the supplement may still grow, which can be negative.
// From now on the store evicts nothing to make room for the supplement, so the caller must shrink the supplement if the
// result is negative. The store must have a tier, and no batch may be bound.
func (c *core) ChargeSupplement(change int64) (room int64) {
	b := &c.cache
	b.supplemented = true
	if change != 0 {
		b.share.Add(change)
	}
	c.charge()
	b.trimmed = c.arena.Live() // The growth of the supplement is not that of the next batch's entries.
	limit := b.arena + b.share.Room()
	return limit - limit/supplementReserve - int64(c.arena.Live())
}

// AbsorbSupplement announces that the supplement moves to the store. Until the next ChargeSupplement, the store evicts
// entries to make room for what is left of the supplement.
func (c *core) AbsorbSupplement() { c.cache.supplemented = false }

// supplementBytes returns the bytes of the arena for which the store evicts nothing.
func (c *core) supplementBytes() (n int) {
	if c.cache.supplemented {
		for _, f := range c.fields {
			n += f.Outside
		}
	}
	return n
}

// MayEverSupplement reports whether CanSupplement is true now, or can become true when the store leaves its tier.
func (c *core) MayEverSupplement() bool { return c.CanSupplement() || c.cache.leaving.allowed }

// NewLocalFile is Tier.NewFile. The store must have a tier.
func (c *core) NewLocalFile() (LocalFile, error) { return c.cache.tier.NewFile() }

// LocalFileBytes is Tier.LocalFileBytes. The store must have a tier.
func (c *core) LocalFileBytes() int64 { return c.cache.tier.LocalFileBytes() }

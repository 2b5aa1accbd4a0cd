package heap

// This file lets an operator keep state by time beside a store with a tier, while both fit in the store's share.

// Beside state by time, 1/byTimeReserve of the arena's limit stays free. That exceeds what trim keeps free, so the
// state by time moves to the store before it displaces entries.
const byTimeReserve = arenaReserve / 2

// CanKeepByTime reports whether the next snapshot can have a FrozenByTime. It is false while the store uses its
// tier, because snapshots then consist of the tier's rows.
func (c *core) CanKeepByTime() bool {
	b := &c.cache
	return b.tier == nil || c.delta.on && !b.written && !b.share.IsNone()
}

// Footprint returns the bytes of the tables and the arena.
func (c *core) Footprint() int64 { return c.usage.arrays + int64(c.arena.Extent()) }

// ChargeByTime charges the share with the arena as it is now, and with a change in the bytes that state by time
// takes outside the arena. It returns the bytes by which the state by time may still grow, which can be negative.
// From now on the store evicts nothing to make room for the state by time, so the caller must shrink it if the
// result is negative. The store must have a tier, and no batch may be bound.
func (c *core) ChargeByTime(change int64) (room int64) {
	b := &c.cache
	b.keepsByTime = true
	if change != 0 {
		b.share.Add(change)
	}
	c.charge()
	b.trimmed = c.arena.Live() // The growth of the state by time is not that of the next batch's entries.
	limit := b.arena + b.share.Room()
	return limit - limit/byTimeReserve - int64(c.arena.Live())
}

// AbsorbByTime announces that the state by time moves to the store. Until the next ChargeByTime, the store evicts
// entries to make room for what is left of the state by time.
func (c *core) AbsorbByTime() { c.cache.keepsByTime = false }

// bytesByTime returns the bytes of the arena for which the store evicts nothing.
func (c *core) bytesByTime() (n int) {
	if c.cache.keepsByTime {
		for _, f := range c.fields {
			n += f.Outside
		}
	}
	return n
}

// MayEverKeepByTime reports whether CanKeepByTime is true now, or can become true when the store leaves its tier.
func (c *core) MayEverKeepByTime() bool { return c.CanKeepByTime() || c.cache.leaving.allowed }

// NewLocalFile is Tier.NewFile. The store must have a tier.
func (c *core) NewLocalFile() (LocalFile, error) { return c.cache.tier.NewFile() }

// LocalFileBytes is Tier.LocalFileBytes. The store must have a tier.
func (c *core) LocalFileBytes() int64 { return c.cache.tier.LocalFileBytes() }

package heap

// This file lets an operator keep state by time beside a store with a tier, while both fit in the store's share.

// Beside state by time, 1/byTimeReserve of the arena's limit stays free. That exceeds what trim keeps free, so the
// state by time moves to the store before it displaces entries.
const byTimeReserve = arenaReserve / 2

// CanKeepByTime reports whether the next snapshot can have a FrozenByTime. It is false while the store uses its
// tier, because snapshots then consist of the tier's rows.
func (c *core) CanKeepByTime() bool {
	if c.cache == nil {
		return true
	}
	return c.delta.on && !c.cache.written && !c.cache.share.IsNone()
}

// MayEverKeepByTime reports whether CanKeepByTime is true now, or can become true when the store leaves its tier.
func (c *core) MayEverKeepByTime() bool { return c.CanKeepByTime() || c.cache.leaving.allowed }

// ChargeByTime charges the share with the arena as it is now, and with a change in the bytes that state by time
// takes outside the arena. It returns the bytes by which the state by time may still grow, which can be negative.
// From now on the state by time causes no eviction, so the caller must shrink it if the result is
// negative. No batch may be bound.
func (c *Cache) ChargeByTime(change int64) (room int64) {
	c.keepsByTime = true
	if change != 0 {
		c.share.Add(change)
	}
	c.charge()
	c.trimmed = c.store.arena.Live() // The growth of the state by time is not that of the next batch's entries.
	limit := c.arena + c.share.Room()
	return limit - limit/byTimeReserve - int64(c.store.arena.Live())
}

// AbsorbByTime announces that the state by time moves to the store. Until the next ChargeByTime, the store evicts
// entries to make room for what is left of the state by time.
func (c *Cache) AbsorbByTime() { c.keepsByTime = false }

// bytesByTime returns the bytes of the arena that must not cause an eviction.
func (c *Cache) bytesByTime() (n int) {
	if c.keepsByTime {
		for _, f := range c.store.fields {
			n += f.Outside
		}
	}
	return n
}

// NewLocalFile is Tier.NewFile.
func (c *Cache) NewLocalFile() (LocalFile, error) { return c.tier.NewFile() }

// LocalFileBytes is Tier.LocalFileBytes.
func (c *Cache) LocalFileBytes() int64 { return c.tier.LocalFileBytes() }

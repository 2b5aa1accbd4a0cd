package heap

import "github.com/weirstream/weir/internal/state/entry"

// A Diverter takes restored keys away from a store with a tier, to keep them by time. Each key first becomes an
// entry, so the store has validated and converted its state.
type Diverter interface {
	// WantsGroup reports whether the store offers the keys of the key group that begins. bytes estimates the memory
	// that they would need in the store.
	WantsGroup(group int, bytes int64) bool
	// Take is called with each such key that has an event timer, in the order of Key.Compare. timer is the earliest.
	// If Take returns true, it has copied the state, and the store removes the entry.
	Take(key Key, p entry.Ptr, timer int64) (bool, error)
}

// Divert sets the Diverter of the restore. The store must have a tier and event timers.
func (c *core) Divert(d Diverter) { c.cache.diverter = d }

// SafeMemory returns the bytes that the store can expect to keep when the state of a number of equal stores exceeds
// their budget: half of an equal part. The store must have a tier.
func (c *core) SafeMemory(stores int) int64 {
	share := c.cache.share
	return max(share.Nominal(), share.Room()/2/int64(stores))
}

// beginDiverted begins a key group if the Diverter wants it, and reports whether it has.
func (c *core) beginDiverted(group, keys int, size int64) bool {
	b := c.cache
	bytes := 2*int64(keys)*int64(c.size) + size // A table is about half full.
	if b == nil || b.diverter == nil || !b.diverter.WantsGroup(group, bytes) {
		return false
	}
	b.restored[group-c.groups.First] = true
	c.load = groupLoad{group: group, diverted: true}
	c.readTime()
	return true
}

// offer empties a restored entry if the Diverter takes it. The entry's timers must not be indexed yet.
func (c *core) offer(p entry.Ptr) error {
	field := c.domains[entry.EventTime].field
	if !field.Has(p) {
		return nil
	}
	key := Key{Hash: *entry.Hash(p), Encoded: c.encodedKey(p, c.arena.View())}
	taken, err := c.cache.diverter.Take(key, p, (*timers)(field.At(p)).next)
	if taken {
		c.clearFields(p)
	}
	return err
}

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

// offer empties a restored entry if the Diverter takes it. The entry's timers must not be indexed yet.
func (c *core) offer(p entry.Ptr) error {
	field := c.domains[entry.EventTime].field
	if !field.Has(p) { // State by time is found through its timers.
		return nil
	}
	key := Key{Hash: *entry.Hash(p), Encoded: c.encodedKey(p, c.arena.View())}
	taken, err := c.load.diverter.Take(key, p, (*timers)(field.At(p)).next)
	if taken { // endKey removes an empty entry.
		c.clearFields(p)
	}
	return err
}

package heap

import "github.com/weirstream/weir/internal/state/entry"

// heavyKey is the key with the largest row that was loaded recently. Timers and window rows do not spill,
// so a key that exceeds the arena's limit with them would be written and loaded again for every batch. The
// key is therefore not evicted until the store has processed records in proportion to the size of its row, which
// spreads the cost of the load over those records. There is only one such key, so it adds one row at most.
type heavyKey struct {
	hash uint32
	// records is the number of records for which the key stays.
	records int
}

// heavyBytesPerRecord is the number of bytes of a row for which its key stays for one record.
const heavyBytesPerRecord = 8

// noteLoaded makes an entry the heavy key, unless the current heavy key would stay longer.
func (k *heavyKey) noteLoaded(p entry.Ptr, rowBytes int) {
	if n := rowBytes / heavyBytesPerRecord; n > k.records {
		*k = heavyKey{*entry.Hash(p), n}
	}
}

func (k *heavyKey) noteRecords(n int) { k.records = max(k.records-n, 0) }

// isHeavy reports whether an entry must stay because it has the heavy key.
func (c *Cache) isHeavy(p entry.Ptr) bool {
	if c.share.IsNone() {
		// Tests use NoBudget to send every key through the tier.
		return false
	}
	return c.heavy.records > 0 && c.heavy.hash == *entry.Hash(p)
}

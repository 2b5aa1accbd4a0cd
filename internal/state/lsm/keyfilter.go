package lsm

import (
	"bytes"
	"hash/maphash"
	"sync/atomic"

	"github.com/weirstream/weir/internal/state/bloom"
)

// A new key, or a new entry of a spilled map, has no row. Pebble finds that out only by a seek in each of its levels. So
// a tier whose reads often find nothing gets one Bloom filter of all its keys, which answers them from memory.
// The job index of bench/orders runs 1.9 times as fast with it, and sessions with -keys 1000000000 -memory 32mb 1.4 times.
//
// A filter is not stored, and can neither grow nor forget. A scan of the tier builds it, also after a restore and when it
// has filled up. The reads that find nothing pay for that scan: for a million rows it begins after 62,500 such misses, and
// advances by 128 rows for each further miss. So it never stalls the stage for long, and costs about as much as the misses have.
//
// A tier that begins with spilled collections has a filter from the start. A store with a few large maps spills them all at
// once, so the first scan would be long, and so would the wait for it.
const (
	// The filters of all tiers take at most 1/filterShare of the memory: 32 of 256 MB, which suits 25 million keys.
	filterShare = 8
	// A new filter has filterBits bits for each key if they fit, which leaves room for twice as many keys. With fewer than
	// minFilterBits, it would let more than half of the absent keys pass.
	filterBits, minFilterBits = 24, 2
	// The cached keys will soon be written too, so a filter has room for one key for each cachedKeyBytes of the store.
	cachedKeyBytes = 256
	// A miss costs as much as a scan of missRows small rows. A row counts once more for each rowUnit bytes.
	missRows, rowUnit = 16, 256
	// The scan advances by stepRows rows for each miss. It takes a step for at least minStepMisses and at most
	// maxStepMisses misses, which is 1,024 to 16,384 rows.
	stepRows, minStepMisses, maxStepMisses = 128, 8, 128
)

// keyFilter is the filter of a tier. The zero value excludes nothing. Any goroutine that writes to the tier may call add.
// The rest belongs to the stage, and changes only while there is no other writer.
type keyFilter struct {
	// bits is nil before the first scan, and if the keys are too many.
	bits bloom.Filter
	seed maphash.Seed
	// While scanning is true, the filter covers only the keys before next.
	scanning bool
	next     []byte
	// keys and cost are the number and the cost of the rows that the last scan has found. added estimates the keys that
	// were added since its start.
	keys, cost int64
	added      atomic.Int64
	// misses counts the reads without a result that have not paid for a scan yet.
	misses int64
	// cachedKeys estimates the keys that the store will soon write.
	cachedKeys int64
}

// add must be called for each key that is written.
func (f *keyFilter) add(key []byte) {
	// A key that changes no bit is probably not new. Without bits, each write counts as a new key.
	if f.bits == nil || f.bits.Add(maphash.Bytes(f.seed, key)) {
		f.added.Add(1)
	}
}

// excludes reports whether a key is known to have no row.
func (f *keyFilter) excludes(key []byte) bool {
	if f.bits == nil || f.bits.MayHave(maphash.Bytes(f.seed, key)) {
		return false
	}
	// The bits lack the keys that the scan has not reached yet.
	return !f.scanning || bytes.Compare(key, f.next) < 0
}

// maintainFilter begins or continues the scan, as far as the misses have paid for it. cached is the size of the store.
func (t *Tier) maintainFilter(cached int64) error {
	f := &t.filter
	f.cachedKeys = cached / cachedKeyBytes
	if f.misses < minStepMisses {
		return nil
	}
	if !f.scanning {
		added := f.added.Load()
		size := t.filterSize(f.keys + added + f.cachedKeys)
		hasFilledUp := added >= f.keys/2
		canDouble := size > 2*f.bits.Bytes()
		isBetter := hasFilledUp || canDouble
		// The new scan will cost as much as the last one, and a row for each key that was added since.
		isPaidFor := f.misses*missRows >= f.cost+added
		if !isBetter || !isPaidFor {
			return nil
		}
		if err := t.elements.Commit(); err != nil { // The scan would not see these rows.
			return err
		}
		t.replaceFilter(size)
		f.scanning = true
		f.next = nil
		f.keys, f.cost = 0, 0
		f.added.Store(0)
	}
	limit := f.cost + min(f.misses, maxStepMisses)*stepRows
	f.misses = 0
	return t.scanKeys(limit)
}

// filterSize returns the bytes of a new filter for a number of keys, or 0 if none is worthwhile. A tier takes at most
// half of what the others have left, so that a later tier gets a filter too.
func (t *Tier) filterSize(keys int64) int64 {
	free := t.disk.o.Memory/filterShare - t.disk.filterBytes.Load() + t.filter.bits.Bytes()
	size := min(keys*filterBits/8, free/2)
	if size*8 <= keys*minFilterBits {
		return 0
	}
	return size
}

// replaceFilter makes the filter empty, or removes it if size is 0. The cached entries make room for twice
// its size, because the garbage collector lets the Go heap double.
func (t *Tier) replaceFilter(size int64) {
	f := &t.filter
	change := -f.bits.Bytes()
	f.bits = nil
	if size > 0 {
		f.bits = bloom.New(8 * size)
		f.seed = maphash.MakeSeed()
	}
	change += f.bits.Bytes()
	t.disk.filterBytes.Add(change)
	t.disk.budget.Withhold(2 * change)
}

// scanKeys continues the scan until its cost reaches limit. Without bits it only counts the keys.
func (t *Tier) scanKeys(limit int64) error {
	f := &t.filter
	ended := true
	err := t.space.walk(t.db, f.next, nil, func(key, row []byte) (more bool, _ error) {
		if f.cost >= limit {
			f.next = bytes.Clone(key)
			ended = false
			return false, nil
		}
		if f.bits != nil {
			f.bits.Add(maphash.Bytes(f.seed, key))
		}
		f.keys++
		f.cost += 1 + int64(len(row)/rowUnit)
		return true, nil
	})
	// After an error the filter lacks keys, so it must not count as complete.
	f.scanning = !ended || err != nil
	return withRemedy(err)
}

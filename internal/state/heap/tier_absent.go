package heap

import (
	"encoding/binary"
	"unsafe"
)

// A new key has no row, but the tier finds that out only by a seek in each of its levels. So a key group
// that often misses gets a Bloom filter of the hashes of its rows. Once the filter covers a hash, it contains
// that hash if a row has the hash and no entry: a scan adds the rows that exist, and an eviction adds its key.
//
// Filters are not stored, and cannot grow or forget. The misses pay for the scan that builds a filter, a few
// rows each, so the scan neither stalls the stage nor costs much more than the misses have. The same scan
// serves after a restore, and replaces a filter that has filled up.
const (
	// The filters of a store take at most 1/filterShare of the memory that is guaranteed to it.
	filterShare = 4
	// A new filter has filterBits bits per key if they fit, which leaves room for several times as many keys.
	// With fewer than minFilterBits, it would exclude too few keys to be worth its scan.
	filterBits, minFilterBits = 24, 2
	// A miss costs as much as a scan of missRows small rows. A row counts once more for each rowUnit bytes.
	missRows, rowUnit = 16, 256
	// While a filter is being built, stepMisses misses pay for stepRows rows.
	stepMisses, stepRows = 8, 1024
	// sampledRows is the number of rows from which the size of a key group is estimated.
	sampledRows = 64
	allHashes   = 1 << 32
)

// rowFilter is the filter of a key group. The zero value excludes nothing.
type rowFilter struct {
	// mem is a run of the pool, which holds 64-bit words. All bits of a hash are in one word.
	mem []byte
	// covered is the first hash that the scan has not passed.
	covered uint64
	// rows and cost are the estimated number of rows and the cost of their scan, as of the start of the last
	// scan. evicted counts the evictions since then.
	rows, cost, evicted int64
	// misses counts the fetched keys without a row that have not paid for a scan yet.
	misses int64
}

func (f *rowFilter) word(hash uint32) *uint64 {
	return (*uint64)(unsafe.Pointer(&f.mem[uint64(hash)*uint64(len(f.mem)/8)>>32*8]))
}

// filterMask returns the bits of a hash within its word.
func filterMask(hash uint32) uint64 {
	x := uint64(hash) * 0x9e3779b97f4a7c15
	return 1<<(x>>58) | 1<<(x>>52&63) | 1<<(x>>46&63) | 1<<(x>>40&63)
}

func (f *rowFilter) add(hash uint32) { *f.word(hash) |= filterMask(hash) }

// noteEviction records that a key with a row loses its entry.
func (f *rowFilter) noteEviction(hash uint32) {
	f.evicted++
	if f.mem != nil {
		f.add(hash)
	}
}

// excludes reports whether a key with this hash and without an entry is known to have no row.
func (f *rowFilter) excludes(hash uint32) bool {
	return uint64(hash) < f.covered && filterMask(hash)&^*f.word(hash) != 0
}

// touchFilters loads the filters' words for the missing keys, so that the cache misses overlap.
func (c *core) touchFilters(hashes []uint32) {
	var sum uint64
	for _, i := range c.cache.missing {
		if f := &c.cache.groups[int(c.batch[i])-c.groups.First].filter; f.mem != nil {
			sum += *f.word(hashes[i])
		}
	}
	c.sink = sum
}

// noteMiss records that a fetched key had no row. All evictions must be committed.
func (c *core) noteMiss(g int) {
	f := &c.cache.groups[g].filter
	f.misses++
	switch {
	case f.misses < stepMisses:
	case f.mem != nil && f.covered < allHashes:
		c.extendFilter(g)
	case f.misses*missRows >= f.cost+f.evicted && f.evicted >= f.rows/2: // Without evictions, a new filter would be the same.
		c.resetFilter(g)
	}
}

// resetFilter replaces the filter of a key group with an empty filter, or with none if the rows are too many.
func (c *core) resetFilter(g int) {
	b := &c.cache
	f := &b.groups[g].filter
	c.dropFilter(f)
	var rows int64
	end, cost := c.walkHashes(g, 0, sampledRows, func(uint32) { rows++ })
	f.rows, f.cost = rows*allHashes/int64(end), cost*allHashes/int64(end) // Hashes are evenly distributed.
	size := min((f.rows+int64(c.tables[g].used))*filterBits/8, b.filterLimit()/int64(len(b.groups))) &^ 7
	if size*8 <= f.rows*minFilterBits {
		return
	}
	mem, err := c.pool.Alloc(int(size))
	if err != nil {
		c.arena.Fail(err)
	}
	f.mem = mem
	c.chargeFilter(len(mem))
	c.extendFilter(g)
}

func (c *core) dropFilter(f *rowFilter) {
	c.chargeFilter(-len(f.mem))
	c.pool.Free(f.mem)
	*f = rowFilter{}
}

// extendFilter continues the scan that builds the filter of a key group.
func (c *core) extendFilter(g int) {
	f := &c.cache.groups[g].filter
	f.misses = 0
	f.covered, _ = c.walkHashes(g, uint32(f.covered), stepRows, f.add)
}

// walkHashes calls fn with the hash of each row of a key group, from the hash first on, until the cost reaches
// limit. It stops only between two hashes, and returns the first hash that it has not passed.
func (c *core) walkHashes(g int, first uint32, limit int64, fn func(hash uint32)) (end uint64, cost int64) {
	group, last := g+c.groups.First, first
	end = allHashes
	c.panicOnTierError(c.cache.tier.Walk(appendPrefix(nil, group, first), func(key, row []byte) (bool, error) {
		if int(binary.BigEndian.Uint16(key)) != group {
			return false, nil
		}
		hash := binary.BigEndian.Uint32(key[groupBytes:])
		if cost >= limit && hash != last {
			end = uint64(hash)
			return false, nil
		}
		fn(hash)
		last, cost = hash, cost+1+int64(len(row)/rowUnit)
		return true, nil
	}))
	return end, cost
}

// filterLimit returns the bytes that all filters of the store may take.
func (b *tierCache) filterLimit() int64 { return b.share.Guaranteed() / filterShare }

func (c *core) chargeFilter(bytes int) {
	c.cache.filters += int64(bytes)
	c.cache.share.Add(int64(bytes))
}

// closeTier frees the filters and closes the tier.
func (c *core) closeTier() {
	for g := range c.cache.groups {
		c.pool.Free(c.cache.groups[g].filter.mem)
	}
	c.cache.tier.Close()
}

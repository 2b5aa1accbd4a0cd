package lsm

// filters decides whether fetches use the Bloom filters of the last level, which holds most keys. A
// filter saves a block read for a key that has no row. But if the cache is too small to keep the
// filters, a whole filter is read, a megabyte for one key.
type filters struct {
	// fresh is true if many keys of the last fetch had no row.
	fresh bool
	// debt is how many more bytes the filters have made fetches read than they have saved. credit
	// is the limit of debt: enough to fill the cache.
	debt, credit int64
}

const (
	// Filters are used only if more than 1/freshShare of a fetch's keys had no row.
	freshShare = 8
	// blockReadCost is the cost of reading a block, in bytes of a large sequential read.
	blockReadCost = 16 << 10
	// debtDecay is how many bytes of debt each key fetched without filters removes.
	debtDecay = 1 << 10
)

func (f *filters) wanted() bool { return f.fresh && f.debt <= f.credit }

// fetched records a fetch: the number of keys, how many had a row, and the bytes read in addition
// to the rows.
func (f *filters) fetched(keys, hits int, read int64) {
	if f.wanted() {
		f.debt += read - int64(keys)*blockReadCost
	} else {
		f.debt -= int64(keys) * debtDecay
	}
	f.debt, f.fresh = max(f.debt, 0), hits < keys-keys/freshShare
}

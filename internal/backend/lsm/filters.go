package lsm

// filters decides whether fetches ask the filters of the last level, which hold
// most keys. They spare a key without a row the read of a block. But a filter is
// read whole, a megabyte for one key, where the cache is too small to keep them.
type filters struct {
	// fresh says that many keys of the last fetch had no row.
	fresh bool
	// debt is how many bytes more than they have spared they have made fetches read;
	// credit, how many they may: enough to fill the cache.
	debt, credit int64
}

const (
	// freshShare is the part of the keys of a fetch, as a divisor, that have to be
	// without a row.
	freshShare = 8
	// spared is what the read of a block is worth, in bytes of a large read.
	spared = 16 << 10
	// forgiven is by how many bytes a key that goes without lowers the debt.
	forgiven = 1 << 10
)

func (f *filters) wanted() bool { return f.fresh && f.debt <= f.credit }

// fetched notes that hits of so many keys had a row, and how many bytes were read
// besides the rows.
func (f *filters) fetched(keys, hits int, read int64) {
	if f.wanted() {
		f.debt += read - int64(keys)*spared
	} else {
		f.debt -= int64(keys) * forgiven
	}
	f.debt, f.fresh = max(f.debt, 0), hits < keys-keys/freshShare
}

// Package bloom is a Bloom filter of 64-bit hashes. All bits of a hash are in one word, so a test costs one cache miss.
package bloom

import (
	"math/bits"
	"sync/atomic"
)

// Filter is a set that may also report hashes that were never added: about 1 in 200 with 16 bits for each hash, 1 in 30
// with 8 bits, and 1 in 6 with 4. It is safe for concurrent use. Add and MayHave require at least one word.
type Filter []atomic.Uint64

// New returns an empty filter of at least a number of bits, and at least one word.
func New(size int64) Filter { return make(Filter, max((size+63)/64, 1)) }

// Bytes returns the memory that the filter takes.
func (f Filter) Bytes() int64 { return 8 * int64(len(f)) }

// locate mixes the hash first, so a hash of 32 bits serves too.
func (f Filter) locate(hash uint64) (word *atomic.Uint64, mask uint64) {
	high, low := bits.Mul64(hash^0xa0761d6478bd642f, 0x9e3779b97f4a7c15)
	x := high ^ low
	i, _ := bits.Mul64(x, uint64(len(f)))
	return &f[i], 1<<(x&63) | 1<<(x>>6&63) | 1<<(x>>12&63) | 1<<(x>>18&63)
}

// Add adds a hash, and reports whether the filter has changed.
func (f Filter) Add(hash uint64) bool {
	word, mask := f.locate(hash)
	if mask&^word.Load() == 0 {
		return false
	}
	word.Or(mask)
	return true
}

// MayHave is false only for a hash that was never added.
func (f Filter) MayHave(hash uint64) bool {
	word, mask := f.locate(hash)
	return mask&^word.Load() == 0
}

package lsm

import (
	"bytes"
	"encoding/binary"
	"hash/maphash"
	"slices"

	"github.com/weirstream/weir/internal/state/memory"
)

// A write to an indexed batch is inserted into two skip lists: that of the batch, and then that of the memtable. But
// the Get, Put and Remove of a map need no order. So their rows collect in a buffer with a hash index, which is sorted
// once. Pebble flushes a batch of more than half a memtable as it is, so these rows pass no skip list. The job index of
// bench/orders runs about 1.2 times as fast with it.
const (
	// The buffers of all tiers take at most 1/unsortedShare of the memory: 8 MB each for two stores with 256 MB. Each
	// commit of a full buffer adds a table that spans all maps, so smaller buffers cause more compactions.
	unsortedShare = 16
	// maxUnsorted bounds the time for which the stage sorts, which may delay a barrier.
	maxUnsorted = 16 << 20
	// The buffer begins with minUnsorted bytes, and doubles up to its limit.
	minUnsorted = 4 << 10
	// indexBytes is about what a row takes in unsorted.rows, in unsorted.index and as a sort key.
	indexBytes = 56
)

// unsortedLimit returns the size that the buffer of a tier may reach.
func (o *Options) unsortedLimit() int {
	return int(min(max(o.Memory/unsortedShare/int64(max(o.Stores, 1)), minMemTable), maxUnsorted))
}

// unsorted is a buffer with the last write of each of its keys.
type unsorted struct {
	budget *memory.Budget
	seed   maphash.Seed
	// data has the keys and the values. Its capacity bounds size, and is withheld from the budget.
	data []byte
	rows []unsortedRow
	// index maps the hash of a key to its place in rows.
	index map[uint64]uint32
	// first is the head of the first key. differs has a bit set wherever the head of another key differs from it.
	first, differs head
}

// write is a put or a deletion of a row.
type write struct {
	key, value []byte
	// If deletes is true, value is empty, and deletedBytes is the size of the deleted value.
	deletes      bool
	deletedBytes uint32
}

// unsortedRow is a write whose key and value are in unsorted.data.
type unsortedRow struct {
	key, value, end uint32
	deletes         bool
	deletedBytes    uint32
}

func newUnsorted(budget *memory.Budget) unsorted {
	return unsorted{budget: budget, seed: maphash.MakeSeed(), index: map[uint64]uint32{}}
}

// size returns the bytes that are in use, including those of overwritten rows.
func (u *unsorted) size() int { return len(u.data) + len(u.rows)*indexBytes }

func (u *unsorted) keyOf(r unsortedRow) []byte { return u.data[r.key:r.value] }

func (u *unsorted) writeOf(r unsortedRow) write {
	return write{u.keyOf(r), u.data[r.value:r.end:r.end], r.deletes, r.deletedBytes}
}

// find returns the last write of a key.
func (u *unsorted) find(key []byte) (w write, ok bool) {
	if len(u.rows) == 0 {
		return write{}, false
	}
	i, ok := u.index[maphash.Bytes(u.seed, key)]
	if !ok || !bytes.Equal(u.keyOf(u.rows[i]), key) {
		return write{}, false
	}
	return u.writeOf(u.rows[i]), true
}

// add copies a write. It reports false if the size would exceed limit, or if another key has the same hash.
func (u *unsorted) add(w write, limit int) bool {
	size := u.size() + len(w.key) + len(w.value) + indexBytes
	if size > limit {
		return false
	}
	hash := maphash.Bytes(u.seed, w.key)
	i, exists := u.index[hash]
	if exists && !bytes.Equal(u.keyOf(u.rows[i]), w.key) {
		return false
	}
	if size > cap(u.data) {
		u.resize(min(max(2*cap(u.data), size, minUnsorted), limit))
	}
	r := unsortedRow{key: uint32(len(u.data)), deletes: w.deletes, deletedBytes: w.deletedBytes}
	u.data = append(u.data, w.key...)
	r.value = uint32(len(u.data))
	u.data = append(u.data, w.value...)
	r.end = uint32(len(u.data))
	if exists {
		u.rows[i] = r
	} else {
		u.noteHead(w.key)
		u.index[hash] = uint32(len(u.rows))
		u.rows = append(u.rows, r)
	}
	return true
}

// A sort key has the first sortBytes bytes of the head in which the keys of the buffer differ, and then the place of the
// row, for which placeBits are enough (see maxUnsorted). Eleven bytes of a key name its collection. The head reaches well
// beyond them, because the keys of a map often begin alike, and the buffer has many rows of each map if the maps are few.
const headBytes, sortBytes, placeBits = 48, 5, 24

// head has the first bytes of a key, padded with zeros.
type head [headBytes]byte

// noteHead must be called for each key before its row is added. The key is then still in the processor's cache.
func (u *unsorted) noteHead(key []byte) {
	var h head
	copy(h[:], key)
	if len(u.rows) == 0 {
		u.first = h
		u.differs = head{}
	}
	words := binary.NativeEndian
	for i := 0; i < headBytes; i += 8 {
		changed := words.Uint64(h[i:]) ^ words.Uint64(u.first[i:])
		words.PutUint64(u.differs[i:], words.Uint64(u.differs[i:])|changed)
	}
}

// differingBytes returns the first sortBytes offsets at which the heads of the keys differ.
func (u *unsorted) differingBytes() (offsets []int) {
	for i, d := range u.differs {
		if d != 0 && len(offsets) < sortBytes {
			offsets = append(offsets, i)
		}
	}
	return offsets
}

func (u *unsorted) rowOf(sortKey uint64) unsortedRow { return u.rows[sortKey&(1<<placeBits-1)] }

// sortKeys returns the sort keys of the rows, in the order of the rows.
func (u *unsorted) sortKeys() []uint64 {
	offsets := u.differingBytes()
	keys := make([]uint64, len(u.rows))
	for place, r := range u.rows {
		key := u.keyOf(r)
		var n uint64
		for _, i := range offsets {
			n <<= 8
			if i < len(key) {
				n |= uint64(key[i])
			}
		}
		keys[place] = n<<placeBits | uint64(place)
	}
	return keys
}

// sorted returns the sort keys of the rows in the order of their keys. Numbers sort several times as fast as keys,
// so it compares keys only among the rows whose numbers begin alike.
func (u *unsorted) sorted() []uint64 {
	keys := u.sortKeys()
	slices.Sort(keys)
	compare := func(x, y uint64) int { return bytes.Compare(u.keyOf(u.rowOf(x)), u.keyOf(u.rowOf(y))) }
	for first, end := 0, 0; first < len(keys); first = end {
		for end < len(keys) && keys[end]>>placeBits == keys[first]>>placeBits {
			end++
		}
		slices.SortFunc(keys[first:end], compare)
	}
	return keys
}

// resize sets the capacity. The cached entries make room for twice as much, because the garbage collector lets the Go
// heap double.
func (u *unsorted) resize(capacity int) {
	u.budget.Withhold(2 * int64(capacity-cap(u.data)))
	u.data = append(make([]byte, 0, capacity), u.data...)
}

// drain passes the writes to fn in the order of their keys, and empties the buffer.
func (u *unsorted) drain(fn func(write) error) error {
	defer u.reset()
	for _, k := range u.sorted() {
		if err := fn(u.writeOf(u.rowOf(k))); err != nil {
			return err
		}
	}
	return nil
}

// reset empties the buffer. It keeps the memory only if a quarter was in use, so that a quiet job gets it back.
func (u *unsorted) reset() {
	if u.size() < cap(u.data)/4 {
		u.release()
		return
	}
	u.data = u.data[:0]
	u.rows = u.rows[:0]
	clear(u.index)
}

// release discards the writes, and returns the memory to the budget.
func (u *unsorted) release() {
	u.data = u.data[:0]
	u.resize(0)
	u.rows = nil
	u.index = map[uint64]uint32{}
}

package heap

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
)

// bind begins a batch: it pins the entries of the keys, and loads those that are missing. If capped is true, it stops
// loading once the rows have filled a buffer. It reports whether it has loaded all rows.
func (c *Cache) bind(hashes []uint32, capped bool) (complete bool) {
	s := c.store
	c.unpinAll()
	s.probe(hashes)
	c.missing = c.missing[:0]
	for i, p := range s.ptrs {
		if p == nil {
			c.missing = append(c.missing, i)
		}
	}
	complete = true
	if len(c.missing) > 0 {
		// Making room for the missing keys must not evict the others.
		for _, p := range s.ptrs {
			if p != nil {
				c.pin(p)
			}
		}
		c.sortMissing(hashes)
		complete = c.fetchMissing(hashes, c.fetchRoom(capped))
		// Every key has an entry now, but evictions and growth have moved entries.
		s.probe(hashes)
	}
	c.pinBatch()
	c.beginGrowth()
	return complete
}

// pin preserves and marks an entry that is about to be used. The entry is not evicted during the
// current batch.
func (c *Cache) pin(p entry.Ptr) {
	// Any use counts as a change, because state is written through pointers that the store does not see.
	c.store.delta.touched = c.store.seq
	c.store.preserveEntry(p)
	c.markUsed(p)
}

// unpinAll begins the next batch number, after which the entries that were pinned may be evicted.
func (c *Cache) unpinAll() { c.batch += batchStep }

// pinBatch pins all entries of the batch.
func (c *Cache) pinBatch() {
	c.store.delta.touched = c.store.seq
	c.store.preserveBatch()
	for _, p := range c.store.ptrs {
		c.markUsed(p)
	}
}

// sortMissing sorts the missing keys in row order and removes duplicates.
func (c *Cache) sortMissing(hashes []uint32) {
	m := c.missing
	compare := func(i, j int) int {
		if x := cmp.Compare(c.store.batch[i], c.store.batch[j]); x != 0 {
			return x
		}
		if x := cmp.Compare(hashes[i], hashes[j]); x != 0 {
			return x
		}
		return bytes.Compare(c.store.batchKey(i), c.store.batchKey(j))
	}
	slices.SortFunc(m, compare)
	c.missing = slices.CompactFunc(m, func(i, j int) bool { return compare(i, j) == 0 })
}

// batchKey returns the encoding of the batch's key i.
func (c *core) batchKey(i int) []byte {
	switch c.keyLayout {
	case keyWord:
		return unsafe.Slice((*byte)(unsafe.Pointer(&c.keys.words[i])), c.keyBytes)
	case keyText:
		s := c.keys.texts[i]
		return unsafe.Slice(unsafe.StringData(s), len(s))
	}
	return c.keys.fixed[i*c.keyBytes : (i+1)*c.keyBytes]
}

// fetchMissing creates entries for the sorted missing keys and fills them from the tier where it
// has a row. It stops after room bytes of rows, and reports whether it has loaded all.
func (c *Cache) fetchMissing(hashes []uint32, room int) (complete bool) {
	// All room is made first, so that no entry moves while c.found points to it.
	c.makeRoomFor(len(c.missing), func(i int) int { return int(c.store.batch[c.missing[i]]) - c.store.groups.First })
	c.keys = c.keys[:0]
	c.found = c.found[:0]
	c.keyBuf = c.keyBuf[:0]
	c.turnover.miss(len(c.missing))
	for _, i := range c.missing {
		p, _ := c.store.insert(hashes[i], i)
		c.markNew(p)
		if g := int(c.store.batch[i]); c.groups[g-c.store.groups.First].partial {
			start := len(c.keyBuf)
			c.keyBuf = append(appendPrefix(c.keyBuf, g, hashes[i]), c.store.batchKey(i)...)
			c.keys = append(c.keys, c.keyBuf[start:])
			c.found = append(c.found, p)
		}
	}
	if len(c.keys) == 0 {
		return true
	}
	// Loading drops the state that has expired, so it needs the time.
	c.store.readTime()
	err := c.tier.Fetch(c.keys, func(i int, row []byte) error { return c.loadEvicted(c.found[i], row, &room) })
	if !c.endFetch(err) {
		return false
	}
	for _, p := range c.found {
		if c.store.metaOf(p).seq&inTierBit != 0 {
			c.turnover.found++
		}
	}
	return true
}

// fetchRoom returns the bytes of rows after which a fetch stops. The limit of a batch is only an estimate.
func (c *Cache) fetchRoom(capped bool) int {
	if capped {
		// batchLimit aims at one buffer, so only a batch whose rows are far above the mean is cut short.
		return 2 * c.bufferBytes()
	}
	return math.MaxInt
}

// endFetch takes the error of a fetch, and reports whether the fetch has loaded all its rows.
func (c *Cache) endFetch(err error) (complete bool) {
	if errors.Is(err, errStopScan) {
		return false
	}
	c.panicOnTierError(err)
	return true
}

// loadEvicted is loadRow for a key that was evicted, or restored to the tier. It stops the fetch once room
// is used up.
func (c *Cache) loadEvicted(p entry.Ptr, row []byte, room *int) error {
	err := c.loadRow(p, row)
	// The timers are no longer among those of the keys without an entry.
	for i := range c.store.domains {
		if f := c.store.domains[i].field; f != nil && f.Has(p) {
			c.countEvictedTimers(*entry.Hash(p), (*timers)(f.At(p)).ref, -1)
		}
	}
	*room -= len(row)
	if *room < 0 && err == nil {
		return errStopScan
	}
	return err
}

// makeRoomFor makes room for n entries. group(i) returns the table of entry i; the entries of one
// table must be adjacent.
func (c *Cache) makeRoomFor(n int, group func(i int) int) {
	for from := 0; from < n; {
		to := from + 1
		for to < n && group(to) == group(from) {
			to++
		}
		c.makeRoom(group(from), uint32(to-from))
		from = to
	}
	// The fetch that follows reads only committed rows.
	c.commitEvictions()
}

// fetchHashes loads every row that has the hash of one of the references and no entry yet. It moves
// entries. The references must be as sortRefs returns them. If capped is true, it stops once it has filled a buffer.
// It reports whether it has loaded all rows.
func (c *Cache) fetchHashes(refs []ref, capped bool) (complete bool) {
	c.makeRoomFor(len(refs), func(i int) int { return int(refs[i].where) })
	c.keys, c.keyBuf = c.keys[:0], c.keyBuf[:0]
	for _, r := range refs {
		c.keyBuf = appendPrefix(c.keyBuf, int(r.where)+c.store.groups.First, r.hash)
		c.keys = append(c.keys, c.keyBuf[len(c.keyBuf)-prefixBytes:])
	}
	room := c.fetchRoom(capped)
	err := c.tier.ScanHashes(c.keys, func(i int, key, row []byte) error {
		p, err := c.insertIfAbsent(refs[i], key[prefixBytes:])
		if p == nil || err != nil {
			// An entry takes precedence over the row of its key.
			return err
		}
		return c.loadEvicted(p, row, &room)
	})
	// bindKey has left a reference to the tier's memory.
	c.store.keys = encodedKeys{}
	return c.endFetch(err)
}

// insertIfAbsent creates an entry for an encoded key with the hash of r. It returns nil if the key
// already has an entry, and pins that entry.
func (c *Cache) insertIfAbsent(r ref, key []byte) (entry.Ptr, error) {
	if err := c.store.bindKey(key); err != nil {
		return nil, err
	}
	if p := c.store.find(&c.store.tables[r.where], r.hash, 0); p != nil {
		c.pin(p)
		return nil, nil
	}
	p, _ := c.store.insert(r.hash, 0)
	c.markNew(p)
	return p, nil
}

// bindKey makes an encoded key the only key of the batch.
func (c *core) bindKey(key []byte) error {
	switch c.keyLayout {
	case keyWord:
		if len(key) != c.keyBytes {
			return errRow
		}
		var w [8]byte
		copy(w[:], key)
		c.oneWord[0] = *(*uint64)(unsafe.Pointer(&w))
		c.keys.words = c.oneWord[:]
	case keyText:
		c.oneText[0] = unsafe.String(unsafe.SliceData(key), len(key))
		c.keys.texts = c.oneText[:]
	default:
		if len(key) != c.keyBytes {
			return errRow
		}
		c.keys.fixed = key
	}
	return nil
}

// isAbsent reports whether the tier has no row with the hash of r whose timer reference is at the
// time of r.
func (c *Cache) isAbsent(d *domain, r ref) bool {
	if !c.mayBeInTier(r) {
		return true
	}
	absent := true
	c.keyBuf = appendPrefix(c.keyBuf[:0], int(r.where)+c.store.groups.First, r.hash)
	c.panicOnTierError(c.tier.ScanHashes([][]byte{c.keyBuf}, func(_ int, _, row []byte) error {
		l := &c.rows
		if err := l.open(c.store.fields, row); err != nil {
			return err
		}
		for l.left != 0 {
			i, _, at, err := l.next(c.store.fields)
			if err != nil {
				return err
			}
			if c.store.fields[i] == d.field && at == r.at {
				absent = false
			}
		}
		return nil
	}))
	return absent
}

// lookupCached implements Lookup for a store with a tier.
func (s *Store[K]) lookupCached(key K, hash uint32) bool {
	s.one[0] = key
	s.Bind(s.one[:], []uint32{hash})
	if p := s.core.ptrs[0]; *entry.Bits(p)&entry.Present == 0 {
		// Bind has made an empty entry, which Release removes again.
		s.Release()
		return false
	}
	s.Seek(0)
	return true
}

// tierKeys calls add for the key of each row that has no entry.
func (c *Cache) tierKeys(group int, add func(hash uint32, encoded []byte)) {
	t := &c.store.tables[group-c.store.groups.First]
	c.panicOnTierError(c.tier.Scan(appendPrefix(nil, group, 0)[:groupBytes], func(key, _ []byte) error {
		hash := binary.BigEndian.Uint32(key[groupBytes:])
		if err := c.store.bindKey(key[prefixBytes:]); err != nil {
			return err
		}
		if c.store.find(t, hash, 0) == nil {
			add(hash, key[prefixBytes:])
		}
		return nil
	}))
	c.store.keys = encodedKeys{}
}

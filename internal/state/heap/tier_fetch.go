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

// admit pins the entries of the batch and creates the missing entries. It reports whether any were
// missing, in which case entries may have moved.
func (c *core) admit(hashes []uint32) bool {
	b := &c.cache
	if len(b.missing) == 0 {
		c.pinBatch()
		return false
	}
	for _, p := range c.ptrs {
		if p != nil {
			c.pin(p)
		}
	}
	c.sortMissing(hashes)
	c.fetchMissing(hashes)
	b.missing = b.missing[:0]
	return true
}

// pin preserves and marks an entry that is about to be used. The entry is not evicted during the
// current batch.
func (c *core) pin(p entry.Ptr) {
	c.delta.touched = c.seq
	c.preserveEntry(p)
	c.markUsed(p)
}

// pinBatch pins all entries of the batch.
func (c *core) pinBatch() {
	c.delta.touched = c.seq
	c.preserveBatch()
	for _, p := range c.ptrs {
		c.markUsed(p)
	}
}

// sortMissing sorts the missing keys in row order and removes duplicates.
func (c *core) sortMissing(hashes []uint32) {
	m := c.cache.missing
	compare := func(i, j int) int {
		if x := cmp.Compare(c.batch[i], c.batch[j]); x != 0 {
			return x
		}
		if x := cmp.Compare(hashes[i], hashes[j]); x != 0 {
			return x
		}
		return bytes.Compare(c.batchKey(i), c.batchKey(j))
	}
	c.presortMissing(hashes)
	slices.SortFunc(m, compare)
	c.cache.missing = slices.CompactFunc(m, func(i, j int) bool { return compare(i, j) == 0 })
}

// presortMissing sorts the missing keys by key group and hash, as plain integers, which is several times as
// fast as a sort by a function. It does nothing if the batch's indexes do not fit beside the hashes.
func (c *core) presortMissing(hashes []uint32) {
	b := &c.cache
	if len(hashes) > math.MaxUint16 {
		return
	}
	b.order = resize(b.order, len(b.missing))
	for k, i := range b.missing {
		b.order[k] = uint64(c.batch[i])<<48 | uint64(hashes[i])<<16 | uint64(i)
	}
	slices.Sort(b.order)
	for k, x := range b.order {
		b.missing[k] = int(uint16(x))
	}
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
// has a row.
func (c *core) fetchMissing(hashes []uint32) {
	b := &c.cache
	c.makeRoomFor(len(b.missing), func(i int) int { return int(c.batch[b.missing[i]]) - c.groups.First })
	b.keys = b.keys[:0]
	b.found = b.found[:0]
	b.keyBuf = b.keyBuf[:0]
	b.turnover.miss(len(b.missing))
	for _, i := range b.missing {
		p, _ := c.insert(hashes[i], i)
		c.markNew(p)
		if g := int(c.batch[i]); b.groups[g-c.groups.First].partial {
			start := len(b.keyBuf)
			b.keyBuf = append(appendPrefix(b.keyBuf, g, hashes[i]), c.batchKey(i)...)
			b.keys = append(b.keys, b.keyBuf[start:])
			b.found = append(b.found, p)
		}
	}
	if len(b.keys) == 0 {
		return
	}
	c.readTime()
	room := c.fetchRoom()
	c.endFetch(b.tier.Fetch(b.keys, func(i int, row []byte) error { return c.loadEvicted(b.found[i], row, &room) }))
	if room < 0 { // The fetch has stopped early.
		return
	}
	for _, p := range b.found {
		if c.metaOf(p).seq&inTierBit != 0 {
			b.turnover.found++
		}
	}
}

// fetchRoom returns the bytes of rows after which a fetch stops. The limit of a batch is only an estimate.
func (c *core) fetchRoom() int {
	if c.cache.capped {
		return 2 * c.BufferBytes()
	}
	return math.MaxInt
}

func (c *core) endFetch(err error) {
	if errors.Is(err, errStopScan) {
		c.cache.cutShort = true
	} else {
		c.panicOnTierError(err)
	}
}

// loadEvicted is loadRow for a key that was evicted, or restored to the tier. It stops the fetch once room
// is used up.
func (c *core) loadEvicted(p entry.Ptr, row []byte, room *int) error {
	err := c.loadRow(p, row)
	for i := range c.domains {
		if f := c.domains[i].field; f != nil && f.Has(p) {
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
func (c *core) makeRoomFor(n int, group func(i int) int) {
	for from := 0; from < n; {
		to := from + 1
		for to < n && group(to) == group(from) {
			to++
		}
		c.makeRoom(group(from), uint32(to-from))
		from = to
	}
	c.commitEvictions()
}

// fetchHashes loads every row that has the hash of one of the references and no entry yet. It moves
// entries. The references must be as sortRefs returns them.
func (c *core) fetchHashes(refs []ref) {
	b := &c.cache
	c.makeRoomFor(len(refs), func(i int) int { return int(refs[i].where) })
	b.keys, b.keyBuf = b.keys[:0], b.keyBuf[:0]
	for _, r := range refs {
		b.keyBuf = appendPrefix(b.keyBuf, int(r.where)+c.groups.First, r.hash)
		b.keys = append(b.keys, b.keyBuf[len(b.keyBuf)-prefixBytes:])
	}
	room := c.fetchRoom()
	c.endFetch(b.tier.ScanHashes(b.keys, func(i int, key, row []byte) error {
		p, err := c.insertIfAbsent(refs[i], key[prefixBytes:])
		if p == nil || err != nil {
			return err
		}
		return c.loadEvicted(p, row, &room)
	}))
	c.keys = encodedKeys{}
}

// insertIfAbsent creates an entry for an encoded key with the hash of r. It returns nil if the key
// already has an entry, and pins that entry.
func (c *core) insertIfAbsent(r ref, key []byte) (entry.Ptr, error) {
	if err := c.bindKey(key); err != nil {
		return nil, err
	}
	if p := c.find(&c.tables[r.where], r.hash, 0); p != nil {
		c.pin(p)
		return nil, nil
	}
	p, _ := c.insert(r.hash, 0)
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
func (c *core) isAbsent(d *domain, r ref) bool {
	b := &c.cache
	if !c.mayBeInTier(r) {
		return true
	}
	absent := true
	b.keyBuf = appendPrefix(b.keyBuf[:0], int(r.where)+c.groups.First, r.hash)
	c.panicOnTierError(b.tier.ScanHashes([][]byte{b.keyBuf}, func(_ int, _, row []byte) error {
		l := &b.rows
		if err := l.open(c.fields, row); err != nil {
			return err
		}
		for l.left != 0 {
			i, _, at, err := l.next(c.fields)
			if err != nil {
				return err
			}
			if c.fields[i] == d.field && at == r.at {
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
		s.Release()
		return false
	}
	s.Seek(0)
	return true
}

// tierKeys calls add for the key of each row that has no entry.
func (c *core) tierKeys(group int, add func(hash uint32, encoded []byte)) {
	t := &c.tables[group-c.groups.First]
	c.panicOnTierError(c.cache.tier.Scan(appendPrefix(nil, group, 0)[:groupBytes], func(key, _ []byte) error {
		hash := binary.BigEndian.Uint32(key[groupBytes:])
		if err := c.bindKey(key[prefixBytes:]); err != nil {
			return err
		}
		if c.find(t, hash, 0) == nil {
			add(hash, key[prefixBytes:])
		}
		return nil
	}))
	c.keys = encodedKeys{}
}

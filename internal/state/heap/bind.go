package heap

import (
	"math/bits"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
)

// Bind ends the previous batch and resolves a new batch: afterwards Seek(i) makes the entry of
// keys[i] current. hashes[i] must be the hash of keys[i]. A missing key gets an entry, which
// Release removes unless state was written to it. Bind does not retain either slice.
func (s *Store[K]) Bind(keys []K, hashes []uint32) { s.bind(keys, hashes, bindAll) }

// BindSome is Bind for the first keys, as many as the store can hold at once but at least one. It returns
// their number.
func (s *Store[K]) BindSome(keys []K, hashes []uint32) int {
	s.Release() // It updates the limit.
	n := len(keys)
	if s.core.cache != nil {
		n = min(n, s.core.cache.batchLimit())
	}
	// The limit follows recent rows, so these rows may be much larger. The load then stops early, and a quarter of the
	// keys is tried. The entries that were not loaded are empty and new, so the next bind removes them without a trace.
	for ; n > 1; n = (n + 3) / 4 {
		if s.bind(keys[:n], hashes, bindCapped) {
			return n
		}
	}
	// A single key is loaded whatever its size.
	s.bind(keys[:n], hashes, bindAll)
	return n
}

// HasGrown reports whether the entries in use have grown so much that the batch of BindSome should end, because a
// cache cannot evict them.
func (c *core) HasGrown() bool { return c.cache != nil && c.cache.hasGrown() }

// BindChunk is Bind for a caller that calls PrefetchBlocks as it works through the keys.
func (s *Store[K]) BindChunk(keys []K, hashes []uint32) { s.bind(keys, hashes, bindChunk) }

// bindMode tells Bind, BindSome and BindChunk apart.
type bindMode uint8

const (
	bindAll bindMode = iota
	// bindCapped stops loading rows from a tier once they have filled a buffer.
	bindCapped
	// bindChunk leaves the spans of the fields to PrefetchBlocks.
	bindChunk
)

// bind reports whether all keys have their state, which only bindCapped can prevent.
func (s *Store[K]) bind(keys []K, hashes []uint32, mode bindMode) (complete bool) {
	s.Release()
	if len(keys) == 0 {
		return true
	}
	s.encode(keys)
	complete = s.core.bind(hashes[:len(keys)], mode)
	s.core.touchFields(mode == bindChunk)
	s.core.readTime()
	// The encoded keys may point into the caller's slice.
	s.core.keys = encodedKeys{}
	return complete
}

// bind finds or creates the entries of the encoded keys.
//
// The state handles write to entries without any check. So all entries of the batch are preserved and marked as
// changed now, even those that will only be read.
func (c *core) bind(hashes []uint32, mode bindMode) (complete bool) {
	c.ptrs = resize(c.ptrs, len(hashes))
	c.open = true
	if c.cache != nil {
		return c.cache.bind(hashes, mode == bindCapped)
	}
	// If a table has grown, its entries have moved. The next probe then finds every key.
	for grown := true; grown; {
		grown = c.probe(hashes)
	}
	if c.delta.on {
		c.markBatch()
	} else {
		c.preserveBatch()
	}
	return true
}

// probe looks up the batch in three tight loops, so that the cache misses within each loop overlap. It inserts the
// missing keys, and reports whether a table grew. With a tier, it leaves their entries nil instead.
func (c *core) probe(hashes []uint32) (grown bool) {
	c.locate(hashes)
	// Small tables are in the CPU cache already.
	if c.usage.arrays > cachedTables {
		c.touch()
	}
	if c.keyLayout == keyWord {
		return c.probeWords(hashes)
	}
	return c.probeKeys(hashes)
}

// locate sets ptrs to the homes of the hashes.
func (c *core) locate(hashes []uint32) {
	ptrs := c.ptrs[:len(hashes)]
	c.batch = resize(c.batch, len(hashes))
	batch := c.batch[:len(hashes)]
	keygroup.Groups(hashes, c.max, batch)
	tables := c.tables
	first := c.groups.First
	size := c.size
	for i, h := range hashes {
		t := &tables[int(batch[i])-first]
		ptrs[i] = entry.Ptr(unsafe.Add(t.base, uintptr(t.home(h))*size))
	}
}

// touch loads the first and last word of every home position into the CPU cache.
func (c *core) touch() {
	var sum uint64
	last := c.size - 8
	for _, p := range c.ptrs {
		sum += *(*uint64)(unsafe.Pointer(p)) + *(*uint64)(unsafe.Add(unsafe.Pointer(p), last))
	}
	c.sink = sum
}

// cachedArena is the number of live bytes up to which an arena stays in the CPU cache.
const cachedArena = 128 << 10

// touchFields prefetches the arena blocks of the batch's fields. If skipSpans is true, it omits the
// fields that PrefetchBlocks covers.
func (c *core) touchFields(skipSpans bool) {
	if c.arena.Live() <= cachedArena {
		return
	}
	for _, f := range c.touched {
		isPrefetchedLater := skipSpans && f.Span != nil
		if !f.ForTimers && !isPrefetchedLater {
			c.sink += uint64(touchField(f, c.ptrs, c.arena.View()))
		}
	}
}

// touchField prefetches the arena blocks of one field of the entries.
func touchField(f *entry.Field, entries []entry.Ptr, v memory.View) (sum byte) {
	if f.Span != nil && f.Block == 0 {
		return f.TouchSpans(entries, v)
	}
	var room [prefetchEntries]memory.Handle
	blocks := room[:0]
	for _, p := range entries {
		switch {
		case !f.Has(p):
		case f.Block == 0:
			sum += f.Touch(p, v)
		default:
			blocks = append(blocks, *(*memory.Handle)(unsafe.Add(f.At(p), f.BlockAt)))
			if len(blocks) == len(room) {
				sum += v.Touch(blocks, f.Block)
				blocks = room[:0]
			}
		}
	}
	return sum + v.Touch(blocks, f.Block)
}

// probeWords advances ptrs from the home positions to the entries. It reports whether a table grew.
//
// Whether a key is at a given position cannot be predicted, so the keys are compared without
// branches, one position per round. A key is in its table at most once, so any match is its entry.
// A key leaves the rounds when it is found or reaches a free position. The keys that the rounds
// have not found are looked up or inserted one by one, in order.
func (c *core) probeWords(hashes []uint32) (grown bool) {
	c.unresolved = resize(c.unresolved, (len(c.ptrs)+63)/64)
	c.probing = resize(c.probing, len(c.unresolved))
	left := c.compareHomes()
	for distance := uint32(1); left >= minRound && distance < maxProbe; distance++ {
		left = c.compareAt(hashes, distance)
	}
	for w, set := range c.unresolved {
		for ; set != 0; set &= set - 1 {
			i := w*64 + bits.TrailingZeros64(set)
			grown = c.findOrInsert(i, hashes[i]) || grown
		}
	}
	return grown
}

// minRound is the lowest number of keys that is worth a round of probeWords.
const minRound = 3

// lacksWord returns 0 if the position p holds the key, and otherwise 1.
func lacksWord(p entry.Ptr, key uint64) uint64 {
	diff := (word(p) ^ key) | uint64(^*entry.Bits(p)&entry.Used)
	// A number or its negation has the highest bit set, unless the number is 0.
	return (diff | -diff) >> 63
}

// compareHomes marks the keys that are not at their homes as unresolved, and returns their number.
func (c *core) compareHomes() (left int) {
	for w := range c.unresolved {
		ptrs := c.ptrs[w*64 : min(w*64+64, len(c.ptrs))]
		words := c.keys.words[w*64:][:len(ptrs)]
		var set uint64
		for i := len(ptrs) - 1; i >= 0; i-- {
			set = 2*set + lacksWord(ptrs[i], words[i])
		}
		c.unresolved[w] = set
		c.probing[w] = set
		left += bits.OnesCount64(set)
	}
	return left
}

// compareAt moves each key that is still probing to a distance from its home, and returns the number
// of keys that go on to the next round. Like touch, it loads the last word of each position.
func (c *core) compareAt(hashes []uint32, distance uint32) (left int) {
	ptrs := c.ptrs[:len(hashes)]
	words := c.keys.words[:len(hashes)]
	batch := c.batch[:len(hashes)]
	var sum uint64
	for w, probing := range c.probing {
		var rest, used uint64
		for set := probing; set != 0; set &= set - 1 {
			i := w*64 + bits.TrailingZeros64(set)
			t := &c.tables[int(batch[i])-c.groups.First]
			p := c.at(t, t.wrap(t.home(hashes[i])+distance))
			sum += *(*uint64)(unsafe.Add(unsafe.Pointer(p), c.size-8))
			// set & -set is the bit of key i, and the negation of 0 or 1 is a mask. So rest gets the bit if the key is
			// not here, and used gets it if the position is occupied.
			rest |= set & -set & -lacksWord(p, words[i])
			used |= set & -set & -uint64(*entry.Bits(p)/entry.Used)
			ptrs[i] = p
		}
		c.unresolved[w] &^= probing &^ rest
		// A key that has reached a free position stays unresolved: it is new or displaced.
		c.probing[w] = rest & used
		left += bits.OnesCount64(rest & used)
	}
	c.sink += sum
	return left
}

// probeKeys is probeWords for the other layouts, without rounds. It compares a key only at the first
// position that has the key's hash.
func (c *core) probeKeys(hashes []uint32) (grown bool) {
	for i, p := range c.ptrs {
		h := hashes[i]
		if grown || *entry.Hash(p) != h { // After a growth the home positions may be stale.
			t := &c.tables[int(c.batch[i])-c.groups.First]
			for pos, n := t.home(h), 0; n < maxProbe; pos, n = t.wrap(pos+1), n+1 {
				if p = c.at(t, pos); *entry.Hash(p) == h || *entry.Bits(p)&entry.Used == 0 {
					break
				}
			}
			c.ptrs[i] = p
		}
		// The key is new or displaced, or another key has the same hash.
		if *entry.Bits(p)&entry.Used == 0 || !c.is(p, i) {
			grown = c.findOrInsert(i, h) || grown
		}
	}
	return grown
}

// findOrInsert sets ptrs[i] to the entry of key i, and inserts the entry if it is missing. With a
// tier, it leaves a missing key to the cache.
func (c *core) findOrInsert(i int, hash uint32) (grown bool) {
	t := c.table(hash)
	p := c.find(t, hash, i)
	if p == nil && c.cache == nil {
		p, grown = c.insert(hash, i)
	}
	c.ptrs[i] = p
	return grown
}

// find returns the entry of the batch's key i, or nil.
func (c *core) find(t *table, hash uint32, i int) entry.Ptr {
	var p entry.Ptr
	if c.keyLayout == keyWord {
		p = c.findWord(t, t.home(hash), maxProbe, c.keys.words[i])
	} else {
		p = c.findKey(t, t.home(hash), maxProbe, hash, i)
	}
	// A removal may have freed a position near the home of a displaced key, so a free position does not prove that the
	// key is absent.
	if p == nil && t.displaced > 0 {
		p = c.findKey(t, t.home(c.secondaryOf(i)), t.size, hash, i)
	}
	return p
}

func (c *core) findWord(t *table, pos, n uint32, key uint64) entry.Ptr {
	for range n {
		p := c.at(t, pos)
		if *entry.Bits(p)&entry.Used == 0 {
			return nil
		}
		if word(p) == key {
			return p
		}
		pos = t.wrap(pos + 1)
	}
	return nil
}

func (c *core) findKey(t *table, pos, n, hash uint32, i int) entry.Ptr {
	for range n {
		p := c.at(t, pos)
		if *entry.Bits(p)&entry.Used == 0 {
			return nil
		}
		if *entry.Hash(p) == hash && c.is(p, i) {
			return p
		}
		pos = t.wrap(pos + 1)
	}
	return nil
}

// insert creates an empty entry for the batch's key i, which must be absent. It reports whether the
// table had to grow.
func (c *core) insert(hash uint32, i int) (p entry.Ptr, grown bool) {
	g := keygroup.Group(hash, c.max) - c.groups.First
	t := &c.tables[g]
	if grown = t.used >= t.limit; grown {
		c.grow(g, 1)
	}
	p, displaced := c.vacancy(t, hash, func() uint32 { return c.secondaryOf(i) })
	// Even a free position is preserved, or else the encoder would find a key that is newer than its barrier.
	if c.preserves() {
		c.preserve(g, t, c.position(t, p))
	}
	if c.cache != nil {
		t.array.markDirty(c.position(t, p))
	}
	// A removal clears only the bits of a position, so the rest may be left from an earlier entry.
	clear(unsafe.Slice((*uint64)(unsafe.Pointer(p)), c.size/8))
	c.storeKey(p, i)
	*entry.Hash(p) = hash
	*entry.Bits(p) = entry.Used | displaced
	if c.delta.on {
		c.markNew(p)
	}
	t.used++
	if displaced != 0 {
		t.displaced++
	}
	return p, grown
}

// table returns the table of a hash, whose group must be in the range.
func (c *core) table(hash uint32) *table {
	return &c.tables[keygroup.Group(hash, c.max)-c.groups.First]
}

// bindOne binds a batch that consists of the entry p and makes p current.
func (c *core) bindOne(p entry.Ptr) {
	c.ptrs = append(c.ptrs[:0], p)
	c.open = true
	c.prepareWrite(p)
	c.cur.P = p
}

package heap

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/weirstream/weir/internal/state/entry"
)

// Evicted rows usually go to the tier's memtable. Each full memtable becomes a small file that spans all keys, so
// compactions rewrite many old rows for few new rows. While at least two thirds of the keys that miss the cache are new, a
// full cache saves few reads. The store then evicts in rounds: it frees a part of every table, and writes the rows as one
// large, sorted file. For example, a cache of 400,000 entries writes 100,000 at once, instead of 64 at a time.
// With rounds, "rate -job dedupe -keys 100000000 -backend lsm -memory 64000000" of bench runs 1.3 times as fast.
const (
	// A round evicts 1/roundShare of the entries, but at most about maxRound, because the stage waits for it.
	roundShare = 4
	maxRound   = 1 << 17
	// Rounds need a cache of at least minRoundEntries, which on average take at most maxRoundEntry bytes of
	// the arena.
	minRoundEntries = 1 << 12
	maxRoundEntry   = 1 << 10
	// sampledEntries is the number of entries from which the ages in a table are estimated.
	sampledEntries = 256
	// turnoverKeys is about the number of recent keys that turnover describes.
	turnoverKeys = 1 << 16
)

// turnover counts the recent keys that batches have missed in the cache, and those of them that had a row.
type turnover struct{ missed, found int }

func (t *turnover) miss(keys int) {
	if t.missed > turnoverKeys {
		// Halving both counts keeps their ratio, and gives the next keys more weight.
		t.missed /= 2
		t.found /= 2
	}
	t.missed += keys
}

// isMostlyNew reports whether over two thirds of the recent keys that missed the cache had no row.
func (t *turnover) isMostlyNew() bool { return t.missed > 3*t.found }

// evictRound evicts from all tables that are nearly full, if that is worthwhile. It moves their entries. A full
// arena starts no round: the smaller cache would cost more reads than the round saves in compactions.
func (c *Cache) evictRound() {
	// Before the first eviction every key is new, so the turnover says nothing yet.
	if !c.written || !c.turnover.isMostlyNew() {
		return
	}
	if c.lastFlush.inProgress() {
		// The flush has the tier's only bulk load, and dirty entries must stay.
		return
	}
	entries := c.store.Len()
	if entries < minRoundEntries || c.store.arena.Live()/entries > maxRoundEntry {
		// Few rows make no large file, and large rows would fill the round's buffer within one key group.
		return
	}
	c.store.stopDeltas()
	// Earlier evictions must be in the tier before rows that may replace them.
	c.commitEvictions()
	rows := &sortedRows{tier: c.tier, least: c.commitBytes()}
	defer rows.Abort() // An eviction can panic.
	c.changes = rows
	share := uint32(max(roundShare, entries/maxRound))
	// If the rows of one key group fill a buffer, evictAt commits them, which ends the round.
	for g := 0; g < len(c.store.tables) && c.changes == Changes(rows); g++ {
		c.evictPart(g, share)
		// The rows of all later key groups sort after these, so the buffer can be passed on.
		if len(rows.data) >= rows.least {
			c.panicOnTierError(rows.drain())
			c.changeBytes = 0
		}
	}
	c.commitEvictions()
}

// evictPart evicts from a table until 1/share of its limit is free.
func (c *Cache) evictPart(g int, share uint32) {
	t := &c.store.tables[g]
	// Vacant entries go first, whatever their age, if there are enough of them to pay for a scan.
	if c.groups[g].vacant > t.used/share/evictShare {
		c.dropVacant(g)
	}
	free := t.limit / share
	keep := t.limit - free
	// Fewer entries are not worth the sample.
	if t.used > keep+free/evictShare {
		c.evictOldest(g, t.used-keep)
	}
}

// evictOldest evicts up to n entries of a key group that have not been used for the longest time. The clock cannot
// select so many at once: it would pass pages twice, and then take their new entries too.
func (c *Cache) evictOldest(g int, n uint32) {
	t := &c.store.tables[g]
	group := &c.groups[g]
	ages := c.sampleAges(make([]uint32, 0, sampledEntries), g)
	// Accepting at least 1/evictShare of the entries bounds the positions that are scanned for each eviction.
	oldest := max(int(uint64(len(ages))*uint64(n)/uint64(t.used)), len(ages)/evictShare) + 1
	least := ages[max(len(ages)-oldest, 0)]
	for left := t.size; left > 0 && n > 0; {
		p := c.store.at(t, group.cursor)
		isOld := *entry.Bits(p)&entry.Used != 0 && c.ageOf(p) >= least
		if isOld && c.tryEvict(g, group.cursor, evictionPass{}) == mayEvict {
			n--
			continue // Another entry may have moved here.
		}
		group.cursor = t.wrap(group.cursor + 1)
		left--
	}
}

// sampleAges fills buf with the ages of the entries at a key group's cursor, in ascending order. Positions are in hash
// order, so adjacent entries are a random sample.
func (c *Cache) sampleAges(buf []uint32, g int) []uint32 {
	t := &c.store.tables[g]
	for i := uint32(0); i < t.size && len(buf) < cap(buf); i++ {
		if p := c.store.at(t, t.wrap(c.groups[g].cursor+i)); *entry.Bits(p)&entry.Used != 0 {
			buf = append(buf, c.ageOf(p))
		}
	}
	slices.Sort(buf)
	return buf
}

// changeLimit returns the size at which the uncommitted evictions are committed.
func (c *Cache) changeLimit() int {
	if _, round := c.changes.(*sortedRows); round {
		return c.bufferBytes()
	}
	return c.commitBytes()
}

// sortedRows is the Changes of a round. It takes distinct keys in any order, but all keys after a call of
// drain must be greater than those before.
type sortedRows struct {
	tier Tier
	// least is the number of bytes that are worth a bulk load.
	least int
	// to is nil before the first drain, and after Commit or Abort.
	to   Changes
	data []byte
	rows []bufferedRow
}

// bufferedRow locates a key and its row in sortedRows.data. An empty row is a deletion.
type bufferedRow struct {
	prefix        uint64
	key, row, end int
}

// Put implements Rows.
func (s *sortedRows) Put(key, row []byte) error {
	// The key group and the hash, as one number, decide nearly all comparisons.
	prefix := uint64(binary.BigEndian.Uint16(key))<<32 | uint64(binary.BigEndian.Uint32(key[groupBytes:]))
	at := len(s.data)
	s.data = append(append(s.data, key...), row...)
	s.rows = append(s.rows, bufferedRow{prefix, at, at + len(key), len(s.data)})
	return nil
}

// Delete implements Rows.
func (s *sortedRows) Delete(key []byte) error { return s.Put(key, nil) }

// drain passes the buffered rows on, in order.
func (s *sortedRows) drain() (err error) {
	switch {
	case s.to != nil:
	case len(s.data) < s.least:
		// Only Commit drains so little, so the whole round is too small for a file of its own.
		s.to = s.tier.Change()
	default:
		s.to, err = s.tier.Load()
	}
	slices.SortFunc(s.rows, func(x, y bufferedRow) int {
		if x.prefix != y.prefix {
			return cmp.Compare(x.prefix, y.prefix)
		}
		return bytes.Compare(s.data[x.key:x.row], s.data[y.key:y.row])
	})
	for i := 0; i < len(s.rows) && err == nil; i++ {
		if r := s.rows[i]; r.row == r.end {
			err = s.to.Delete(s.data[r.key:r.row])
		} else {
			err = s.to.Put(s.data[r.key:r.row], s.data[r.row:r.end])
		}
	}
	s.data = s.data[:0]
	s.rows = s.rows[:0]
	return err
}

// Commit implements Changes.
func (s *sortedRows) Commit() error {
	if err := s.drain(); err != nil {
		return err
	}
	to := s.to
	s.to = nil
	return to.Commit()
}

// Abort implements Changes. It does nothing after a successful Commit.
func (s *sortedRows) Abort() {
	if s.to != nil {
		s.to.Abort()
		s.to = nil
	}
}

package heap

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/weirstream/weir/internal/state/entry"
)

// Evicted rows usually go to the tier's memtable. Each full memtable becomes a file that spans all keys, so
// compactions rewrite many old rows for few new rows. While most missing keys are new, a full cache saves few
// reads. The store then evicts in rounds: it frees a part of every table, and bulk-loads the rows as one
// large file.
const (
	// A round evicts 1/roundShare of the entries, but at most about maxRound, because the stage waits for it.
	roundShare = 4
	maxRound   = 1 << 17
	// Rounds need a cache of at least minRoundEntries, which on average take at most maxRoundEntry bytes of
	// the arena.
	minRoundEntries = 1 << 12
	maxRoundEntry   = 1 << 10
	// sampledAges is the number of entries from which the ages in a table are estimated.
	sampledAges = 256
	// turnoverKeys is about the number of recent keys that turnover describes.
	turnoverKeys = 1 << 16
)

// turnover counts the recent keys that batches have missed in the cache, and those of them that had a row.
type turnover struct{ missed, found int }

func (t *turnover) miss(keys int) {
	if t.missed > turnoverKeys {
		t.missed, t.found = t.missed/2, t.found/2
	}
	t.missed += keys
}

// evictRound evicts a round if that is worthwhile. If forArena is false, it evicts only from the tables that
// are nearly full. It moves the entries of all tables.
func (c *core) evictRound(forArena bool) {
	b := &c.cache
	if !b.written || b.turnover.missed <= 3*b.turnover.found || b.lastFlush.inProgress() {
		return
	}
	entries := c.Len()
	if entries < minRoundEntries || c.arena.Live()/entries > maxRoundEntry {
		return
	}
	c.stopDeltas()
	c.commitEvictions()
	rows := &sortedRows{tier: b.tier, least: c.commitBytes()}
	defer rows.Abort() // An eviction can panic.
	b.changes = rows
	share := uint32(max(roundShare, entries/maxRound))
	// If the rows of one key group fill a buffer, evictAt commits them, which ends the round.
	for g := 0; g < len(c.tables) && b.changes == Changes(rows); g++ {
		c.evictPart(g, share, forArena)
		if len(rows.data) >= rows.least {
			c.panicOnTierError(rows.drain())
			b.changeBytes = 0
		}
	}
	c.commitEvictions()
}

// evictPart evicts a table's part of a round.
func (c *core) evictPart(g int, share uint32, forArena bool) {
	t := &c.tables[g]
	if c.cache.groups[g].vacant > t.used/share/evictShare {
		c.dropVacant(g)
	}
	full := t.limit
	if forArena {
		full = t.used
	}
	if keep := full - full/share; t.used > keep+full/share/evictShare { // Fewer entries are not worth the sample.
		c.evictOldest(g, t.used-keep)
	}
}

// evictOldest evicts up to n entries of a key group that have been unused for longest. The clock cannot select
// so many at once: it would pass pages twice, and then take their new entries too.
func (c *core) evictOldest(g int, n uint32) {
	t, b := &c.tables[g], &c.cache.groups[g]
	ages, sampled := make([]uint32, 0, sampledAges), 0
	for i := uint32(0); i < t.size && sampled < sampledAges; i++ {
		p := c.at(t, t.wrap(b.cursor+i))
		if *entry.Bits(p)&entry.Used != 0 {
			sampled++
		}
		if age := c.evictableAge(p); age > 0 {
			ages = append(ages, age)
		}
	}
	if len(ages) == 0 {
		return
	}
	slices.Sort(ages)
	// Accepting at least 1/evictShare of the entries bounds the positions that are scanned for each eviction.
	oldest := max(int(uint64(sampled)*uint64(n)/uint64(t.used)), sampled/evictShare) + 1
	least := ages[max(len(ages)-oldest, 0)]
	for left := t.size; left > 0 && n > 0; {
		if p := c.at(t, b.cursor); c.evictableAge(p) >= least && !c.spillIdle(g, b.cursor, false) && !c.isHeavy(p) {
			c.evictAt(g, b.cursor)
			n--
			continue // another entry may have moved here
		}
		b.cursor = t.wrap(b.cursor + 1)
		left--
	}
}

// evictableAge returns how long the entry at a position has been unused, or 0 if there is none that may be evicted.
func (c *core) evictableAge(p entry.Ptr) uint32 {
	if *entry.Bits(p)&(entry.Used|c.cache.spared) != entry.Used || c.timed && c.isPlanned(p) {
		return 0
	}
	return c.cache.batch - c.metaOf(p).batch()
}

// changeLimit returns the size at which the uncommitted evictions are committed.
func (c *core) changeLimit() int {
	if _, round := c.cache.changes.(*sortedRows); round {
		return c.BufferBytes()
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
	prefix, at := uint64(binary.BigEndian.Uint16(key))<<32|uint64(binary.BigEndian.Uint32(key[groupBytes:])), len(s.data)
	s.data = append(append(s.data, key...), row...)
	s.rows = append(s.rows, bufferedRow{prefix, at, at + len(key), len(s.data)})
	return nil
}

// Delete implements Rows.
func (s *sortedRows) Delete(key []byte) error { return s.Put(key, nil) }

// drain passes the buffered rows on, in order.
func (s *sortedRows) drain() (err error) {
	if s.to == nil && len(s.data) < s.least {
		s.to = s.tier.Change()
	} else if s.to == nil {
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
	s.data, s.rows = s.data[:0], s.rows[:0]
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

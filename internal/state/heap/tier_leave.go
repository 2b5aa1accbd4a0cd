package heap

import (
	"cmp"
	"encoding/binary"

	"github.com/weirstream/weir/internal/state/entry"
)

// A store that uses its tier is slower even if every key is cached: it writes deletions, keeps large collections on
// disk, and takes snapshots through the tier. So when its state has shrunk to half of the memory that it could have,
// the store loads all rows and replaces the tier with an empty one. It is then like a store that has never used the
// disk. The other half keeps a state of a steady size from moving back and forth.
//
// The size of the tier's files includes deleted rows, so only a scan can tell that the state fits. The input pays for
// that survey: after one that has read 10,000 rows, the next waits for 640,000 records. Snapshots pay for it too, because
// they are most of what the tier costs a slow job.
const (
	// recordsPerSurveyedRow keeps the surveys below a hundredth of the CPU time.
	recordsPerSurveyedRow = 64
	// A row counts once more for each surveyedBytes of its size.
	surveyedBytes = 256
	// minLeaveWait is the lowest number of records between two surveys. It pays for the seeks, and for a new database
	// if the state soon grows again.
	minLeaveWait = 1 << 16
	// A snapshot through the tier creates, links and uploads files however little has changed. That takes a few
	// milliseconds, or about as long as recordsPerFlush records.
	recordsPerFlush = 1 << 13
)

// leaving decides when the store surveys its state.
type leaving struct {
	// allowed is false for a store whose snapshots always go through the tier.
	allowed bool
	// wait is the number of records until the next survey.
	wait int64
	// first is the table with which the next survey begins.
	first int
}

// survey is the size that the state would have in memory.
type survey struct {
	bytes, limit int64
	// cost counts the rows that were read.
	cost int64
	// absent has the number of rows without an entry, for each table.
	absent []uint32
}

// add counts a row, of which bytes are not in memory yet. It reports whether the state still fits.
func (s *survey) add(row []byte, bytes int) bool {
	s.cost += 1 + int64(len(row)/surveyedBytes)
	s.bytes += int64(bytes)
	return s.bytes <= s.limit
}

// creditFlush counts a snapshot that goes through the tier towards the next survey.
func (c *Cache) creditFlush() {
	// A survey counts on the smallest arena. If the budget is far from having one for each store, a state that seems to
	// fit is soon evicted again, and would move back and forth every few snapshots.
	if c.share.Nominal() >= minArena/2 {
		c.leaving.wait -= recordsPerFlush
	}
}

// IsSurveyDue counts input records, and reports whether LeaveTier should be called. No batch may be bound.
func (c *Cache) IsSurveyDue(records int) bool {
	l := &c.leaving
	isInMemory := c.store.CanKeepByTime()
	if !l.allowed || isInMemory {
		return false
	}
	l.wait -= int64(records)
	if l.wait > 0 {
		return false
	}
	c.store.Release()
	// The tier cannot be replaced while a snapshot reads it. The store itself is one holder.
	return len(c.store.pending) == 0 && c.store.holders.Load() <= 1
}

// LeaveTier moves all state from the tier to memory if a survey finds that it fits. It reports whether it has.
// It must directly follow a call of IsSurveyDue that has returned true.
func (c *Cache) LeaveTier() bool {
	l := &c.leaving
	s := survey{absent: make([]uint32, len(c.store.tables))}
	fits, err := c.survey(&s)
	l.wait = max(s.cost*recordsPerSurveyedRow, minLeaveWait)
	if fits && err == nil {
		err = c.loadAll(s.absent)
	}
	c.store.keys = encodedKeys{}
	c.panicOnTierError(cmp.Or(err, c.tier.Elements().Idle()))
	if fits {
		c.forgetTier()
		c.compactTables()
		c.trim(evictionPass{})
	}
	return fits
}

// survey reports whether the state fits. It gives up when the tables so far have twice their part of the memory, so a
// state far above the limit costs little: with 64 tables, the rows of 1/32 of the limit. Each survey begins with
// another table, because one large key would otherwise end them all.
func (c *Cache) survey(s *survey) (fits bool, err error) {
	n := int64(len(c.store.tables))
	c.charge()
	possible := int64(c.arenaLimit()) + c.store.usage.arrays
	limit := possible/2 - int64(c.store.arena.Live())
	first := c.leaving.first
	c.leaving.first = (first + 1) % len(c.store.tables)
	for i := range n {
		s.limit = min(limit, 2*limit*(i+1)/n)
		err := c.surveyTable(s, (first+int(i))%len(c.store.tables))
		if err != nil || s.bytes > s.limit {
			return false, err
		}
	}
	return true, nil
}

// surveyTable adds the entries, the other rows and the spilled collections of a key group.
func (c *Cache) surveyTable(s *survey, g int) error {
	t := &c.store.tables[g]
	entryBytes := 2 * int(c.store.size) // A table is about half full.
	for pos := range t.positions() {
		if bits := *entry.Bits(c.store.at(t, pos)); bits&entry.Used != 0 && bits&entry.Present != 0 {
			s.add(nil, entryBytes)
		}
	}
	if c.groups[g].partial && s.bytes <= s.limit {
		err := c.scanGroup(g, func(_ int, key, row []byte) error {
			cached, err := c.hasEntry(key)
			bytes := 0
			if !cached {
				s.absent[g]++
				bytes = entryBytes + len(key) + len(row)
			}
			if !s.add(row, bytes) {
				return cmp.Or(err, errStopScan)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	if !c.spill.Used() || s.bytes > s.limit {
		return nil
	}
	return c.spill.EachRow(g+c.store.groups.First, func(key, row []byte) bool { return s.add(row, len(key)+len(row)) })
}

// loadAll loads the rows that have no entry, and then the elements of all spilled collections.
func (c *Cache) loadAll(absent []uint32) error {
	c.store.readTime()
	for g := range c.store.tables {
		t := &c.store.tables[g]
		if absent[g] > 0 {
			if t.used+absent[g] > t.limit { // Keys that arrive in hash order would cluster in a table that grows.
				c.store.grow(g, absent[g])
			}
			if err := c.scanGroup(g, c.loadAbsentRow); err != nil {
				return err
			}
		}
		for pos := uint32(0); c.spill.Used() && pos < t.positions(); pos++ {
			if p := c.store.at(t, pos); *entry.Bits(p)&entry.Used != 0 {
				if err := c.spill.Recall(p, c.store.cur.Now); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (c *Cache) loadAbsentRow(g int, key, row []byte) error {
	p, err := c.insertIfAbsent(ref{hash: binary.BigEndian.Uint32(key[groupBytes:]), where: uint32(g)}, key[prefixBytes:])
	if p == nil || err != nil {
		return err
	}
	return c.loadRow(p, row)
}

// forgetTier replaces the tier with an empty one, and resets everything that describes its rows. All entries become
// dirty, and the next snapshot is the base of a chain.
func (c *Cache) forgetTier() {
	old := c.tier
	c.tier = old.Successor()
	old.Close()
	if c.spill != nil {
		c.spill.Reset(c.tier.Elements())
	}
	c.written = false
	c.measured = false
	c.flushed = 0
	c.lastFlush = nil
	c.large.rows = nil
	for _, s := range c.store.sweeps {
		s.tier = tierSweep{}
	}
	c.stored.init(nil)
	c.share.Add(-c.evictedTimers.bytes())
	c.evictedTimers = timerCounts{}
	clear(c.groups)
	// No entry has a row now, so a later flush must look at all of them.
	for g := range c.store.tables {
		if a := c.store.tables[g].array; a != nil {
			for page := range a.dirty {
				a.dirty[page].Store(a.allPositions())
			}
		}
	}
	c.store.resumeDeltas()
}

// compactTables removes the entries that waited for their deletion to be written, and gives each table the size that
// its keys need.
func (c *Cache) compactTables() {
	for g := range c.store.tables {
		t := &c.store.tables[g]
		for pos := uint32(0); pos < t.positions(); pos++ {
			if *entry.Bits(c.store.at(t, pos))&(entry.Used|entry.Present) == entry.Used {
				c.store.empties = append(c.store.empties, location{g, pos})
			}
		}
		c.store.removeEmpties()
		c.store.shrinkTable(g)
	}
}

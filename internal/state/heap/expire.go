package heap

import (
	"slices"

	"github.com/weirstream/weir/internal/state/entry"
)

// State with a TTL that is never read again must be found by a sweep. Each record pays for a few positions of the
// tables. That rate alone would need a million records to clear a burst of a million keys. So a sweep that finds much
// expired state is behind, and takes further turns until it finds little. The records that wrote the expired state have
// thus paid for those turns, and the share of expired state has a bound that does not depend on the job's age.
const (
	// A turn covers turnPositions positions of the tables.
	turnPositions = 1024
	// The sweep is behind while it empties more than one in behindShare positions. In a table that is half full, that is
	// a quarter of the entries.
	behindShare = 8
	// A batch is followed by at most maxTurns turns, so that it waits for a few milliseconds at most. That is twice the
	// number with which a full batch of 1,024 new keys keeps up.
	maxTurns = 16
)

// sweep is the background cleanup of some fields with a TTL.
type sweep struct {
	fields []*entry.Field
	// mask has the presence bits of the fields, and lifetime is their shortest TTL in milliseconds.
	mask     uint32
	lifetime int64
	// lenient is true if reads return the expired values of the fields. A faster sweep would change those results, so
	// such a sweep is never behind, and begins each run at the first key.
	lenient bool
	// eventTime is true if the fields expire in event time.
	eventTime bool
	// thorough is true for the sweep of a rewrite, which visits a key only once and so checks all of a large map.
	thorough bool
	// next is the position at which the sweep of the tables continues.
	next   location
	behind bool
	tier   tierSweep
}

// now returns the time by which the sweep paces itself. In a replay, event time passes much faster than the wall clock.
func (s *sweep) now(cur *entry.Cursor) int64 {
	if s.eventTime {
		return cur.Event.Horizon
	}
	return cur.Now
}

// addToSweep makes the sweep of its kind cover a field.
func (c *core) addToSweep(f *entry.Field) {
	i := slices.IndexFunc(c.sweeps, func(s *sweep) bool { return s.lenient == f.Lenient && s.eventTime == f.EventTime })
	if i < 0 {
		i = len(c.sweeps)
		c.sweeps = append(c.sweeps, &sweep{lenient: f.Lenient, eventTime: f.EventTime, lifetime: f.Lifetime})
	}
	s := c.sweeps[i]
	s.fields = append(s.fields, f)
	s.mask |= f.Bit
	s.lifetime = min(s.lifetime, f.Lifetime)
	c.perRecord = max(c.perRecord, f.Sweep)
}

// sweepTables removes expired state from the tables after a batch.
func (c *core) sweepTables(s *sweep, records int) {
	foundMuch := c.sweepPositions(s, c.perRecord*records)
	// A small batch pays for too few positions to show that the sweep has caught up. Only a whole turn ends that state.
	needsTurns := s.behind || foundMuch
	s.behind = needsTurns && !s.lenient
	for turn := 0; s.behind && turn < maxTurns; turn++ {
		s.behind = c.sweepPositions(s, turnPositions)
	}
}

// sweepPositions drops expired state in the next n positions, going round-robin through the tables. It
// stops after one round, and reports whether the sweep is behind.
func (c *core) sweepPositions(s *sweep, n int) (behind bool) {
	left, emptied := n, 0
	// The sweep may begin in the middle of a table, so a whole round visits that table twice.
	for passed := 0; left > 0 && passed <= len(c.tables); {
		t := &c.tables[s.next.group]
		if t.used == 0 || s.next.pos >= t.size {
			passed++
			s.next = location{(s.next.group + 1) % len(c.tables), 0}
			continue
		}
		to := uint32(min(uint64(s.next.pos)+uint64(left), uint64(t.size)))
		left -= int(to - s.next.pos)
		emptied += c.sweepRun(s, t, to)
	}
	// If positions are left, the sweep has seen every entry, and so is not behind.
	return left == 0 && emptied*behindShare > n
}

// sweepRun sweeps the table from the sweep's position up to, but excluding, position to. It returns the number of
// entries that have lost a field.
func (c *core) sweepRun(s *sweep, t *table, to uint32) (emptied int) {
	g, mask := s.next.group, s.mask
	for pos := s.next.pos; pos < to; pos++ {
		p := c.at(t, pos)
		bits := *entry.Bits(p)
		hasSweptField := bits&mask != 0 && bits&entry.Used != 0
		if !hasSweptField || !s.mayHaveExpired(p, c.cur.Now) {
			continue
		}
		c.preserveAt(g, t, pos)
		for _, f := range s.fields {
			switch {
			case bits&f.Bit == 0:
			case s.thorough && f.ExpireAll != nil:
				f.ExpireAll(p, c.arena, c.cur.Now)
			default:
				f.Expire(p, c.arena, c.cur.Now)
			}
		}
		if *entry.Bits(p) != bits {
			emptied++
			// The entry has lost a whole field, which its row in the tier or the last snapshot may still have.
			if c.cache != nil || c.delta.on {
				c.markChanged(p)
			}
		}
		// A large map that has lost only some entries must be marked too; see delta_patch.go.
		c.markExpired(p)
		if *entry.Bits(p)&entry.Present == 0 {
			c.empties = append(c.empties, location{g, pos})
			c.removeEmpties()
			pos-- // another entry may have moved here
		}
	}
	s.next.pos = to
	return emptied
}

// mayHaveExpired lets the sweep pass an entry without saving it for the pending snapshots.
func (s *sweep) mayHaveExpired(p entry.Ptr, now int64) bool {
	for _, f := range s.fields {
		if f.Has(p) && (f.Expired == nil || f.Expired(p, now)) {
			return true
		}
	}
	return false
}

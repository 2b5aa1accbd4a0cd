package heap

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/spill"
)

// Expired rows that are never read again would stay in the tier forever. So the TTL sweep also cycles through the rows,
// and through the spilled collections. It takes a turn once every sweepTogether records, and further turns while it is
// behind (expire.go).
//
// No snapshot stores the position of the sweep. If each run began at the first row, short runs would never reach the
// others. A run therefore begins with a turn at a random position.
const (
	sweepTogether = 1024
	// rowShare is how many table positions cost as much to sweep as one row.
	rowShare = 4
	// The sweep is behind while it removes more than 1/expiredShare of the bytes that it reads. It then reads four rows
	// for each new row, and on average an eighth of the rows have expired.
	expiredShare = 4
	// maxTierTurns is maxTurns for the tier: twice the number with which a full batch of new keys keeps up.
	maxTierTurns = 2 * expiredShare
	// At a low rate, 1,024 records may take days. A batch is therefore also followed by a turn if the last one was
	// 1/pauseShare of the shortest TTL ago, and at least minPause milliseconds.
	pauseShare, minPause = 4, 1000
	// Rows are in hash order, so those of a turn are a random sample. If none has expired, the sweep skips
	// sweepRests turns, but for at most 1/lifetimeShare of the shortest TTL.
	sweepRests, lifetimeShare = 31, 64
)

// tierSweep is the progress of a sweep in the tier.
type tierSweep struct {
	begun bool
	// next is the row key at which the sweep continues. credit counts the records since the last turn.
	next   []byte
	credit int
	// overdue is the time from which a turn needs no credit.
	overdue int64
	// The sweep skips its next rests turns, unless the clock reaches restUntil.
	rests     int
	restUntil int64
	elements  spill.Sweep
	// rowsBehind and elementsBehind are true if the next batch is followed by a turn, whatever the credit.
	rowsBehind, elementsBehind bool
}

// sweepTier counts the processed records and, when a turn is due, removes expired state from the
// next rows.
func (c *Cache) sweepTier(s *sweep, records int) {
	t := &s.tier
	t.credit = min(t.credit+records, sweepTogether)
	if !c.written || c.lastFlush.inProgress() {
		// The tier is empty, or may not be written now. The credit stays for the next batch.
		return
	}
	if !t.begun {
		c.beginTierSweep(s)
	}
	now := s.now(c.store.cur)
	// A lenient sweep follows only the records, and never the clock.
	isOverdue := !s.lenient && now >= t.overdue
	due := t.credit == sweepTogether || isOverdue
	if due {
		t.credit = 0
		t.overdue = now + max(s.lifetime/pauseShare, minPause)
	}
	isResting := t.rests > 0 && now < t.restUntil
	switch {
	case due && isResting:
		t.rests--
	case due || t.rowsBehind:
		t.rowsBehind = s.takeTurns(func() (read, removed int) { return c.sweepRows(s) })
	}
	if !c.spill.Used() {
		return
	}
	n := sweepTogether * c.store.perRecord
	// One record can add many elements, so the number of records alone does not keep up with them.
	hasManyNewElements := !s.lenient && c.spill.Unswept(&t.elements) >= n
	if due || t.elementsBehind || hasManyNewElements {
		t.elementsBehind = s.takeTurns(func() (read, removed int) { return c.spill.Sweep(&t.elements, n, c.store.cur.Expiry()) })
	}
}

// beginTierSweep chooses the positions of the first turn.
func (c *Cache) beginTierSweep(s *sweep) {
	t := &s.tier
	t.begun = true
	t.elements.Lenient, t.elements.EventTime = s.lenient, s.eventTime
	if s.lenient {
		return
	}
	t.next = appendPrefix(nil, c.store.groups.First+rand.IntN(len(c.store.tables)), rand.Uint32())
	t.overdue = math.MinInt64
	if c.spill.Used() {
		c.spill.SweepFromRandomRow(&t.elements)
	}
}

// takeTurns takes a turn, and more while the sweep is behind. It reports whether the sweep still is. turn returns the
// bytes that it has read and those that it has removed.
func (s *sweep) takeTurns(turn func() (read, removed int)) (behind bool) {
	for range maxTierTurns {
		read, removed := turn()
		if s.lenient || removed*expiredShare <= read {
			return false
		}
	}
	return true
}

// sweepRows removes expired state from the next rows. It returns the bytes that it has read and removed.
func (c *Cache) sweepRows(s *sweep) (read, removed int) {
	t := &s.tier
	left := sweepTogether * max(1, c.store.perRecord/rowShare)
	from := t.next
	t.next = nil // After the last row, the sweep starts again from the first.
	err := c.tier.Walk(from, func(key, row []byte) (more bool, err error) {
		if left == 0 {
			t.next = append([]byte(nil), key...)
			return false, nil
		}
		left--
		n, err := c.sweepRow(key, row, s.mask)
		read += len(key) + len(row)
		removed += n
		return true, err
	})
	c.store.keys = encodedKeys{}
	c.panicOnTierError(err)
	t.rests = 0
	isFullSample := left == 0
	if isFullSample && c.changes == nil {
		t.rests = sweepRests
		t.restUntil = s.now(c.store.cur) + s.lifetime/lifetimeShare
	}
	c.commitEvictions()
	return read, removed
}

// sweepRow removes the expired state from a row, and deletes the row if nothing remains. It returns the number of
// bytes that it has removed. A key that has an entry is left to the table's sweep.
func (c *Cache) sweepRow(key, row []byte, mask uint32) (removed int, err error) {
	// The lookup is cheaper than pruning a large row, but not than pruning a small row.
	if len(row) > minPatchedRow {
		if cached, err := c.hasEntry(key); err != nil || cached {
			return 0, err
		}
	}
	if changed, err := c.pruneRow(row, mask); err != nil || !changed {
		return 0, err
	}
	if cached, err := c.hasEntry(key); err != nil || cached {
		return 0, err
	}
	if c.changes == nil {
		c.changes = c.tier.Change()
	}
	if len(c.row) == 0 {
		return len(key) + len(row), c.changes.Delete(key)
	}
	return len(row) - len(c.row), c.changes.Put(key, c.row)
}

// hasEntry reports whether the key of a row is in the cache.
func (c *Cache) hasEntry(rowKey []byte) (bool, error) {
	p, err := c.entryOf(rowKey)
	return p != nil, err
}

// entryOf returns the entry with the key of a row, or nil.
func (c *Cache) entryOf(rowKey []byte) (entry.Ptr, error) {
	if err := c.store.bindKey(rowKey[prefixBytes:]); err != nil {
		return nil, err
	}
	group := int(binary.BigEndian.Uint16(rowKey)) - c.store.groups.First
	return c.store.find(&c.store.tables[group], binary.BigEndian.Uint32(rowKey[groupBytes:]), 0), nil
}

// pruneRow reports whether a field in mask has expired parts. If so, it sets c.row to the rest
// of the row, which is empty if nothing remains.
func (c *Cache) pruneRow(row []byte, mask uint32) (changed bool, err error) {
	r := &c.rows
	if err := r.open(c.store.fields, row); err != nil {
		return false, err
	}
	present := r.left
	if present&mask == 0 {
		return false, nil
	}
	c.pruned = c.pruned[:0]
	for r.left != 0 {
		before, at := r.rest, len(c.pruned)
		i, value, _, err := r.next(c.store.fields)
		if err != nil {
			return false, err
		}
		f := c.store.fields[i]
		if f.Bit&mask == 0 {
			c.pruned = append(c.pruned, before[:len(before)-len(r.rest)]...)
			continue
		}
		if c.pruned, err = appendPruned(c.pruned, f, value, c.store.cur); err != nil {
			return false, fmt.Errorf("state %q: %w", f.Name, err)
		}
		switch len(c.pruned) - at {
		case 0:
			// The whole value has expired.
			present &^= f.Bit
			changed = true
		case len(before) - len(r.rest):
			// Pruning only removes, so a value of the same size is unchanged.
		default:
			changed = true
		}
	}
	c.row = c.row[:0]
	if changed && present != 0 {
		c.row = append(binary.AppendUvarint(c.row, uint64(present)), c.pruned...)
	}
	return changed, nil
}

// appendPruned appends the unexpired part of a value in the row encoding.
func appendPruned(dst []byte, f *entry.Field, value []byte, cur *entry.Cursor) ([]byte, error) {
	start := len(dst)
	head := 0
	if f.Format.Size == 0 {
		// The length precedes the value, and is filled in below.
		dst = append(dst, 0, 0, 0, 0)
		head = 4
	}
	dst, err := cur.Expiry().Prune(f, dst, value)
	n := len(dst) - start - head
	if err != nil || n == 0 {
		return dst[:start], err
	}
	if head > 0 {
		binary.LittleEndian.PutUint32(dst[start:], uint32(n))
	}
	return dst, nil
}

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
func (c *core) sweepTier(s *sweep, records int) {
	b, t := &c.cache, &s.tier
	t.credit = min(t.credit+records, sweepTogether)
	if !b.written || b.lastFlush.inProgress() {
		return
	}
	if !t.begun {
		c.beginTierSweep(s)
	}
	due := t.credit == sweepTogether || !s.lenient && c.cur.Now >= t.overdue
	if due {
		t.credit, t.overdue = 0, c.cur.Now+max(s.lifetime/pauseShare, minPause)
	}
	switch {
	case due && t.rests > 0 && c.cur.Now < t.restUntil:
		t.rests--
	case due || t.rowsBehind:
		t.rowsBehind = s.takeTurns(func() (read, removed int) { return c.sweepRows(s) })
	}
	n := sweepTogether * c.perRecord
	if b.spill.Used() && (due || t.elementsBehind || !s.lenient && b.spill.Unswept(&t.elements) >= n) {
		t.elementsBehind = s.takeTurns(func() (read, removed int) { return b.spill.Sweep(&t.elements, n, c.cur.Now) })
	}
}

// beginTierSweep chooses the positions of the first turn.
func (c *core) beginTierSweep(s *sweep) {
	b, t := &c.cache, &s.tier
	t.begun = true
	t.elements.Lenient = s.lenient
	if s.lenient {
		return
	}
	t.next = appendPrefix(nil, c.groups.First+rand.IntN(len(c.tables)), rand.Uint32())
	t.overdue = math.MinInt64
	if b.spill.Used() {
		b.spill.SweepFromRandomRow(&t.elements)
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
func (c *core) sweepRows(s *sweep) (read, removed int) {
	b, t := &c.cache, &s.tier
	left := sweepTogether * max(1, c.perRecord/rowShare)
	from := t.next
	t.next = nil // After the last row, the sweep starts again from the first.
	err := b.tier.Walk(from, func(key, row []byte) (more bool, err error) {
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
	c.keys = encodedKeys{}
	c.panicOnTierError(err)
	t.rests = 0
	if left == 0 && b.changes == nil {
		t.rests, t.restUntil = sweepRests, c.cur.Now+s.lifetime/lifetimeShare
	}
	c.commitEvictions()
	return read, removed
}

// sweepRow removes the expired state from a row, and deletes the row if nothing remains. It returns the number of
// bytes that it has removed. A key that has an entry is left to the table's sweep.
func (c *core) sweepRow(key, row []byte, mask uint32) (removed int, err error) {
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
	b := &c.cache
	if b.changes == nil {
		b.changes = b.tier.Change()
	}
	if len(b.row) == 0 {
		return len(key) + len(row), b.changes.Delete(key)
	}
	return len(row) - len(b.row), b.changes.Put(key, b.row)
}

// hasEntry reports whether the key of a row is in the cache.
func (c *core) hasEntry(rowKey []byte) (bool, error) {
	if err := c.bindKey(rowKey[prefixBytes:]); err != nil {
		return false, err
	}
	group := int(binary.BigEndian.Uint16(rowKey)) - c.groups.First
	return c.find(&c.tables[group], binary.BigEndian.Uint32(rowKey[groupBytes:]), 0) != nil, nil
}

// pruneRow reports whether a field in mask has expired parts. If so, it sets cache.row to the rest
// of the row, which is empty if nothing remains.
func (c *core) pruneRow(row []byte, mask uint32) (changed bool, err error) {
	b := &c.cache
	r := &b.rows
	if err := r.open(c.fields, row); err != nil {
		return false, err
	}
	present := r.left
	if present&mask == 0 {
		return false, nil
	}
	b.pruned = b.pruned[:0]
	for r.left != 0 {
		before, at := r.rest, len(b.pruned)
		i, value, _, err := r.next(c.fields)
		if err != nil {
			return false, err
		}
		f := c.fields[i]
		if f.Bit&mask == 0 {
			b.pruned = append(b.pruned, before[:len(before)-len(r.rest)]...)
			continue
		}
		if b.pruned, err = appendPruned(b.pruned, f, value, c.cur.Now); err != nil {
			return false, fmt.Errorf("state %q: %w", f.Name, err)
		}
		switch len(b.pruned) - at {
		case 0:
			present &^= f.Bit
			changed = true
		case len(before) - len(r.rest):
		default:
			changed = true
		}
	}
	b.row = b.row[:0]
	if changed && present != 0 {
		b.row = append(binary.AppendUvarint(b.row, uint64(present)), b.pruned...)
	}
	return changed, nil
}

// appendPruned appends the unexpired part of a value in the row encoding.
func appendPruned(dst []byte, f *entry.Field, value []byte, now int64) ([]byte, error) {
	start, head := len(dst), 0
	if f.Format.Size == 0 {
		dst, head = append(dst, 0, 0, 0, 0), 4
	}
	dst, err := f.Prune(dst, value, now)
	n := len(dst) - start - head
	if err != nil || n == 0 {
		return dst[:start], err
	}
	if head > 0 {
		binary.LittleEndian.PutUint32(dst[start:], uint32(n))
	}
	return dst, nil
}

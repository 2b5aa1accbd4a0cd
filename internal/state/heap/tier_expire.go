package heap

import (
	"encoding/binary"
	"fmt"

	"github.com/weirstream/weir/internal/state/entry"
)

// Expired rows that are never read again would stay in the tier forever. So the TTL sweep also
// cycles through the rows. It runs once every sweepTogether records.
const (
	sweepTogether = 1024
	// rowShare is how many table positions cost as much to sweep as one row.
	rowShare = 4
	// Rows are in hash order, so those of a turn are a random sample. If none has expired, the sweep skips
	// sweepRests turns, but for at most 1/lifetimeShare of the shortest TTL.
	sweepRests, lifetimeShare = 31, 64
)

// sweepTier counts the processed records and, when a sweep is due, removes expired state from the
// next rows.
func (c *core) sweepTier(records int) {
	b := &c.cache
	b.credit = min(b.credit+records, sweepTogether)
	if !b.written || b.credit < sweepTogether || b.lastFlush.inProgress() {
		return
	}
	b.credit = 0
	if b.rests > 0 && c.cur.Now < b.restUntil {
		b.rests--
	} else {
		c.sweepRows()
	}
	if b.spill.Used() {
		b.spill.Sweep(sweepTogether*c.perRecord, c.cur.Now)
	}
}

// sweepRows removes expired state from the next rows.
func (c *core) sweepRows() {
	b := &c.cache
	var mask uint32
	lifetime := c.expiring[0].Lifetime
	for _, f := range c.expiring {
		mask |= f.Bit
		lifetime = min(lifetime, f.Lifetime)
	}
	rows, seen := sweepTogether*max(1, c.perRecord/rowShare), 0
	err := b.tier.Walk(b.swept, func(key, row []byte) (more bool, err error) {
		if seen == rows {
			b.swept = append(b.swept[:0], key...)
			return false, nil
		}
		seen++
		return true, c.sweepRow(key, row, mask)
	})
	if seen < rows {
		b.swept = b.swept[:0] // reached the end: start again from the first row
	}
	c.keys = encodedKeys{}
	c.panicOnTierError(err)
	if seen == rows && b.changes == nil {
		b.rests, b.restUntil = sweepRests, c.cur.Now+lifetime/lifetimeShare
	}
	c.commitEvictions()
}

// sweepRow removes the expired state from a row, and deletes the row if nothing remains. A key that
// has an entry is left to the table's sweep.
func (c *core) sweepRow(key, row []byte, mask uint32) error {
	// The lookup is cheaper than pruning a large row, but not than pruning a small row.
	if len(row) > minPatchedRow {
		if cached, err := c.hasEntry(key); err != nil || cached {
			return err
		}
	}
	if changed, err := c.pruneRow(row, mask); err != nil || !changed {
		return err
	}
	if cached, err := c.hasEntry(key); err != nil || cached {
		return err
	}
	b := &c.cache
	if b.changes == nil {
		b.changes = b.tier.Change()
	}
	if len(b.row) == 0 {
		return b.changes.Delete(key)
	}
	return b.changes.Put(key, b.row)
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

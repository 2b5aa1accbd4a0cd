package heap

import (
	"encoding/binary"
	"errors"

	"github.com/weirstream/weir/internal/state/entry"
)

// A store that is created on a filled tier treats the rows as if its own first snapshot had flushed
// them. If they all fit in memory, they are loaded at once and no key group is partial. Otherwise
// they are fetched on demand. The timer wheel is not stored, so it is rebuilt from the rows.

// sampleRows is how many rows are read to estimate the mean row size.
const sampleRows = 256

// restoreFromTier initializes the store from the rows of its tier.
func (c *Cache) restoreFromTier() error {
	c.written = true
	c.flushed = 1
	c.store.seq = 1
	c.store.readTime()
	c.charge()
	fits, err := c.fitsInMemory()
	if err == nil && c.spill != nil {
		err = errors.Join(c.spill.Reopen(), c.spill.Table.Idle())
	}
	for g := range c.store.tables {
		if err != nil {
			break
		}
		c.charge()
		fits = fits && c.share.Room() >= 0 // Other stores are being restored too.
		switch {
		case fits:
			err = c.scanGroup(g, c.loadCleanRow)
		case c.store.timed:
			// A timer fires only if the wheel has its reference, so every row must be read once.
			err = c.scanGroup(g, c.indexRowTimers)
		default:
			err = c.scanGroup(g, c.markPartial)
		}
	}
	c.store.keys = encodedKeys{}
	if err != nil && !errors.Is(err, errStopScan) {
		return c.tierError(err)
	}
	c.store.removeEmpties()
	c.trim(evictionPass{})
	return nil
}

// errStopScan ends a scan early.
var errStopScan = errors.New("stop the scan")

func (c *Cache) scanGroup(g int, fn func(g int, key, row []byte) error) error {
	prefix := appendPrefix(nil, g+c.store.groups.First, 0)[:groupBytes]
	err := c.tier.Scan(prefix, func(key, row []byte) error { return fn(g, key, row) })
	if errors.Is(err, errStopScan) {
		return nil
	}
	return err
}

// fitsInMemory estimates whether all rows fit in memory.
func (c *Cache) fitsInMemory() (bool, error) {
	total, err := c.tier.Size(nil)
	if err != nil {
		return false, err
	}
	n, size := int64(0), int64(0)
	err = c.tier.Walk(nil, func(key, row []byte) (bool, error) {
		n++
		size += int64(len(key) + len(row))
		return n < sampleRows, nil
	})
	if err != nil || n == 0 {
		return true, err
	}
	// The tier's estimate can be below the sample itself. The upper bound keeps 2*rows from overflowing.
	rows := uint32(min(max(total*n/size, n), 1<<30))
	// A table is about half full.
	return c.share.Fits(c.store.bytesOf(2*rows) + max(total, size)), nil
}

// loadCleanRow loads a row as a clean entry.
func (c *Cache) loadCleanRow(g int, key, row []byte) error {
	if err := c.store.bindKey(key[prefixBytes:]); err != nil {
		return err
	}
	p, _ := c.store.insert(binary.BigEndian.Uint32(key[groupBytes:]), 0)
	*c.store.metaOf(p) = entryMeta{seq: 0, use: c.batch}
	if err := c.loadRow(p, row); err != nil {
		return err
	}
	for i := range c.store.domains {
		d := &c.store.domains[i]
		if d.field == nil || !d.field.Has(p) {
			continue
		}
		d.live++
		if *entry.Bits(p)&entry.Displaced == 0 { // loadRow has already added the reference of a displaced entry
			d.wheel.add(c.store.refTo((*timers)(d.field.At(p)).ref, p))
		}
	}
	if *entry.Bits(p)&entry.Present == 0 {
		// All state of the row has expired, so the row is to be deleted.
		c.store.markChanged(p)
		c.store.empties = append(c.store.empties, c.store.locationOf(p))
		c.store.removeEmpties() // now, because a table that grows moves its entries
	}
	return nil
}

// indexRowTimers adds the timer references of a row that stays on disk.
func (c *Cache) indexRowTimers(g int, key, row []byte) error {
	c.groups[g].partial = true
	r := &c.rows
	if err := r.open(c.store.fields, row); err != nil {
		return err
	}
	for r.left != 0 {
		i, _, at, err := r.next(c.store.fields)
		if err != nil {
			return err
		}
		if k, ok := domainOf(c.store.fields[i].Kind); ok {
			d := &c.store.domains[k]
			d.live++
			hash := binary.BigEndian.Uint32(key[groupBytes:])
			d.wheel.add(ref{at, hash, uint32(g)})
			c.countEvictedTimers(hash, at, 1)
		}
	}
	return nil
}

// markPartial records that the key group has rows and stops the scan.
func (c *Cache) markPartial(g int, _, _ []byte) error {
	c.groups[g].partial = true
	return errStopScan
}

package heap

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// A store with a tier buffers the sections of a key group and restores them together. If there is
// enough memory, they go into the table. Otherwise the sections, which are sorted like rows, are
// merged into rows and bulk-loaded into the tier.

// storedSection is a buffered section with a cursor on its next entry.
type storedSection struct {
	st    snapshot.State
	field *entry.Field
	conv  *converter
	count int
	data  []byte

	// head, hash and value are the key, hash and value of the next entry. done is true if no entry
	// is left.
	head, value []byte
	hash        uint32
	done        bool
}

// bufferSection keeps a section until its key group is complete.
func (c *core) bufferSection(group int, st snapshot.State, count int, data []byte) error {
	f, conv, err := c.checkSection(group, st, count, data)
	if err != nil {
		return err
	}
	b := &c.cache
	if len(b.restoring) > 0 && b.group != group {
		if err := c.restoreGroup(); err != nil {
			return err
		}
	}
	if b.restored[group-c.groups.First] {
		return errors.New("the key group occurs twice")
	}
	b.group = group
	b.restoring = append(b.restoring, storedSection{st: st, field: f, conv: conv, count: count, data: bytes.Clone(data)})
	return nil
}

// restoreGroup restores the buffered sections.
func (c *core) restoreGroup() error {
	b := &c.cache
	if len(b.restoring) == 0 {
		return nil
	}
	keys, size := 0, 0
	for _, p := range b.restoring {
		keys, size = max(keys, p.count), size+len(p.data)
	}
	b.restored[b.group-c.groups.First] = true
	var err error
	// Tables never shrink, so leave room for the key groups that have no table yet. Each has about
	// as many keys as this group.
	others := int64(len(c.tables)-1-b.resident) * int64(keys) * int64(c.size)
	if c.cache.share.Fits(c.bytesOf(uint32(4*keys)) + 2*int64(size) + others) {
		b.resident++
		err = c.restoreTable()
	} else {
		c.stopDeltas()
		err = c.restoreRows()
	}
	clear(b.restoring)
	b.restoring = b.restoring[:0]
	c.trim()
	return err
}

func (c *core) restoreTable() error {
	for _, p := range c.cache.restoring {
		if err := c.restore(c.cache.group, p.st, p.count, p.data); err != nil {
			return fmt.Errorf("state %q: %w", p.st.Name, err)
		}
	}
	return nil
}

// restoreRows merges the sections into rows.
func (c *core) restoreRows() (err error) {
	b := &c.cache
	changes, err := b.tier.Load()
	if err != nil {
		return c.tierError(err)
	}
	if err := c.mergeRows(changes); err != nil {
		changes.Abort()
		return err
	}
	b.groups[b.group-c.groups.First].partial, b.written = true, true
	if err := changes.Commit(); err != nil {
		return c.tierError(err)
	}
	return nil
}

func (c *core) mergeRows(changes Changes) error {
	b := &c.cache
	c.readTime()
	for i := range b.restoring {
		if err := c.advanceSection(&b.restoring[i]); err != nil {
			return fmt.Errorf("state %q: %w", b.restoring[i].st.Name, err)
		}
	}
	scratch := make([]uint64, c.size/8)
	p := unsafe.Pointer(unsafe.SliceData(scratch))
	for {
		least := -1
		for i := range b.restoring {
			if q := &b.restoring[i]; !q.done && (least < 0 || q.compare(&b.restoring[least]) < 0) {
				least = i
			}
		}
		if least < 0 {
			return nil
		}
		clear(scratch)
		if err := c.mergeRow(p, b.restoring[least].hash, b.restoring[least].head, changes); err != nil {
			return err
		}
	}
}

// compare orders sections by their next key.
func (p *storedSection) compare(o *storedSection) int {
	return cmp.Or(cmp.Compare(p.hash, o.hash), bytes.Compare(p.head, o.head))
}

// mergeRow consumes the values of key from all sections and writes its row. p is a scratch entry
// outside the tables.
func (c *core) mergeRow(p unsafe.Pointer, hash uint32, key []byte, changes Changes) error {
	b := &c.cache
	*entry.Hash(p), *entry.Bits(p) = hash, entry.Used
	for i := range b.restoring {
		q := &b.restoring[i]
		if q.done || q.hash != hash || !bytes.Equal(q.head, key) {
			continue
		}
		value, err := q.conv.value(q.value)
		if err == nil {
			err = q.field.Load(value, q.st.TTL, p, c.arena, c.cur.Now)
		}
		if err == nil {
			err = c.advanceSection(q)
		}
		if err != nil {
			return fmt.Errorf("state %q: %w", q.st.Name, err)
		}
	}
	return c.putRestored(p, key, changes)
}

// putRestored indexes the timers of a scratch entry, writes its row and frees its values.
func (c *core) putRestored(p unsafe.Pointer, key []byte, changes Changes) (err error) {
	b := &c.cache
	for i := range c.domains {
		if d := &c.domains[i]; d.field != nil && d.field.Has(p) {
			c.index(d, p)
		}
	}
	if *entry.Bits(p)&entry.Present == 0 {
		return nil
	}
	if b.row, err = c.appendRow(b.row[:0], p, c.arena.View()); err != nil {
		return err
	}
	for _, f := range c.fields {
		if f.Has(p) {
			f.Clear(p, c.arena)
		}
	}
	b.keyBuf = append(appendPrefix(b.keyBuf[:0], b.group, *entry.Hash(p)), key...)
	if err := changes.Put(b.keyBuf, b.row); err != nil {
		return c.tierError(err)
	}
	return nil
}

// advanceSection moves to the next entry of a section. Keys must be strictly ascending.
func (c *core) advanceSection(q *storedSection) (err error) {
	if q.count == 0 {
		if q.done = true; len(q.data) > 0 {
			return fmt.Errorf("%d trailing bytes after the last entry", len(q.data))
		}
		return nil
	}
	before := *q
	q.count--
	if q.head, q.data, err = snapshot.Item(q.data, c.keyBytes); err != nil {
		return fmt.Errorf("key: %w", err)
	}
	if q.value, q.data, err = snapshot.Item(q.data, q.st.Format.Size); err != nil {
		return fmt.Errorf("value: %w", err)
	}
	if q.hash, err = c.decoder.decodeKey(q.head); err != nil {
		return err
	}
	if g := keygroup.Group(q.hash, c.max); g != c.cache.group {
		return fmt.Errorf("key %v belongs to group %d", c.decoder.decodedKey(), g)
	}
	if before.head != nil && before.compare(q) >= 0 {
		return fmt.Errorf("key %v occurs twice or is out of order", c.decoder.decodedKey())
	}
	return nil
}

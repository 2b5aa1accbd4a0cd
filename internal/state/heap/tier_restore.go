package heap

import (
	"bytes"
	"cmp"
	"fmt"

	"github.com/weirstream/weir/internal/base/printable"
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
	b := c.cache
	if len(b.restoring) > 0 && b.group != group {
		if err := c.restoreGroup(); err != nil {
			return err
		}
	}
	if b.restored[group-c.groups.First] {
		return errGroupTwice
	}
	b.group = group
	b.restoring = append(b.restoring, storedSection{st: st, field: f, conv: conv, count: count, data: bytes.Clone(data)})
	return nil
}

// restoreGroup restores the buffered sections.
func (c *core) restoreGroup() error {
	b := c.cache
	if len(b.restoring) == 0 {
		return nil
	}
	keys, size := 0, 0
	for _, p := range b.restoring {
		keys, size = max(keys, p.count), size+len(p.data)
	}
	restore := c.restoreRows
	if c.beginDiverted(b.group, keys, int64(size)) {
		restore = c.mergeSections
	} else if c.admitGroup(b.group-c.groups.First, keys, int64(size)) {
		restore = c.restoreTable
	}
	err := restore()
	clear(b.restoring)
	b.restoring = b.restoring[:0]
	c.cache.trim(evictionPass{})
	return err
}

// admitGroup records the restore of a key group, and reports whether the key group fits in memory.
func (c *core) admitGroup(g, keys int, size int64) bool {
	b := c.cache
	b.restored[g] = true
	// Tables rarely shrink, so leave room for the key groups that have no table yet. Each has about
	// as many keys as this group.
	others := int64(len(c.tables)-1-b.resident) * int64(keys) * int64(c.size)
	if !b.share.Fits(c.bytesOf(uint32(4*min(keys, 1<<29))) + 2*size + others) {
		return false
	}
	b.resident++
	return true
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
func (c *core) restoreRows() error {
	if err := c.beginRows(c.cache.group); err != nil {
		return err
	}
	return c.mergeSections()
}

// mergeSections restores the sections key by key, and ends their key group.
func (c *core) mergeSections() error {
	b := c.cache
	for i := range b.restoring {
		if err := c.advanceSection(&b.restoring[i]); err != nil {
			return fmt.Errorf("state %q: %w", b.restoring[i].st.Name, err)
		}
	}
	for {
		var least *storedSection
		for i := range b.restoring {
			if q := &b.restoring[i]; !q.done && (least == nil || q.compare(least) < 0) {
				least = q
			}
		}
		if least == nil {
			return c.EndGroup()
		}
		err := c.restoreValue(least.field, least.conv, least.head, least.value)
		if err = cmp.Or(err, c.advanceSection(least)); err != nil {
			return fmt.Errorf("state %q: %w", least.st.Name, err)
		}
	}
}

// compare orders sections by their next key.
func (p *storedSection) compare(o *storedSection) int {
	return cmp.Or(cmp.Compare(p.hash, o.hash), bytes.Compare(p.head, o.head))
}

// advanceSection moves to the next entry of a section. Keys must be strictly ascending.
func (c *core) advanceSection(q *storedSection) (err error) {
	if q.count == 0 {
		q.done = true
		if len(q.data) > 0 {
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
	q.hash = keygroup.HashEncoded(q.head)
	if before.head != nil && before.compare(q) >= 0 {
		_, err := c.decoder.decodeKey(q.head)
		return cmp.Or(err, fmt.Errorf("key %v occurs twice or is out of order", printable.Value(c.decoder.decodedKey())))
	}
	return nil
}

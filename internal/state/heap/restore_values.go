package heap

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"unsafe"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// This file restores a key group value by value, in key order; see snapshot.Loader. If the store has a tier
// and the key group does not fit in memory, each key passes through a scratch entry into a bulk load.

// groupLoad is the key group that is being restored.
type groupLoad struct {
	group int
	// rows and scratch are nil if the keys go into the table.
	rows    Changes
	scratch []uint64
	// diverted is true if each key is offered to the Diverter.
	diverted bool
	// bytes is the size of the rows so far.
	bytes int
	// p is the entry of the current key, or nil. loaded has the bits of its fields so far, of which last
	// is the newest.
	p      entry.Ptr
	key    []byte
	loaded uint32
	last   *entry.Field
}

// TakesPieces implements snapshot.Loader.
func (c *core) TakesPieces(state string) bool {
	i := c.fieldNamed(state)
	return i >= 0 && c.fields[i].Collection != nil
}

// BeginGroup implements snapshot.Loader.
func (c *core) BeginGroup(group, keys int, size int64) error {
	c.Release()
	if !c.groups.Contains(group) {
		return fmt.Errorf("the subtask owns groups %v only", c.groups)
	}
	if err := c.Restored(); err != nil {
		return err
	}
	g := group - c.groups.First
	if c.tables[g].used > 0 || c.cache != nil && c.cache.restored[g] {
		return errGroupTwice
	}
	if c.beginDiverted(group, keys, size) {
		return nil
	}
	if c.cache != nil && !c.admitGroup(g, keys, size) {
		return c.beginRows(group)
	}
	c.load = groupLoad{group: group}
	c.grow(g, uint32(keys))
	c.readTime()
	return nil
}

var errGroupTwice = errors.New("the key group occurs twice")

// beginRows begins a key group that goes to the tier.
func (c *core) beginRows(group int) error {
	c.stopDeltas()
	rows, err := c.cache.tier.Load()
	if err != nil {
		return c.cache.tierError(err)
	}
	c.load = groupLoad{rows: rows, scratch: make([]uint64, c.size/8)}
	c.continueRows(group)
	c.readTime()
	return nil
}

// continueRows makes the open bulk load take the keys of a later key group.
func (c *core) continueRows(group int) {
	c.load.group = group
	c.cache.groups[group-c.groups.First].partial, c.cache.written = true, true
}

// RestoreValue implements snapshot.Loader. After an error the store is unusable.
func (c *core) RestoreValue(st *snapshot.State, key, value []byte) error {
	f, conv, err := c.checkSection(c.load.group, *st, 0, nil)
	if err == nil {
		err = c.restoreValue(f, conv, key, value)
	}
	if err != nil {
		return fmt.Errorf("restore state %q of operator %q: %w", st.Name, c.operator, err)
	}
	return nil
}

func (c *core) restoreValue(f *entry.Field, conv *converter, key, value []byte) (err error) {
	l := &c.load
	if l.p == nil || !bytes.Equal(key, l.key) {
		if err := c.beginKey(key); err != nil {
			return err
		}
	}
	load := f.Load
	if f == l.last && f.Collection != nil {
		load = f.Collection.Extend
	} else if l.loaded&f.Bit != 0 {
		return fmt.Errorf("key %v occurs twice", printable.Value(c.decoder.decodedKey()))
	}
	l.loaded, l.last = l.loaded|f.Bit, f
	if value, err = conv.value(value); err == nil {
		err = load(value, conv.of.TTL, l.p, c.arena, c.cur.Now)
	}
	switch {
	case err != nil:
		return fmt.Errorf("key %v: %w", printable.Value(c.decoder.decodedKey()), err)
	case f.Spilled(l.p) > 0:
		f.Spill.Flush(l.p)
	default:
		f.Grown(l.p)
	}
	return nil
}

// beginKey ends the current key and creates the entry of the next key.
func (c *core) beginKey(key []byte) error {
	l := &c.load
	hash, err := c.decoder.decodeKey(key)
	if err != nil {
		return err
	}
	if g := keygroup.Group(hash, c.max); g != l.group {
		return fmt.Errorf("key %v belongs to group %d", printable.Value(c.decoder.decodedKey()), g)
	}
	if l.p != nil && cmp.Or(cmp.Compare(hash, *entry.Hash(l.p)), bytes.Compare(key, l.key)) < 0 {
		return fmt.Errorf("key %v occurs twice or is out of order", printable.Value(c.decoder.decodedKey()))
	}
	if err := c.endKey(); err != nil {
		return err
	}
	l.key = append(l.key[:0], key...)
	l.loaded = 0
	l.last = nil
	c.decoder.bindDecodedKey()
	if l.rows == nil {
		l.p, _ = c.insert(hash, 0)
	} else {
		clear(l.scratch)
		l.p = entry.Ptr(unsafe.Pointer(unsafe.SliceData(l.scratch)))
		*entry.Hash(l.p), *entry.Bits(l.p) = hash, entry.Used
		c.storeKey(l.p, 0)
	}
	if c.cache != nil {
		c.markNew(l.p)
	}
	return nil
}

// endKey completes the entry of the current key, if there is one.
func (c *core) endKey() error {
	p := c.load.p
	c.load.p = nil
	if p == nil {
		return nil
	}
	if c.load.diverted {
		if err := c.offer(p); err != nil {
			return err
		}
	}
	for i := range c.domains {
		if d := &c.domains[i]; d.field != nil && d.field.Has(p) {
			c.index(d, p)
		}
	}
	if c.load.rows != nil {
		return c.putRestored(p)
	}
	c.keepRestored(p)
	if c.cache != nil && c.cache.isOverfull() {
		c.cache.trim(evictionPass{})
	}
	return nil
}

// putRestored writes the row of a scratch entry and frees its memory.
func (c *core) putRestored(p entry.Ptr) (err error) {
	defer c.releaseKey(p)
	if *entry.Bits(p)&entry.Present == 0 {
		return nil
	}
	b := c.cache
	c.cache.spillEntry(p, c.cache.evictedLimit)
	if b.row, err = c.cache.appendRow(b.row[:0], p, c.arena.View()); err != nil {
		return err
	}
	c.cache.detachTimers(c.load.group-c.groups.First, p)
	c.clearFields(p)
	b.noteRow(len(b.row))
	c.load.bytes += len(b.row)
	b.keyBuf = c.cache.appendRowKey(b.keyBuf[:0], c.load.group, p, c.arena.View())
	if err := c.load.rows.Put(b.keyBuf, b.row); err != nil {
		return c.cache.tierError(err)
	}
	return nil
}

// EndGroup implements snapshot.Loader.
func (c *core) EndGroup() error {
	if err := c.endKey(); err != nil {
		return err
	}
	rows := c.load.rows
	c.load = (groupLoad{})
	if rows != nil {
		if err := rows.Commit(); err != nil {
			return c.cache.tierError(err)
		}
	}
	c.resampleUsage()
	if c.cache != nil {
		c.cache.trim(evictionPass{})
	}
	return nil
}

package cell

import (
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// diskMap implements the maps that have spilled, with encoded keys and values. Each entry is a row, and the
// field in memory is absent. A map returns to memory only by becoming empty.
type diskMap struct {
	*cell
	position []byte
}

// find returns the row of a key.
func (d *diskMap) find(p entry.Ptr, key []byte) (entry.Row, bool) {
	d.position = d.Field.Collection.Order.AppendSortable(d.position[:0], key)
	return d.Field.Spill.Get(p, d.position)
}

func (d *diskMap) entryOf(r entry.Row) snapshot.Element {
	_, elements := snapshot.OpenPiece(r.Piece)
	e, _ := d.Field.Spill.Cut(elements)
	return e
}

// read returns the entry of a row and applies the TTL effects of reading it.
func (d *diskMap) read(p entry.Ptr, r entry.Row) (e snapshot.Element, visible bool) {
	e = d.entryOf(r)
	if d.expiredAt(e.Accessed, d.Cursor.Now) {
		d.Field.Spill.Replace(p, r, nil)
	} else if at := d.TTL.afterRead(e.Accessed); at != e.Accessed {
		e.Accessed = at
		d.Field.Spill.Replace(p, r, d.Field.Spill.Single(e))
	}
	return e, !d.IsHidden(e.Accessed)
}

// get returns the value of a key, which is valid until the next access.
func (d *diskMap) get(p entry.Ptr, key []byte) (value []byte, ok bool) {
	r, ok := d.find(p, key)
	if !ok {
		return nil, false
	}
	e, ok := d.read(p, r)
	return e.Value, ok
}

func (d *diskMap) put(p entry.Ptr, key, value []byte) {
	rows := d.Field.Spill
	r, found := d.find(p, key)
	at, visible := d.TTL.Created(d.Cursor), false
	if found {
		old := d.entryOf(r).Accessed
		at, visible = d.TTL.Renewed(old), !d.IsHidden(old)
	}
	piece := rows.Single(snapshot.Element{Accessed: at, Key: key, Value: value})
	if visible {
		rows.Replace(p, r, piece)
		return
	}
	if found { // For an iteration, the entry is new.
		rows.Replace(p, r, nil)
	}
	rows.Add(p, piece)
}

func (d *diskMap) remove(p entry.Ptr, key []byte) {
	if r, ok := d.find(p, key); ok {
		d.Field.Spill.Replace(p, r, nil)
	}
}

// isEmpty removes expired entries until it finds a visible entry.
func (d *diskMap) isEmpty(p entry.Ptr) bool {
	if !d.TTL.On() || d.Field.Spilled(p) == 0 {
		return d.Field.Spilled(p) == 0
	}
	for rows := d.Field.Spill.Rows(p, nil, nil); rows.Next(); {
		at := d.entryOf(rows.Row()).Accessed
		if !d.IsHidden(at) {
			return false
		}
		if d.expiredAt(at, d.Cursor.Now) {
			d.Field.Spill.Replace(p, rows.Row(), nil)
		}
	}
	return true
}

// each calls yield for the visible entries in key order. A non-nil from is the lowest key to visit.
func (d *diskMap) each(p entry.Ptr, from []byte, yield func(key, value []byte) bool) {
	if from != nil {
		from = d.Field.Collection.Order.AppendSortable(nil, from)
	}
	for rows := d.Field.Spill.Rows(p, from, nil); d.Cursor.P == p && rows.Next(); {
		if e, visible := d.read(p, rows.Row()); visible && !yield(e.Key, e.Value) {
			return
		}
	}
}

func (c *Map[K]) getSpilled(p entry.Ptr, k K, v erased.Ref) (ok bool, err error) {
	b, ok, err := c.findSpilled(p, k)
	if ok {
		err = c.DecodeCanonical(b, c.Cursor.Arena, v)
	}
	return ok && err == nil, err
}

func (c *Map[K]) findSpilled(p entry.Ptr, k K) (value []byte, ok bool, err error) {
	key, err := c.key.Bytes(k)
	if err == nil {
		value, ok = c.disk.get(p, key)
	}
	return value, ok, err
}

func (c *Map[K]) putSpilled(p entry.Ptr, k K, v erased.Ref) error {
	value, err := c.canonical(v)
	if err != nil {
		return err
	}
	key, err := c.key.Bytes(k)
	if err == nil {
		c.disk.put(p, key, value)
	}
	return err
}

func (c *Map[K]) eachSpilled(p entry.Ptr, from []byte, v erased.Ref, yield func(K) bool) {
	c.disk.each(p, from, func(key, value []byte) bool {
		k, err := c.key.stored(key, c.Cursor.Arena)
		if err == nil {
			err = c.DecodeCanonical(value, c.Cursor.Arena, v)
		}
		if err != nil {
			c.Err = err
		}
		return err == nil && yield(k)
	})
}
